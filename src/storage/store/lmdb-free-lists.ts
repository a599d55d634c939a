/**
 * LMDB's lists of free pages, which are the values of its free tree. It believes them, and its own allocator can write a wrong one
 * (docs/internals/dependencies.md). No data depends on a list, so a wrong one is emptied, and its pages stay unused until a compaction.
 *
 * Layout: count u64 | that many i64, each a page, 0 for nothing, or -n before the first of n adjacent pages.
 */
import { closeSync, fdatasyncSync, openSync, writeSync } from 'node:fs';

const WORD_BYTES = 8;

export interface FreeList {
  /** In the file. */
  readonly position: number;
  readonly bytes: Buffer;
}

/** Whether the list is well-formed, and `take` agrees to each of its runs of pages. */
export function isSound({ bytes }: FreeList, take: (first: number, count: number) => boolean): boolean {
  const end = WORD_BYTES * (wordAt(bytes, 0) + 1);
  if (end < WORD_BYTES || end > bytes.length) return false;
  for (let at = WORD_BYTES; at < end; at += WORD_BYTES) {
    const entry = wordAt(bytes, at);
    if (entry > 0 && !take(entry, 1)) return false;
    if (entry >= 0) continue;
    at += WORD_BYTES;
    if (at === end || !take(wordAt(bytes, at), -entry)) return false;
  }
  return true;
}

/** Only before the first write after opening: from then on LMDB keeps lists in memory. */
export function emptyFreeLists(path: string, lists: readonly FreeList[]): void {
  const file = openSync(path, 'r+');
  try {
    for (const { position } of lists) writeSync(file, Buffer.alloc(WORD_BYTES), 0, WORD_BYTES, position);
    fdatasyncSync(file);
  } finally {
    closeSync(file);
  }
}

/** Exact up to 2^53, which is far beyond any page. */
function wordAt(bytes: Buffer, at: number): number {
  return bytes.readInt32LE(at + 4) * 0x1_0000_0000 + bytes.readUInt32LE(at);
}
