/** The third argument of `set_config`. When it is true the call is a SET LOCAL, which leaves nothing in the session. */
import type { Token } from '../../../postgres-rules/tokens.ts';

/** Bounds the cost of nested calls. */
const CALL_TOKENS_MAX = 64;

/** PostgreSQL takes a few more spellings, as `tr`. What is not known to be true counts as false, which only costs a pin. */
const TRUE_TEXT = /^[ \t\n\r]*(?:t|true|y|yes|on|1)[ \t\n\r]*$/i;
const BINARY_TRUE = '\x01';

/** One operand, with nothing around it but parentheses and a cast to boolean. `?` stands for a true literal. */
const PLAIN_FLAG =
  /^(?:cast )?(?:\( )*(?:\?|\$ (\d+))(?: \))*(?: (?:: :|as) (?:pg_catalog \. )?bool(?:ean)?)?(?: \))*$/;

/** For the call whose parentheses open at `open`: true, the number of the parameter that decides, or false for all else. */
export function localFlagOf(tokens: readonly Token[], open: number): boolean | number {
  let depth = 0;
  let comma = 0;
  for (let at = open; at < open + CALL_TOKENS_MAX; at += 1) {
    const token = tokens[at];
    if (token?.kind === 'symbol') {
      depth += Number(token.value === '(') - Number(token.value === ')');
      if (depth === 1 && token.value === ',') comma = at;
    }
    if (depth === 0) return comma > 0 && flagIn(tokens.slice(comma + 1, at));
  }
  return false;
}

/**
 * Of a parameter's bytes, whatever its type and format. A true text is also true as a binary boolean or integer, and the
 * byte 1 is no valid text of a boolean. Other bytes that are true in binary, as `f`, would be false if the type were text.
 */
export function isTrueParameter(value: string): boolean {
  return value === BINARY_TRUE || TRUE_TEXT.test(value);
}

function flagIn(argument: readonly Token[]): boolean | number {
  const found = PLAIN_FLAG.exec(argument.map(shapeOf).join(' '));
  return found !== null && (found[1] === undefined || Number(found[1]));
}

function shapeOf({ kind, value }: Token): string {
  if (kind === 'text') return TRUE_TEXT.test(value) ? '?' : "'";
  if (kind === 'word' && value === 'true') return '?';
  return kind === 'name' || value === '?' ? '"' : value;
}
