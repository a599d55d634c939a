/**
 * Keys that were watched while they did not exist. They have no stamp of their own, so their leader gives each a mark and withdraws it
 * when the key is written. A later leader asks its log instead; where that does not reach, a mark that is not known counts as a change.
 * It outlasts a split or merge if this node has led before and after, and no other in between.
 */

import type { TabletView } from '../../../cluster/view.ts';
import { CacheAccount } from '../../common/cache-share.ts';
import { homeSlot } from './databases.ts';
import { STAMP_ABSENT } from './value.ts';

/** Of the keys, with an allowance for each entry. Beyond it the older half is forgotten. */
const BYTES_MAX = 32 * 1_048_576;
const ENTRY_BYTES = 220;
/** A mark lasts at least so long, unless memory is short. Without any, new keys cost nothing. */
export const MARK_MS = 600_000;

interface Mark {
  readonly term: number;
  readonly text: string;
}

export class AbsentKeys {
  #newer = new Map<string, Mark>();
  #older = new Map<string, Mark>();
  #newer_bytes = 0;
  readonly #account = new CacheAccount((bytes) => this.#shrinkTo(bytes));
  #count = 0;
  #newerSince_ms = 0;
  readonly #tabletOf: (slot: number) => TabletView | undefined;

  constructor(tabletOf: (slot: number) => TabletView | undefined = () => undefined) {
    this.#tabletOf = tabletOf;
  }

  watch(slot: number, key: string, term: number, now_ms: number): string {
    const name = `${slot} ${key}`;
    const text = this.markOf(slot, key, term) ?? `${STAMP_ABSENT}${term} ${++this.#count}`;
    if (this.#newer_bytes > BYTES_MAX / 2 || now_ms - this.#newerSince_ms >= MARK_MS) this.#forgetOlder(now_ms);
    this.#forget(name);
    this.#account.add(bytesOf(name));
    this.#newer_bytes += bytesOf(name);
    this.#newer.set(name, { term, text });
    return text;
  }

  markOf(slot: number, key: string, term: number): string | undefined {
    const name = `${slot} ${key}`;
    const mark = this.#newer.get(name) ?? this.#older.get(name);
    return mark !== undefined && (mark.term === term || this.#succeeds(slot, mark.term, term)) ? mark.text : undefined;
  }

  /** Whether `term` is the first of a tablet, and `earlier` the last of the one that had the slot before it. */
  #succeeds(slot: number, earlier: number, term: number): boolean {
    const origin = this.#tabletOf(slot)?.origin;
    const home = homeSlot(slot);
    const source = origin?.sources.find(({ slotFirst, slotLast }) => slotFirst <= home && home <= slotLast);
    return source?.term === earlier && origin?.term === term - 1;
  }

  created(slot: number, key: string, now_ms: number): void {
    if (this.#newer.size + this.#older.size === 0) return;
    if (now_ms - this.#newerSince_ms >= MARK_MS) this.#forgetOlder(now_ms);
    this.#forget(`${slot} ${key}`);
  }

  /** Any key may have been created. */
  clear(): void {
    this.#newer.clear();
    this.#older.clear();
    this.#newer_bytes = 0;
    this.#account.add(-this.#account.bytes);
  }

  #forget(name: string): void {
    const isNewer = this.#newer.delete(name);
    if (isNewer) this.#newer_bytes -= bytesOf(name);
    if (isNewer || this.#older.delete(name)) this.#account.add(-bytesOf(name));
  }

  #forgetOlder(now_ms: number): void {
    this.#account.add(this.#newer_bytes - this.#account.bytes);
    this.#older = this.#newer;
    this.#newer = new Map();
    this.#newer_bytes = 0;
    this.#newerSince_ms = now_ms;
  }

  #shrinkTo(bytes: number): void {
    for (const marks of [this.#older, this.#newer]) {
      for (const name of marks.keys()) {
        if (this.#account.bytes <= bytes) return;
        this.#forget(name);
      }
    }
  }
}

function bytesOf(name: string): number {
  return ENTRY_BYTES + name.length;
}
