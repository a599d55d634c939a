/** Ranges of stamps. Undefined is the empty one. */
import type { CommandReader, CommandWriter } from './byte-codec.ts';
import type { Stamp, StampRange } from './commands.ts';
import { stampOf } from './row-value.ts';
import { earlier, later } from './tombstone-record.ts';

export function isWithin(range: StampRange | undefined, stamp: Stamp): boolean {
  return range !== undefined && range.first <= stamp && stamp <= range.last;
}

/** The least range that holds both. */
export function spanning(a: StampRange | undefined, b: StampRange | undefined): StampRange | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  return { first: earlier(a.first, b.first), last: later(a.last, b.last) };
}

export function putStampRange(writer: CommandWriter, { first, last }: StampRange): void {
  writer.i64(BigInt(first));
  writer.i64(BigInt(last));
}

export function takeStampRange(reader: CommandReader): StampRange {
  return { first: stampOf(reader.i64()), last: stampOf(reader.i64()) };
}
