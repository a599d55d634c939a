/** Where a record of the log ends, as a standby would say after replaying it (PostgreSQL's src/include/access/xlog_internal.h). */
import { open, readdir, stat } from 'node:fs/promises';
import { endianness } from 'node:os';
import { join } from 'node:path';
import type { LogPlace } from './control-file.ts';
import { segmentFileName } from './log-spool.ts';

const SEGMENT_NAME = /^[0-9A-F]{24}$/;
/** In the header of a segment's first page. */
const PAGE_BYTES_AT = 36;
const HEADER_BYTES = { ofSegment: 40n, ofPage: 24n };
const ALIGNMENT = 8n;

export interface LogSizes {
  readonly page: bigint;
  readonly segment: bigint;
}

/** For a record that is shorter than a page, as that of a checkpoint is. Null where the log does not have one there. */
export async function endOfRecord(logFolder: string, { lsn, timeline }: LogPlace): Promise<bigint | null> {
  const names = (await readdir(logFolder)).filter((name) => SEGMENT_NAME.test(name));
  const segment = names[0] === undefined ? 0n : BigInt((await stat(join(logFolder, names[0]))).size);
  const name = segment === 0n ? '' : segmentFileName(timeline, lsn, segment);
  if (!names.includes(name)) return null;
  await using file = await open(join(logFolder, name));
  const numberAt = async (position: number): Promise<bigint> => {
    const { buffer } = await file.read(Buffer.alloc(4), 0, 4, position);
    return BigInt(endianness() === 'LE' ? buffer.readUInt32LE() : buffer.readUInt32BE());
  };
  const [page, length] = [await numberAt(PAGE_BYTES_AT), await numberAt(Number(lsn % segment))];
  return length > 0n && length < page / 2n ? recordEnd(lsn, length, { page, segment }) : null;
}

/** A record that reaches into the next page goes on behind that page's header. */
export function recordEnd(start: bigint, length: bigint, { page, segment }: LogSizes): bigint {
  const end = start + ((length + ALIGNMENT - 1n) / ALIGNMENT) * ALIGNMENT;
  const nextPage = start - (start % page) + page;
  if (end <= nextPage) return end;
  return end + (nextPage % segment === 0n ? HEADER_BYTES.ofSegment : HEADER_BYTES.ofPage);
}
