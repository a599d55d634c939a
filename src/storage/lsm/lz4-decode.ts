/**
 * Decodes an LZ4 block into memory that exists already. The library cannot: it makes a buffer for each result, which takes three times
 * as long as decoding a block of 2 KiB. Only for bytes whose checksum was right.
 */

/** It copies eight bytes at a time, and so may touch this many behind both source and result. */
export const LZ4_SLACK_BYTES = 8;
const MATCH_BYTES_MIN = 4;
/** A length of four bits that goes on in the next bytes. */
const LONG = 15;

/** Decodes source[from, end) to target[to, ...), and returns where the result ends. */
export function decodeLz4(source: DataView, from: number, end: number, target: DataView, to: number): number {
  let at = from;
  let out = to;
  for (;;) {
    const token = source.getUint8(at++);
    let length = token >> 4;
    for (let goesOn = length === LONG; goesOn; goesOn = source.getUint8(at++) === 0xff) length += source.getUint8(at);
    copyWords(source, at, target, out, length);
    at = (at + length) | 0;
    out = (out + length) | 0;
    if (at >= end) return out;

    const match = out - source.getUint16(at, true);
    at += 2;
    length = token & LONG;
    for (let goesOn = length === LONG; goesOn; goesOn = source.getUint8(at++) === 0xff) length += source.getUint8(at);
    length += MATCH_BYTES_MIN;
    if (out - match < 4)
      for (let done = 0; done < length; done += 1) target.setUint8(out + done, target.getUint8(match + done));
    else copyWords(target, match, target, out, length);
    out = (out + length) | 0;
  }
}

/** Eight bytes at least: a test for none would be mispredicted too often. */
function copyWords(source: DataView, from: number, target: DataView, to: number, length: number): void {
  let done = 0;
  do {
    target.setInt32((to + done) | 0, source.getInt32((from + done) | 0, true), true);
    target.setInt32((to + done + 4) | 0, source.getInt32((from + done + 4) | 0, true), true);
    done = (done + 8) | 0;
  } while (done < length);
}
