/** A command whose keys are in several slots: its part for each tablet, and the reply that is made of theirs. */
import { copyBytes } from '../../../base/copy-bytes.ts';
import { ErrorText } from '../protocol/errors.ts';
import type { PendingReply, ReplyOwner } from '../protocol/pending-reply.ts';
import { ReplyForm, type ReplyHolder, ReplyWriter, replyBytes } from '../protocol/reply-writer.ts';
import { Request } from '../protocol/request.ts';
import { arrayElements, errorText, integerValue } from '../protocol/resp-reader.ts';
import { slotOf } from '../protocol/slot.ts';
import type { Command } from '../table/command-table.ts';
import type { Executor } from './executor.ts';
import { CommandOperation, WhenElsewhere } from './operation.ts';

/** For merged replies: the executor's writer is busy while parts run. */
const merging = new ReplyWriter();

/** The keys of one tablet, by their places in the request. */
export interface KeyPart {
  readonly slot: number;
  readonly indexes: number[];
}

export class SplitCommand {
  readonly executor: Executor;
  readonly #command: Command;
  readonly #request: Request;
  readonly #resp3: boolean;
  readonly #reply: PendingReply;
  readonly #keys: number[] = [];
  /** The arguments behind the keys, which each part gets. */
  readonly #rest: number[] = [];

  constructor(executor: Executor, command: Command, request: Request, resp3: boolean, reply: PendingReply) {
    this.executor = executor;
    this.#command = command;
    this.#request = request;
    this.#resp3 = resp3;
    this.#reply = reply;
    const keysEnd = command.splitKeysEnd(request);
    for (let index = 1; index < request.count; index += 1) (index < keysEnd ? this.#keys : this.#rest).push(index);
  }

  /** By the tablets as they are now. */
  parts(indexes: readonly number[] = this.#keys): KeyPart[] {
    const request = this.#request;
    const parts = new Map<number, KeyPart>();
    for (const index of indexes) {
      const slot = slotOf(request.buffer, request.start(index), request.end(index));
      // While the view has no tablet for a slot, slots are kept apart.
      const tablet = this.executor.topology.tabletIndexOf(slot);
      const place = tablet < 0 ? -1 - slot : tablet;
      const part = parts.get(place);
      if (part === undefined) parts.set(place, { slot, indexes: [index] });
      else part.indexes.push(index);
    }
    return [...parts.values()];
  }

  operationOf({ slot, indexes }: KeyPart, owner: ReplyOwner, staleRead = false): CommandOperation {
    const request = withKeys(this.#request, indexes.concat(this.#rest));
    const { executor } = this;
    return new CommandOperation(
      owner,
      executor,
      this.#command,
      request,
      slot,
      this.#resp3,
      staleRead,
      WhenElsewhere.forward,
    );
  }

  /** Answers the client. `replies`: one for each of `parts`. */
  finish(replies: readonly ReplyHolder[], parts: readonly KeyPart[]): void {
    const error = errorOfParts(replies, this.#command.isWrite);
    if (error !== undefined) this.#reply.finishError(error);
    else if (this.#command.spec.split === 'sum') this.#finishSum(replies);
    else this.#finishArray(replies, parts);
  }

  #finishSum(replies: readonly ReplyHolder[]): void {
    let sum = 0;
    for (const part of replies) {
      sum += part.replyForm === ReplyForm.integer ? part.replyStart : (integerValue(part.replyBuffer) as number);
    }
    this.#reply.replyForm = ReplyForm.integer;
    this.#reply.replyStart = sum;
    this.#reply.finish();
  }

  #finishArray(replies: readonly ReplyHolder[], parts: readonly KeyPart[]): void {
    const merged = new Array<Buffer>(this.#keys.length);
    for (const [part, holder] of replies.entries()) {
      const elements = arrayElements(replyBytes(holder)) as Buffer[];
      for (const [at, index] of (parts[part] as KeyPart).indexes.entries()) merged[index - 1] = elements[at] as Buffer;
    }
    this.#reply.finishMerged(merging, this.#resp3, () => {
      merging.array(merged.length);
      for (const element of merged) merging.append(element);
    });
  }
}

/** The same command with only these arguments. */
function withKeys(request: Request, indexes: readonly number[]): Request {
  let size = request.length(0);
  for (const index of indexes) size += request.length(index);
  const bytes = Buffer.allocUnsafe(size);
  let at = copyBytes(request.buffer, request.start(0), request.end(0), bytes, 0);
  const offsets = [0, at];
  for (const index of indexes) {
    offsets.push(at, at + request.length(index));
    at = copyBytes(request.buffer, request.start(index), request.end(index), bytes, at);
  }
  return new Request(bytes, offsets);
}

/** The error of a command whose parts had these replies; undefined when all have succeeded. */
export function errorOfParts(replies: readonly ReplyHolder[], isWrite: boolean): string | undefined {
  const errors: string[] = [];
  for (const part of replies) {
    const error = part.replyForm === ReplyForm.bytes ? errorText(part.replyBuffer) : undefined;
    if (error !== undefined) errors.push(error);
  }
  if (errors.length === 0) return undefined;
  // Most errors say that nothing was executed: that is not so when another part was, or may have been.
  if (isWrite && errors.length < replies.length) return ErrorText.partlyDone;
  return errors.find((error) => error.startsWith('TIMEOUT')) ?? errors[0];
}
