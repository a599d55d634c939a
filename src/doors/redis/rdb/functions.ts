/** Libraries of functions as FUNCTION DUMP gives and RESTORE takes them: each its mark and its text, then version and CRC-64. */

import { DumpWriter, TRAILER_BYTES } from './dump-writer.ts';
import { RdbError } from './rdb-error.ts';
import { RdbReader } from './rdb-reader.ts';

export const FUNCTION_MARK = 245;
/** Redis 7.0's, the first that has functions. */
const VERSION = 10;

export function writeFunctions(codes: readonly Buffer[]): Buffer {
  const writer = new DumpWriter();
  for (const code of codes) {
    writer.byte(FUNCTION_MARK);
    writer.blob(code);
  }
  return writer.finish(VERSION);
}

/** Takes bytes that `isDump` has found whole. Throws `RdbError`. */
export function readFunctions(bytes: Buffer): Buffer[] {
  const reader = new RdbReader(bytes, bytes.length - TRAILER_BYTES);
  const codes: Buffer[] = [];
  while (!reader.done) {
    if (reader.byte() !== FUNCTION_MARK) throw new RdbError('this is not a function library');
    codes.push(reader.blob());
  }
  return codes;
}
