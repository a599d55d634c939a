/**
 * The leader's side of a numbered run: puts the replies of its commands into the log entries of their writes (docs/internals/receipts.md).
 *
 * A receipt's bytes: (index in the run u16 | reply as in run-codec.ts)*
 */
import { assert } from '../../../base/assert.ts';
import type { NodeId } from '../../../cluster/view.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { readReceipts } from '../../../tablet/receipts/receipt-format.ts';
import { Ending } from '../../common/leader-operation.ts';
import { Constant, ReplyForm } from '../protocol/reply-writer.ts';
import { putReply, RepliesReader, type RunReply, sizeOfReply } from './run-codec.ts';

/** A write with a longer reply is recorded without it. Each replica keeps these bytes in its log, and for some seconds in memory. */
export const RECEIPT_REPLY_BYTES_MAX = 1_048_576;
/** On a full disk, receipts must not use up the room that is kept for deletions. */
const RESERVE_REPLY_BYTES_MAX = 256;
/** Of the commands without effect that go with one write. The others get TRYAGAIN if the write commits and the replies are lost. */
const CARRIED_BYTES_MAX = 4_096;
const INDEX_BYTES = 2;

const WITHOUT_REPLY: RunReply = {
  ending: Ending.unknown,
  replyForm: ReplyForm.bytes,
  replyBuffer: Constant.empty,
  replyStart: 0,
  replyEnd: 0,
};

interface Evaluated {
  readonly index: number;
  readonly reply: RunReply;
}

interface Carried {
  readonly commands: Evaluated[];
  bytes: number;
}

/** The recorded replies of a run, by index: each is the next of its reader. */
export type RecordedReplies = ReadonlyMap<number, RepliesReader>;

export class RunReceipts {
  readonly #node: NodeId;
  readonly #call: number;
  /**
   * Commands that have had no effect, by the lineage of their tablet. They cannot be repeated behind a later write, so its entry carries
   * their replies. What they saw is true if that entry commits in the same lineage.
   */
  #carried: Map<object | undefined, Carried> | undefined;

  constructor(node: NodeId, call: number) {
    this.#node = node;
    this.#call = call;
  }

  /** A command has changed nothing, and a write follows in its run. A long reply is not kept: it may be handed over well before that write. */
  carry(index: number, reply: RunReply, { lineage }: Transaction): void {
    this.#carried ??= new Map();
    const carried = this.#carried.get(lineage) ?? { commands: [], bytes: 0 };
    const size = sizeOfReply(reply);
    if (carried.bytes + INDEX_BYTES + size > CARRIED_BYTES_MAX) return;
    carried.bytes += INDEX_BYTES + size;
    if (carried.commands.push({ index, reply }) === 1) this.#carried.set(lineage, carried);
  }

  /** A command has written or published. It now waits for the commit of an entry, also if it has only published. */
  record(index: number, reply: RunReply, transaction: Transaction): void {
    if (this.#carried !== undefined) this.#recordCarried(this.#carried, transaction);
    const size = sizeOfReply(reply);
    if (size <= RESERVE_REPLY_BYTES_MAX || size <= roomOf(transaction)) this.#put(index, reply, size, transaction);
    else this.#put(index, WITHOUT_REPLY, sizeOfReply(WITHOUT_REPLY), transaction);
  }

  #recordCarried(carried: Map<object | undefined, Carried>, transaction: Transaction): void {
    let room = roomOf(transaction);
    for (const { index, reply } of carried.get(transaction.lineage)?.commands ?? []) {
      const size = sizeOfReply(reply);
      // One that has failed since is no witness of anything.
      if (reply.ending !== Ending.done || INDEX_BYTES + size > room) continue;
      room -= INDEX_BYTES + size;
      this.#put(index, reply, size, transaction);
    }
    carried.delete(transaction.lineage);
  }

  #put(index: number, reply: RunReply, size: number, transaction: Transaction): void {
    assert(transaction.addReceipt !== undefined && index <= 0xffff, 'a leader records a command of a run');
    const { bytes, at } = transaction.addReceipt(this.#node, this.#call, INDEX_BYTES + size);
    bytes[at] = index;
    bytes[at + 1] = index >>> 8;
    putReply(bytes, at + INDEX_BYTES, reply);
  }
}

function roomOf({ isOnReserve, spareBytes = 0 }: Transaction): number {
  return Math.min(spareBytes, isOnReserve ? RESERVE_REPLY_BYTES_MAX : RECEIPT_REPLY_BYTES_MAX);
}

/** By the number of the run. */
export function recordedReplies(receipts: Buffer): ReadonlyMap<number, RecordedReplies> {
  const runs = new Map<number, Map<number, RepliesReader>>();
  for (const { call, bytes } of readReceipts(receipts)) {
    const replies = runs.get(call) ?? new Map<number, RepliesReader>();
    runs.set(call, replies);
    for (let at = 0; at < bytes.length;) {
      const index = bytes.readUInt16LE(at);
      assert(!replies.has(index), 'a command of a run is evaluated once');
      const reader = new RepliesReader(bytes, at + INDEX_BYTES);
      replies.set(index, reader);
      at = reader.endOfNext;
    }
  }
  return runs;
}
