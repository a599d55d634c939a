/** Results of row commands as bytes. Version log: 1, first. With cluster version 3: a stamp. With 4: the stamps that it beats. */

import { CodecError, CommandReader, CommandWriter } from './byte-codec.ts';
import type { Position, RowPage, WriteResult } from './commands.ts';
import { stampOf } from './row-value.ts';
import { putStampRange, takeStampRange } from './stamp-range.ts';

const VERSION = 1;
const writer = new CommandWriter();

export function encodePage(page: RowPage): Buffer {
  writer.begin();
  writer.u8(VERSION);
  putPage(page);
  return writer.take();
}

export function decodePage(bytes: Buffer): RowPage {
  const reader = open(bytes);
  const page = takePage(reader);
  reader.end();
  return page;
}

export function encodeWriteResult({ applied, current, stamp, beats }: WriteResult): Buffer {
  writer.begin();
  writer.u8(VERSION);
  writer.u8(
    (applied ? 1 : 0) | (current === null ? 0 : 2) | (stamp === undefined ? 0 : 4) | (beats === undefined ? 0 : 8),
  );
  if (current !== null) putPage(current);
  if (stamp !== undefined) writer.i64(BigInt(stamp));
  if (beats !== undefined) putStampRange(writer, beats);
  return writer.take();
}

export function decodeWriteResult(bytes: Buffer): WriteResult {
  const reader = open(bytes);
  const flags = reader.u8();
  const current = (flags & 2) !== 0 ? takePage(reader) : null;
  const applied = (flags & 1) !== 0;
  const result = (flags & 4) === 0 ? { applied, current } : { applied, current, stamp: stampOf(reader.i64()) };
  const beats = (flags & 8) === 0 ? undefined : takeStampRange(reader);
  reader.end();
  return beats === undefined ? result : { ...result, beats };
}

function open(bytes: Buffer): CommandReader {
  const reader = new CommandReader(bytes);
  if (reader.u8() !== VERSION) throw new CodecError('a result of another version');
  return reader;
}

function putPage({ rowCount, bytes, last, more }: RowPage): void {
  writer.u8((more ? 1 : 0) | (last === null ? 0 : 2));
  writer.u32(rowCount);
  if (last !== null) putPosition(last);
  writer.cell(bytes);
}

function takePage(reader: CommandReader): RowPage {
  const flags = reader.u8();
  const rowCount = reader.u32();
  const last = (flags & 2) !== 0 ? takePosition(reader) : null;
  return { rowCount, bytes: reader.buffer(), last, more: (flags & 1) !== 0 };
}

function putPosition({ row, partitionRows }: Position): void {
  writer.key(row);
  writer.i32(partitionRows);
}

function takePosition(reader: CommandReader): Position {
  return { row: reader.key(), partitionRows: reader.i32() };
}
