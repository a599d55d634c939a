/**
 * Asks a tablet's leader, here or on another node, for the receipts of runs whose replies were lost (docs/internals/receipts.md).
 *
 * Question: 7, or from cluster version 7 on 8 | slot u16 | term u48 | number of a run u48*
 * Answer:   ending u8 (common/leader-operation.ts) | for `done`: complete for so many ms f64 | for 8: a reading (peer-clocks.ts) | receipts
 *
 * The answer is final: no command of those runs can take effect later.
 * 1. A leader of a later term serves only when it has applied all that earlier terms will ever commit, and a run is evaluated in no
 *    term above its own.
 * 2. The leader of the same term has been told to drop the runs, and answers when all that it has evaluated is committed.
 */
import { assert } from '../../../base/assert.ts';
import { type NodeId, Service } from '../../../cluster/view.ts';
import { Outcome, RefusedError, type Transaction } from '../../../tablet/operation.ts';
import type { ReceiptMemory } from '../../../tablet/receipts/receipt-memory.ts';
import {
  completeWithoutResult,
  Ending,
  type LeaderAccess,
  type LeaderOperation,
  sendToLeader,
} from '../../common/leader-operation.ts';
import type { PubSub } from '../pubsub/pubsub.ts';
import type { Completeness } from './absence.ts';
import { decodeReading, type PeerClocks, READING_BYTES } from './peer-clocks.ts';
import { RunAsk } from './run-codec.ts';

const QUESTION_HEADER_BYTES = 9;
const NUMBER_BYTES = 6;
const ANSWER_HEADER_BYTES = 8;

const FORMER_LEADER = new RefusedError('the runs were sent to a later leader', Outcome.notLeader);

export interface Question {
  /** That has sent the runs. */
  readonly node: NodeId;
  readonly slot: number;
  /** The highest in which one of their commands may have been evaluated. */
  readonly term: number;
  readonly runs: ReadonlySet<number>;
  /** Of the leader's clock. */
  readonly wantsReading: boolean;
}

export interface Answer extends Completeness {
  readonly receipts: Buffer;
}

export interface InquiryContext extends LeaderAccess {
  readonly pubsub: Pick<PubSub, 'afterOwnMessages'>;
  readonly peerClocks: Pick<PeerClocks, 'heard' | 'encodeOwn'>;
}

/** `answer`: with `done`, for `decodeAnswer`. */
type Done = (ending: Ending, answer?: Buffer) => void;

export class Inquiry implements LeaderOperation {
  readonly slot: number;
  readonly staleRead = false;
  readonly isRepeatable = true;
  readonly isForwarded: boolean;
  retryUntil_ms = 0;
  readonly #context: InquiryContext;
  readonly #question: Question;
  readonly #done: Done;
  #memory: ReceiptMemory | undefined;
  #isSameTerm = false;

  constructor(context: InquiryContext, question: Question, done: Done) {
    this.slot = question.slot;
    this.isForwarded = question.node !== context.router.view().self;
    this.#context = context;
    this.#question = question;
    this.#done = done;
  }

  submit(): void {
    this.#context.router.submit(this);
  }

  execute(transaction: Transaction): void {
    if (transaction.term < this.#question.term) throw FORMER_LEADER;
    this.#isSameTerm = transaction.term === this.#question.term;
    this.#memory = transaction.awaitReceipts?.();
  }

  complete(outcome: Outcome): void {
    if (outcome !== Outcome.done) {
      completeWithoutResult(this, this.#context, outcome);
      return;
    }
    assert(this.#memory !== undefined, 'a leader has a memory of receipts');
    const { receipts, completeFor_ms } = this.#memory.recall(this.#question.node, this.#question.runs);
    const header = Buffer.allocUnsafe(ANSWER_HEADER_BYTES);
    header.writeDoubleLE(completeFor_ms);
    // Read second, so that the memory seems to begin later than it does, and never earlier.
    const reading = this.#question.wantsReading ? [this.#context.peerClocks.encodeOwn()] : [];
    const answer = (): void => this.#done(Ending.done, Buffer.concat([header, ...reading, ...receipts]));
    // A publisher is answered behind its messages. Those of an earlier leader have arrived, or their subscribers are disconnected.
    if (this.#isSameTerm && receipts.length > 0) this.#context.pubsub.afterOwnMessages(answer);
    else answer();
  }

  elsewhere(node: NodeId): void {
    if (this.isForwarded) this.end(Ending.notExecuted);
    else sendToLeader(this, this.#context, node, Service.redisCommand, encodeQuestion(this.#question));
  }

  answered(ending: number, bytes: Buffer): boolean {
    if (ending === Ending.done) this.#done(Ending.done, bytes);
    return ending === Ending.done;
  }

  /** A former leader may be cut off from its successor, which the sender can still reach. So only the sender gives up. */
  end(ending: Ending): void {
    this.#done(this.isForwarded ? Ending.notExecuted : ending);
  }
}

function encodeQuestion({ slot, term, runs, wantsReading }: Question): Buffer {
  const ask = wantsReading ? RunAsk.inquireWithReading : RunAsk.inquire;
  const bytes = Buffer.alloc(QUESTION_HEADER_BYTES + NUMBER_BYTES * runs.size, ask);
  let at = bytes.writeUIntLE(term, bytes.writeUInt16LE(slot, 1), NUMBER_BYTES);
  for (const run of runs) at = bytes.writeUIntLE(run, at, NUMBER_BYTES);
  return bytes;
}

/** undefined for bytes that are no question. */
export function decodeQuestion(node: NodeId, bytes: Buffer): Question | undefined {
  if (bytes.length < QUESTION_HEADER_BYTES || (bytes.length - QUESTION_HEADER_BYTES) % NUMBER_BYTES !== 0)
    return undefined;
  const runs = new Set<number>();
  for (let at = QUESTION_HEADER_BYTES; at < bytes.length; at += NUMBER_BYTES)
    runs.add(bytes.readUIntLE(at, NUMBER_BYTES));
  const wantsReading = bytes[0] === RunAsk.inquireWithReading;
  return { node, slot: bytes.readUInt16LE(1), term: bytes.readUIntLE(3, NUMBER_BYTES), runs, wantsReading };
}

export function decodeAnswer({ wantsReading }: Question, answer: Buffer): Answer {
  const rest = answer.subarray(ANSWER_HEADER_BYTES);
  return {
    completeFor_ms: answer.readDoubleLE(0),
    reading: wantsReading ? decodeReading(rest) : undefined,
    receipts: wantsReading ? rest.subarray(READING_BYTES) : rest,
  };
}
