/**
 * A receipt says, in the log entry of a write, which call of another node has caused it and what was answered. It commits with the write
 * or not at all, so any later leader can tell a caller that has lost its reply what happened (docs/internals/receipts.md).
 *
 * Receipts: (node u32 | call u48 | length u32 | the door's bytes)*, little-endian. A call may have several, also in different entries.
 */
import { assert } from '../../base/assert.ts';
import { growBuffer } from '../../base/grow-buffer.ts';

const HEADER_BYTES = 14;
const LENGTH_AT = 10;
const FIRST_BYTES = 256;

/** Where a door is to write the bytes that it has asked room for. */
export interface ReceiptRoom {
  readonly bytes: Buffer;
  readonly at: number;
}

/** The receipts of one batch. */
export class ReceiptWriter implements ReceiptRoom {
  bytes: Buffer = Buffer.allocUnsafe(FIRST_BYTES);
  at = 0;
  length = 0;
  #node = 0;
  #call = 0;
  /** Where the last receipt begins. */
  #last = -1;

  /** Bytes for the same call as before lengthen its receipt, so that a long pipeline has one header. */
  reserve(node: number, call: number, length: number): void {
    const needed = this.length + HEADER_BYTES + length;
    if (needed > this.bytes.length) this.bytes = growBuffer(this.bytes, this.length, needed);
    if (call !== this.#call || node !== this.#node) this.#begin(node, call);
    this.at = this.length;
    this.length += length;
  }

  finish(): Buffer {
    this.#closeLast();
    return this.bytes.subarray(0, this.length);
  }

  #begin(node: number, call: number): void {
    assert(call > 0, 'calls are numbered from 1');
    this.#closeLast();
    this.#node = node;
    this.#call = call;
    this.#last = this.length;
    this.bytes.writeUIntLE(call, this.bytes.writeUInt32LE(node, this.length), 6);
    this.length += HEADER_BYTES;
  }

  #closeLast(): void {
    if (this.#last >= 0) this.bytes.writeUInt32LE(this.length - this.#last - HEADER_BYTES, this.#last + LENGTH_AT);
  }
}

/** The receipts among `receipts` for these calls of `node`, in their order and format. */
export function selectReceipts(receipts: Buffer, node: number, calls: ReadonlySet<number>): Buffer[] {
  const selected: Buffer[] = [];
  for (let at = 0, end = 0; at < receipts.length; at = end) {
    end = endOf(receipts, at);
    if (receipts.readUInt32LE(at) === node && calls.has(callOf(receipts, at)))
      selected.push(receipts.subarray(at, end));
  }
  return selected;
}

export function visitCalls(receipts: Buffer, visit: (node: number, call: number) => void): void {
  for (let at = 0; at < receipts.length; at = endOf(receipts, at))
    visit(receipts.readUInt32LE(at), callOf(receipts, at));
}

export function* readReceipts(receipts: Buffer): Generator<{ readonly call: number; readonly bytes: Buffer }> {
  for (let at = 0, end = 0; at < receipts.length; at = end) {
    end = endOf(receipts, at);
    yield { call: callOf(receipts, at), bytes: receipts.subarray(at + HEADER_BYTES, end) };
  }
}

function callOf(receipts: Buffer, at: number): number {
  return receipts.readUIntLE(at + 4, 6);
}

function endOf(receipts: Buffer, at: number): number {
  const end = at + HEADER_BYTES + receipts.readUInt32LE(at + LENGTH_AT);
  assert(end <= receipts.length, 'receipts are whole');
  return end;
}
