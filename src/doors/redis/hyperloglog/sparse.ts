/**
 * The sparse form of a HyperLogLog: run lengths, changed in place (format.ts has the bytes). The steps follow Redis's
 * exactly, splitting and joining the same runs, so that the same elements in the same order give the same bytes and turn
 * dense at the same element.
 */
import { assert } from '../../../base/assert.ts';
import { HEADER_BYTES } from './format.ts';
import { REGISTER_COUNT } from './registers.ts';

const ZERO_RUN_MAX = 64;
const VALUE_RUN_MAX = 4;
/** Larger registers have no place in a sparse HyperLogLog. */
export const SPARSE_VALUE_MAX = 32;
/** Runs that are looked at for joining after a change: it can have touched no more. */
const JOIN_SCAN_MAX = 5;
/** A long run of zeros split in two by a register. */
const GROWTH_BYTES_MAX = 3;

/** A run: its registers, their value, and the bytes it takes. */
export interface Run {
  readonly length: number;
  readonly value: number;
  readonly bytes: number;
}

/** By a run's first byte; 0 for a long run of zeros. Short runs of both kinds alternate, so a branch between them is often mispredicted. */
const SHORT_LENGTHS = Uint8Array.from({ length: 256 }, (_, first) => {
  if (first >= 0x80) return (first & 3) + 1;
  return first < 0x40 ? first + 1 : 0;
});

/** The run at `at`. A long one that is cut off by the end counts as its first byte says, with zeros behind it. */
export function runAt(bytes: Uint8Array, at: number): Run {
  const first = bytes[at] as number;
  const short = SHORT_LENGTHS[first] as number;
  // One object in one place, which the compiler leaves out in a loop.
  return {
    length: short === 0 ? (((first & 0x3f) << 8) | (bytes[at + 1] ?? 0)) + 1 : short,
    value: (first >>> 7) * (((first >>> 2) & 0x1f) + 1),
    bytes: short === 0 ? 2 : 1,
  };
}

export const SetResult = { unchanged: 0, changed: 1, noRoom: 2, corrupt: 3 } as const;
export type SetResult = (typeof SetResult)[keyof typeof SetResult];

/** A sparse HyperLogLog while it is changed. */
export class SparseEditor {
  readonly #bytes: Buffer;
  #end: number;
  readonly #bytes_max: number;
  /**
   * The run before the last change, and its first register: registers raised in ascending order, as PFMERGE does, are found
   * from here instead of from the start (60 times faster for a full one).
   */
  #resumeAt = HEADER_BYTES;
  #resumeFirst = 0;

  /** Copies `payload`. The result grows to at most `bytes_max` bytes, header included. */
  constructor(payload: Buffer, bytes_max: number) {
    this.#bytes = Buffer.allocUnsafe(Math.max(payload.length, bytes_max) + GROWTH_BYTES_MAX);
    payload.copy(this.#bytes);
    this.#end = payload.length;
    this.#bytes_max = bytes_max;
  }

  /** The HyperLogLog as it is now: a view, good until the next change. */
  get payload(): Buffer {
    return this.#bytes.subarray(0, this.#end);
  }

  /** Raises a register to at least `value`. After `noRoom` and `corrupt` nothing is changed. */
  raise(index: number, value: number): SetResult {
    if (value > SPARSE_VALUE_MAX) return SetResult.noRoom;
    // Not when the register is in the run to resume from: the run before that one is needed then.
    const resumes = index >= this.#resumeFirst + runAt(this.#bytes, this.#resumeAt).length;
    let at = resumes ? this.#resumeAt : HEADER_BYTES;
    let first = resumes ? this.#resumeFirst : 0;
    let before = at;
    let beforeFirst = first;
    for (;;) {
      if (at >= this.#end) return SetResult.corrupt;
      const { length, bytes } = runAt(this.#bytes, at);
      if (index < first + length) break;
      before = at;
      beforeFirst = first;
      at += bytes;
      first += length;
    }
    this.#resumeAt = before;
    this.#resumeFirst = beforeFirst;
    const run = runAt(this.#bytes, at);
    if (run.value >= value) return SetResult.unchanged;
    if (run.length === 1 && run.bytes === 1) {
      this.#bytes[at] = valueRun(value, 1);
    } else if (!this.#replace(at, run, splitRun(run, index - first, value))) return SetResult.noRoom;
    this.#join(before);
    return SetResult.changed;
  }

  #replace(at: number, run: Run, parts: readonly number[]): boolean {
    const growth = parts.length - run.bytes;
    if (growth > 0 && this.#end + growth > this.#bytes_max) return false;
    const next = Math.min(at + run.bytes, this.#end);
    this.#bytes.copyWithin(next + growth, next, this.#end);
    this.#bytes.set(parts, at);
    this.#end += growth;
    assert(this.#end <= this.#bytes.length, 'a sparse HyperLogLog stays within its buffer');
    return true;
  }

  /** Joins neighbouring runs of the same value, from the run at `from` on. */
  #join(from: number): void {
    const bytes = this.#bytes;
    let at = from;
    for (let scanned = 0; scanned < JOIN_SCAN_MAX && at < this.#end; scanned += 1) {
      const run = runAt(bytes, at);
      if (run.value !== 0 && at + 1 < this.#end) {
        const next = runAt(bytes, at + 1);
        const length = run.length + next.length;
        if (next.value === run.value && length <= VALUE_RUN_MAX) {
          bytes[at + 1] = valueRun(run.value, length);
          bytes.copyWithin(at, at + 1, this.#end);
          this.#end -= 1;
          continue;
        }
      }
      at += run.bytes;
    }
  }
}

/** The bytes of a run after its register `position` has got another value. */
function splitRun(run: Run, position: number, value: number): number[] {
  const after = run.length - position - 1;
  return [...runBytes(run.value, position), valueRun(value, 1), ...runBytes(run.value, after)];
}

/** The bytes of a run; none for no registers. */
function runBytes(value: number, length: number): number[] {
  if (length === 0) return [];
  if (value !== 0) return [valueRun(value, length)];
  if (length <= ZERO_RUN_MAX) return [length - 1];
  return [0x40 | ((length - 1) >>> 8), (length - 1) & 0xff];
}

function valueRun(value: number, length: number): number {
  assert(value >= 1 && value <= SPARSE_VALUE_MAX && length >= 1 && length <= VALUE_RUN_MAX, 'a run has a form');
  return 0x80 | ((value - 1) << 2) | (length - 1);
}

/** Visits the runs in order. False when they do not tell of exactly 16384 registers. */
export function visitRuns(payload: Uint8Array, visit: (first: number, run: Run) => void): boolean {
  let first = 0;
  for (let at = HEADER_BYTES; at < payload.length;) {
    const run = runAt(payload, at);
    if (first + run.length > REGISTER_COUNT) return false;
    visit(first, run);
    first += run.length;
    at += run.bytes;
  }
  return first === REGISTER_COUNT;
}
