/** Finds and falsifies the lists of free pages in the file of a closed store. */
import { readFileSync, writeFileSync } from 'node:fs';
import type { FreeList } from './lmdb-free-lists.ts';
import { checkStoreFile } from './lmdb-store-check.ts';

/** Those with room for two entries. */
export function freeListsOf(path: string): FreeList[] {
  return checkStoreFile(path).freeLists.filter(({ bytes }) => bytes.length >= 3 * 8);
}

/** Writes a count and the entries after it. */
export function overwriteFreeLists(path: string, lists: readonly FreeList[], words: readonly number[]): void {
  const image = readFileSync(path);
  for (const { position } of lists) {
    for (const [i, word] of words.entries()) image.writeBigInt64LE(BigInt(word), position + 8 * i);
  }
  writeFileSync(path, image);
}
