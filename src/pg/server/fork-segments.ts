/**
 * A standby that changes to a new timeline fetches the segment of the fork again, from its first byte. PostgreSQL reads that file
 * in place of the old timeline's as soon as it exists. So a standby that is killed meanwhile no longer sees log that it has
 * acknowledged: without a primary it would pledge too little, or never become consistent.
 */
import { open, readdir, readFile, rm, stat } from 'node:fs/promises';
import { endianness } from 'node:os';
import { join } from 'node:path';
import { parseHistory } from './timeline-history.ts';

const PAGE_BYTES = 8_192n;
/** In a page's header: the position of that page in the log. A recycled segment has older ones. */
const PAGE_ADDRESS_AT = 8;

/** Removes each such file that ends before the fork while the old timeline's reaches it. No server may be running. */
export async function removePartialForkSegments(logFolder: string): Promise<void> {
  const names = await readdir(logFolder);
  const segments = names.filter((name) => /^[0-9A-F]{24}$/.test(name));
  for (const timeline of new Set(segments.map((name) => name.slice(0, 8)))) {
    if (!names.includes(`${timeline}.history`)) continue;
    const ancestors = parseHistory(await readFile(join(logFolder, `${timeline}.history`), 'utf8')) ?? [];
    const fork = ancestors.at(-1)?.end ?? 0n;
    // The parent, and those before it if its timeline has no log of its own.
    const sources = ancestors.filter(({ end }) => end >= fork).map((each) => each.timeline);
    for (const older of segments.filter((name) => sources.includes(Number.parseInt(name.slice(0, 8), 16)))) {
      const newer = timeline + older.slice(8);
      if (segments.includes(newer) && (await hides(logFolder, newer, older, fork))) {
        await rm(join(logFolder, newer));
        segments.splice(segments.indexOf(newer), 1);
      }
    }
  }
}

async function hides(folder: string, newer: string, older: string, fork: bigint): Promise<boolean> {
  // Log is sent in whole pages unless the sender has no more, so a file with the last page before the fork reaches the fork.
  const page = ((fork - 1n) / PAGE_BYTES) * PAGE_BYTES;
  const size = BigInt((await stat(join(folder, older))).size);
  if (size === 0n || startOf(older, size) !== page - (page % size)) return false;
  return (await hasPage(join(folder, older), page, size)) && !(await hasPage(join(folder, newer), page, size));
}

function startOf(segment: string, size: bigint): bigint {
  return (BigInt(`0x${segment.slice(8, 16)}`) << 32n) + BigInt(`0x${segment.slice(16)}`) * size;
}

async function hasPage(path: string, page: bigint, size: bigint): Promise<boolean> {
  const file = await open(path, 'r');
  const { buffer } = await file
    .read(Buffer.alloc(8), 0, 8, Number(page % size) + PAGE_ADDRESS_AT)
    .finally(() => file.close());
  return page === (endianness() === 'LE' ? buffer.readBigUInt64LE() : buffer.readBigUInt64BE());
}
