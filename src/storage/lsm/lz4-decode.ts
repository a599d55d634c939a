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
    for (let done = 0; done < length; done += 8) {
      target.setInt32(out + done, source.getInt32(at + done, true), true);
      target.setInt32(out + done + 4, source.getInt32(at + done + 4, true), true);
    }
    at += length;
    out += length;
    if (at >= end) return out;

    const match = out - source.getUint16(at, true);
    at += 2;
    length = token & LONG;
    for (let goesOn = length === LONG; goesOn; goesOn = source.getUint8(at++) === 0xff) length += source.getUint8(at);
    length += MATCH_BYTES_MIN;
    if (out - match < 4)
      for (let done = 0; done < length; done += 1) target.setUint8(out + done, target.getUint8(match + done));
    else
      for (let done = 0; done < length; done += 8) {
        target.setInt32(out + done, target.getInt32(match + done, true), true);
        target.setInt32(out + done + 4, target.getInt32(match + done + 4, true), true);
      }
    out += length;
  }
}
