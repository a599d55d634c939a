/**
 * A standby that has replayed a timeline up to a fork fetches the segment of the fork again, from its first byte. PostgreSQL reads
 * that file in place of the old timeline's as soon as it exists. A kill meanwhile leaves it without its end, and a power cut without
 * any of its sectors. The standby then no longer sees log that it has acknowledged: without a primary it would pledge too little, or
 * never become consistent.
 */
import { open, readdir, readFile, stat } from 'node:fs/promises';
import { endianness } from 'node:os';
import { join } from 'node:path';
import { parseHistory } from './timeline-history.ts';

const PAGE_BYTES = 8_192;
/** In a page's header: the position of that page in the log. A recycled segment has older ones. */
const PAGE_ADDRESS_AT = 8;

/** Gives each such file what the old timeline's has before the fork; what it has beyond stays. No server may be running. */
export async function completeForkSegments(logFolder: string): Promise<void> {
  // Oldest timeline first: a file is complete before it completes another.
  const names = (await readdir(logFolder)).sort();
  const segments = names.filter((name) => /^[0-9A-F]{24}$/.test(name));
  for (const timeline of new Set(segments.map((name) => name.slice(0, 8)))) {
    if (!names.includes(`${timeline}.history`)) continue;
    const ancestors = parseHistory(await readFile(join(logFolder, `${timeline}.history`), 'utf8')) ?? [];
    const fork = ancestors.at(-1)?.end ?? 0n;
    // The parent, and those before it if its timeline has no log of its own.
    const sources = ancestors.filter(({ end }) => end >= fork).map((each) => each.timeline);
    for (const older of segments.filter((name) => sources.includes(Number.parseInt(name.slice(0, 8), 16)))) {
      const newer = timeline + older.slice(8);
      const shared = segments.includes(newer) ? await logBefore(fork, logFolder, older) : null;
      if (shared === null) continue;
      await beginWith(join(logFolder, newer), shared);
      break;
    }
  }
}

/** Null unless that segment holds the fork, and has every page up to it. */
async function logBefore(fork: bigint, folder: string, segment: string): Promise<Buffer | null> {
  const size = BigInt((await stat(join(folder, segment))).size);
  const start = (BigInt(`0x${segment.slice(8, 16)}`) << 32n) + BigInt(`0x${segment.slice(16)}`) * size;
  if (fork <= start || fork > start + size) return null;
  const bytes = await readFile(join(folder, segment));
  const length = Number(fork - start);
  for (let page = 0; page < length; page += PAGE_BYTES) {
    const at = page + PAGE_ADDRESS_AT;
    const address = endianness() === 'LE' ? bytes.readBigUInt64LE(at) : bytes.readBigUInt64BE(at);
    if (address !== start + BigInt(page)) return null;
  }
  return bytes.subarray(0, length);
}

async function beginWith(path: string, bytes: Buffer): Promise<void> {
  const file = await open(path, 'r+');
  try {
    const { buffer } = await file.read(Buffer.alloc(bytes.length), 0, bytes.length, 0);
    if (buffer.equals(bytes)) return;
    await file.writeFile(bytes);
    await file.sync();
  } finally {
    await file.close();
  }
}
