/**
 * The keys at which scans of large slots go on, by the hash that their cursors carry (execution/scan.ts). They are only names, so
 * they stay true whatever happens to the data, and a scan whose bookmark is lost looks for the key. One table serves a door.
 */
import { threshold } from '../../../base/thresholds.ts';
import type { ByteKey } from '../../../storage/ordered-store.ts';

/** Scans that are under way or were abandoned. */
const BOOKMARKS_MAX = threshold('redis.scanBookmarks', 1_024, 1);

export class ScanBookmarks {
  /** By cursor, oldest first. Scans with the same COUNT get the same cursors. */
  readonly #marks = new Map<string, { readonly from: ByteKey; holders: number }>();

  find(cursor: string): ByteKey | undefined {
    return this.#marks.get(cursor)?.from;
  }

  /** False when the cursor stands for another key. */
  hold(cursor: string, from: ByteKey): boolean {
    const mark = this.#marks.get(cursor) ?? { from, holders: 0 };
    if (mark.from !== from) return false;
    mark.holders += 1;
    this.#marks.delete(cursor);
    this.#marks.set(cursor, mark);
    if (this.#marks.size > BOOKMARKS_MAX.value) this.#marks.delete(this.#marks.keys().next().value as string);
    return true;
  }

  release(cursor: string): void {
    const mark = this.#marks.get(cursor);
    if (mark !== undefined && --mark.holders === 0) this.#marks.delete(cursor);
  }
}
