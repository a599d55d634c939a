/** The operations of BITOP, on 32 bits at a step. The byte order of the words does not matter to any of them. */

export const BIT_OPERATIONS = ['AND', 'OR', 'XOR', 'NOT', 'DIFF', 'DIFF1', 'ANDOR', 'ONE'] as const;
export type BitOperation = (typeof BIT_OPERATIONS)[number];

/** Those that join the first source with what any of the others has. */
export const AGAINST_OTHERS: readonly BitOperation[] = ['DIFF', 'DIFF1', 'ANDOR'];

/** Sources begin at any byte, and words do not, so they are copied into a window of this size. */
export const WINDOW_BYTES = 65_536;

export interface BitSource {
  /** Fills `window` with the bytes from `start` on, and with zeros behind the end. */
  copyTo(window: Buffer, start: number): void;
}

const window = new Int32Array(WINDOW_BYTES / 4);
const windowBytes = Buffer.from(window.buffer);

/** The result, of `length` bytes. Each of the `others` is done with before the next is taken. */
export function combine(
  operation: BitOperation,
  length: number,
  first: BitSource,
  others: Iterable<BitSource>,
): Buffer {
  const result = new Int32Array(Math.ceil(length / 4));
  const seen = new Int32Array(operation === 'ONE' || AGAINST_OTHERS.includes(operation) ? result.length : 0);
  const bytes = Buffer.from(result.buffer, 0, length);
  first.copyTo(bytes, 0);
  for (const source of others) {
    for (let at = 0; at < result.length; at += window.length) {
      const end = Math.min(result.length, at + window.length);
      source.copyTo(windowBytes.subarray(0, 4 * (end - at)), 4 * at);
      join(operation, result.subarray(at, end), window.subarray(0, end - at), seen.subarray(at, end));
    }
  }
  finish(operation, result, seen);
  return bytes;
}

/** `seen` gathers what `finish` needs: for ONE the bits that two sources have, and else those of all but the first. */
function join(operation: BitOperation, result: Int32Array, other: Int32Array, seen: Int32Array): void {
  if (operation === 'AND') and(result, other);
  else if (operation === 'OR') or(result, other);
  else if (operation === 'XOR') xor(result, other);
  else if (operation === 'ONE') {
    xor(result, other);
    andNot(other, result);
    or(seen, other);
  } else or(seen, other);
}

function finish(operation: BitOperation, result: Int32Array, seen: Int32Array): void {
  if (operation === 'NOT') not(result);
  else if (operation === 'DIFF' || operation === 'ONE') andNot(result, seen);
  else if (operation === 'ANDOR') and(result, seen);
  else if (operation === 'DIFF1') {
    not(result);
    and(result, seen);
  }
}

function not(target: Int32Array): void {
  for (let at = 0; at < target.length; at += 1) target[at] = ~(target[at] as number);
}

function and(target: Int32Array, source: Int32Array): void {
  for (let at = 0; at < target.length; at += 1) target[at] = (target[at] as number) & (source[at] as number);
}

function andNot(target: Int32Array, source: Int32Array): void {
  for (let at = 0; at < target.length; at += 1) target[at] = (target[at] as number) & ~(source[at] as number);
}

function or(target: Int32Array, source: Int32Array): void {
  for (let at = 0; at < target.length; at += 1) target[at] = (target[at] as number) | (source[at] as number);
}

function xor(target: Int32Array, source: Int32Array): void {
  for (let at = 0; at < target.length; at += 1) target[at] = (target[at] as number) ^ (source[at] as number);
}
