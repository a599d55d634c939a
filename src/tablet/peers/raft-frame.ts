/**
 * Raft messages on the wire between nodes. All that the replicas of one node have to tell another in one turn of the event
 * loop is one frame.
 *
 * Frame: version u8, then messages:
 *   group u32 | type u8 | flags u8 (1 reject, 2 snapshot) | to f64 | from f64 | term f64 | logTerm f64 | index f64 |
 *   commit f64 | rejectHint f64 | context f64 | entry count u32 |
 *   per entry: term f64 | type u8 | length u32 | data
 *   with a snapshot: index f64 | term f64 | length u32 | configuration (conf-state-codec)
 * Integers are little-endian. An entry's index is not sent: it follows from the message's.
 *
 * Version log: 1, first.
 */

import { growBuffer } from '../../base/grow-buffer.ts';
import { INSERTION_BYTES_MIN, type Insertion } from '../../base/insertions.ts';
import { Slab } from '../../base/slab.ts';
import type { Entry, EntryType, Message, MessageType, SnapshotMeta } from '../../raft/types.ts';
import { decodeConfState, encodeConfState } from '../conf-state-codec.ts';

const RAFT_FRAME_VERSION = 1;
const HEADER_BYTES = 4 + 1 + 1 + 8 * 8 + 4;
const ENTRY_HEADER_BYTES = 8 + 1 + 4;
const FLAG_REJECT = 1;
const FLAG_SNAPSHOT = 2;
const NO_ENTRIES: readonly Entry[] = [];

/** Collects the messages for one node; the buffer is used again after `reset`. Data of large entries is not copied. */
export class RaftFrameWriter {
  #buffer: Buffer = Buffer.allocUnsafe(4096);
  #view = dataViewOf(this.#buffer);
  #length = 0;
  #insertions: Insertion[] = [];
  #insertedBytes = 0;

  get isEmpty(): boolean {
    return this.#length === 0;
  }

  get length(): number {
    return this.#length + this.#insertedBytes;
  }

  /** What belongs between the bytes of `bytes()`. */
  get insertions(): readonly Insertion[] {
    return this.#insertions;
  }

  add(group: number, message: Message): void {
    const confState = message.snapshot === null ? null : encodeConfState(message.snapshot.confState);
    let size = HEADER_BYTES + 1;
    for (const { data } of message.entries) {
      size += ENTRY_HEADER_BYTES + (data.length < INSERTION_BYTES_MIN ? data.length : 0);
    }
    if (confState !== null) size += 20 + confState.length;
    this.#reserve(size);
    const buffer = this.#buffer;
    const view = this.#view;
    let at = this.#length;
    if (at === 0) buffer[at++] = RAFT_FRAME_VERSION;
    at = buffer.writeUInt32LE(group, at);
    buffer[at++] = message.type;
    buffer[at++] = (message.reject ? FLAG_REJECT : 0) | (confState === null ? 0 : FLAG_SNAPSHOT);
    at = putNumber(view, message.to, at);
    at = putNumber(view, message.from, at);
    at = putNumber(view, message.term, at);
    at = putNumber(view, message.logTerm, at);
    at = putNumber(view, message.index, at);
    at = putNumber(view, message.commit, at);
    at = putNumber(view, message.rejectHint, at);
    at = putNumber(view, message.context, at);
    at = buffer.writeUInt32LE(message.entries.length, at);
    for (const entry of message.entries) {
      at = putNumber(view, entry.term, at);
      buffer[at++] = entry.type;
      at = buffer.writeUInt32LE(entry.data.length, at);
      if (entry.data.length < INSERTION_BYTES_MIN) {
        buffer.set(entry.data, at);
        at += entry.data.length;
      } else {
        this.#insertions.push({ at, data: entry.data });
        this.#insertedBytes += entry.data.length;
      }
    }
    if (confState !== null && message.snapshot !== null) {
      at = putNumber(view, message.snapshot.index, at);
      at = putNumber(view, message.snapshot.term, at);
      at = buffer.writeUInt32LE(confState.length, at);
      buffer.set(confState, at);
      at += confState.length;
    }
    this.#length = at;
  }

  /** The frame so far, without what is inserted; valid until the next `add` or `reset`. */
  bytes(): Buffer {
    return this.#buffer.subarray(0, this.#length);
  }

  reset(): void {
    this.#length = 0;
    if (this.#insertedBytes > 0) {
      this.#insertions = [];
      this.#insertedBytes = 0;
    }
    // One large burst must not keep its buffer for ever.
    if (this.#buffer.length > 4 * 1024 * 1024) this.#use(Buffer.allocUnsafe(4096));
  }

  #reserve(size: number): void {
    const needed = this.#length + size;
    if (needed <= this.#buffer.length) return;
    this.#use(growBuffer(this.#buffer, this.#length, needed));
  }

  #use(buffer: Buffer): void {
    this.#buffer = buffer;
    this.#view = dataViewOf(buffer);
  }
}

/**
 * Decodes a frame and hands every message to `visit`. Entry data is copied, because it lives on in the log and would keep all of the
 * frame; where it is most of the frame it stays where it is. The frame belongs to the messages from here on. Returns false when the frame is malformed; messages before the fault have been visited.
 */
export function readRaftFrame(
  frame: Buffer,
  visit: (group: number, message: Message) => void,
  slabOf?: (group: number) => Slab | undefined,
): boolean {
  const end = frame.length;
  if (end === 0 || frame[0] !== RAFT_FRAME_VERSION) return false;
  const view = dataViewOf(frame);
  let at = 1;
  while (at < end) {
    if (at + HEADER_BYTES > end) return false;
    const group = frame.readUInt32LE(at);
    const type = frame[at + 4] as MessageType;
    const flags = frame[at + 5] as number;
    if (type < 1 || type > 14 || flags > 3) return false;
    const message: Message = {
      type,
      to: view.getFloat64(at + 6, true),
      from: view.getFloat64(at + 14, true),
      term: view.getFloat64(at + 22, true),
      logTerm: view.getFloat64(at + 30, true),
      index: view.getFloat64(at + 38, true),
      commit: view.getFloat64(at + 46, true),
      reject: (flags & FLAG_REJECT) !== 0,
      rejectHint: view.getFloat64(at + 54, true),
      context: view.getFloat64(at + 62, true),
      entries: NO_ENTRIES,
      snapshot: null,
    };
    if (!numbersAreValid(message)) return false;
    const count = frame.readUInt32LE(at + 70);
    at += HEADER_BYTES;
    if (count > 0) {
      if (count > (end - at) / ENTRY_HEADER_BYTES) return false;
      const entries: Entry[] = [];
      const slab = slabOf?.(group) ?? new Slab();
      for (let i = 0; i < count; i++) {
        if (at + ENTRY_HEADER_BYTES > end) return false;
        const term = view.getFloat64(at, true);
        const entryType = frame[at + 8] as EntryType;
        const length = frame.readUInt32LE(at + 9);
        at += ENTRY_HEADER_BYTES;
        if (at + length > end || !isCount(term) || entryType > 1) return false;
        entries.push({
          term,
          index: message.index + 1 + i,
          type: entryType,
          data: dataOf(frame, at, at + length, slab),
        });
        at += length;
      }
      message.entries = entries;
    }
    if ((flags & FLAG_SNAPSHOT) !== 0) {
      if (at + 20 > end) return false;
      const index = view.getFloat64(at, true);
      const term = view.getFloat64(at + 8, true);
      const length = frame.readUInt32LE(at + 16);
      at += 20;
      if (at + length > end || !isCount(index) || !isCount(term)) return false;
      const confState = decodeConfState(frame.subarray(at, at + length));
      if (confState === null) return false;
      at += length;
      const snapshot: SnapshotMeta = { index, term, confState };
      message.snapshot = snapshot;
    }
    visit(group, message);
  }
  return true;
}

/** Buffer's own methods move a double byte by byte. */
function dataViewOf({ buffer, byteOffset, length }: Buffer): DataView {
  return new DataView(buffer, byteOffset, length);
}

function putNumber(view: DataView, value: number, at: number): number {
  view.setFloat64(at, value, true);
  return at + 8;
}

function dataOf(frame: Buffer, from: number, to: number, slab: Slab): Buffer {
  const length = to - from;
  if (length >= INSERTION_BYTES_MIN && length * 2 >= frame.length) return frame.subarray(from, to);
  return slab.copyOf(frame, from, to);
}

function numbersAreValid(message: Message): boolean {
  return (
    isCount(message.to) &&
    isCount(message.from) &&
    isCount(message.term) &&
    isCount(message.logTerm) &&
    isCount(message.index) &&
    isCount(message.commit) &&
    isCount(message.rejectHint) &&
    isCount(message.context)
  );
}

function isCount(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0;
}
