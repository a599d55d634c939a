/** The arguments of LMPOP and ZMPOP: `numkeys key [key ...] first|last [COUNT count]`. */
import type { CommandContext } from '../execution/context.ts';
import { ErrorText, replyError } from '../protocol/errors.ts';

export interface MultiPop {
  readonly keys: readonly string[];
  /** True for the word that names the start of the order. */
  readonly first: boolean;
  readonly count: number;
}

/** `at`: the index of `numkeys`. */
export function parseMultiPop(context: CommandContext, firstWord: string, lastWord: string, at = 1): MultiPop {
  const { request } = context;
  const numkeys = request.integer(at);
  if (numkeys === undefined || numkeys < 1n) throw replyError(ErrorText.numkeysPositive);
  if (numkeys >= BigInt(request.count - at - 1)) context.syntaxError();
  const wordIndex = at + 1 + Number(numkeys);
  const word = request.word(wordIndex);
  if (word !== firstWord && word !== lastWord) context.syntaxError();
  let count: number | undefined;
  for (let index = wordIndex + 1; index < request.count; index += 2) {
    if (count !== undefined || request.word(index) !== 'COUNT' || index + 1 >= request.count) context.syntaxError();
    const value = request.integer(index + 1);
    if (value === undefined || value < 1n) throw replyError(ErrorText.countPositive);
    count = context.number(index + 1);
  }
  const keys: string[] = [];
  for (let index = at + 1; index < wordIndex; index += 1) keys.push(context.key(index));
  return { keys, first: word === firstWord, count: count ?? 1 };
}
