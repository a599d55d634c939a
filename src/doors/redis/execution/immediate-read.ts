/** Evaluates a plain read without an operation, where its result can be given out at once. One object serves for one read after the other. */
import { RefusedError, type Transaction } from '../../../tablet/operation.ts';
import { homeSlot } from '../keys/databases.ts';
import type { ReplyOwner } from '../protocol/pending-reply.ts';
import { Constant, ReplyForm } from '../protocol/reply-writer.ts';
import { Request } from '../protocol/request.ts';
import type { Command } from '../table/command-table.ts';
import type { Evaluation, Evaluator } from './evaluator.ts';
import type { SpreadKeys } from './spread-keys.ts';

const NO_REQUEST = Request.of();
const ANY_TERM = -1;

export class ImmediateRead implements Evaluation {
  command!: Command;
  owner!: ReplyOwner;
  request = NO_REQUEST;
  keySlot = 0;
  mapEpoch = 0;
  resp3 = false;
  /** The tablet has to be in it. */
  term = ANY_TERM;
  /** As for `ReplyWriter.takeInto`. */
  lentBytes_max = 0;
  keyValue: Buffer | null | undefined = undefined;
  found: SpreadKeys | undefined = undefined;
  follows = false;
  readonly staleRead = false;
  wantedSlot = -1;
  replyForm: ReplyForm = ReplyForm.none;
  replyBuffer: Buffer = Constant.empty;
  replyStart = 0;
  replyEnd = 0;
  readonly #evaluator: Evaluator;
  readonly #replyBytes_max: number;

  constructor(evaluator: Evaluator, replyBytes_max = Number.POSITIVE_INFINITY) {
    this.#evaluator = evaluator;
    this.#replyBytes_max = replyBytes_max;
  }

  get replyBytes(): number {
    return this.replyForm === ReplyForm.bulk ? this.replyEnd - this.replyStart : this.replyBuffer.length;
  }

  /** Leaves the reply here. False when it would have to wait, go elsewhere or tell anybody: it is not counted then. */
  answer(owner: ReplyOwner, command: Command, request: Request, keySlot: number): boolean {
    this.#begin(owner, command, request, keySlot);
    return this.#count(this.#evaluator.router.readNow(homeSlot(keySlot), this));
  }

  /** The same for a read whose keys are in several slots. */
  answerSpread(owner: ReplyOwner, command: Command, request: Request, keys: SpreadKeys): boolean {
    try {
      if (!keys.find(command, request)) return this.#count(false);
      this.#begin(owner, command, request, keys.slots[1] as number);
      this.found = keys;
      this.execute(keys);
      return this.#count(true);
    } catch (error) {
      if (!(error instanceof RefusedError)) throw error;
      return this.#count(false);
    } finally {
      this.found = undefined;
      keys.clear();
    }
  }

  #begin(owner: ReplyOwner, command: Command, request: Request, keySlot: number): void {
    this.owner = owner;
    this.command = command;
    this.request = request;
    this.keySlot = keySlot;
  }

  #count(isAnswered: boolean): boolean {
    this.follows = isAnswered;
    if (isAnswered) this.#evaluator.record(this);
    return isAnswered;
  }

  /** Lets go of the last request and its reply, which may be large. */
  end(): void {
    this.follows = false;
    this.keyValue = undefined;
    this.request = NO_REQUEST;
    this.replyBuffer = Constant.empty;
  }

  execute(transaction: Transaction): void {
    if (this.term !== ANY_TERM && this.term !== transaction.term) this.refuse('the read is for another term');
    if (this.#evaluator.evaluate(this, transaction, this.lentBytes_max) !== undefined)
      this.refuse('the read has messages to publish');
  }

  checkReply(): void {
    if (this.replyBytes > this.#replyBytes_max) this.refuse('the reply is too long');
  }

  refuse(text: string): never {
    throw new RefusedError(text);
  }
}
