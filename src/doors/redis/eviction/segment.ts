/**
 * The size of one database's keys on one tablet. The leader follows every change; other nodes hold its last report.
 *
 * Nothing of this is stored. A new leader starts from the last report and recounts in the background, and so does one
 * whose writes may not have been committed. A recount is exact, since it also follows the changes behind its cursor.
 */

import { threshold } from '../../../base/thresholds.ts';
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { SlotRange } from '../keys/databases.ts';
import { metaKey } from '../keys/key-layout.ts';
import { WALK_START, walkKeys } from '../keys/key-walk.ts';
import type { Keyspace } from '../keys/keyspace.ts';
import { expireOf } from '../keys/value.ts';
import { sizeOfKey } from './policy.ts';

const RECOUNT_KEYS = threshold('redis.recountKeys', 250, 4);
/** A restore writes past the door, so recounts are repeated: after a minute, and 10 ms more for each key. */
const PAUSE_MS = 60_000;
const PAUSE_KEY_MS = 10;

export class Usage {
  bytes = 0;
  /** The part that keys with a time to live have in `bytes`. */
  volatileBytes = 0;
  /** The sum that this is a part of. */
  #total: Usage | undefined;

  add(bytes: number, volatileBytes: number): void {
    this.bytes += bytes;
    this.volatileBytes += volatileBytes;
    this.#total?.add(bytes, volatileBytes);
  }

  countIn(total: Usage): void {
    this.#total?.add(-this.bytes, -this.volatileBytes);
    this.#total = total;
    total.add(this.bytes, this.volatileBytes);
  }

  /** Counts a change of a key's metadata value. */
  change(key: string, before: Buffer | undefined, after: Buffer | undefined): void {
    if (before !== undefined) this.#count(-sizeOfKey(key, before), before);
    if (after !== undefined) this.#count(sizeOfKey(key, after), after);
  }

  set(bytes: number, volatileBytes: number): void {
    this.add(bytes - this.bytes, volatileBytes - this.volatileBytes);
  }

  #count(bytes: number, value: Buffer): void {
    this.add(bytes, expireOf(value) === 0 ? 0 : bytes);
  }
}

export class Segment extends Usage implements SlotRange {
  readonly first: number;
  readonly last: number;
  /** Since when this node has seen all uses of its keys. */
  ledSince_ms = 0;
  /** The size that it may not outgrow while the keys are far over their limit; 0 at other times. */
  bytes_max = 0;
  #term = 0;
  #needsRecount = true;
  #recountAt_ms = 0;
  #recounted: Usage | undefined;
  #cursor: ByteKey = WALK_START;

  constructor({ first, last }: SlotRange, total: Usage) {
    super();
    this.first = first;
    this.last = last;
    this.countIn(total);
  }

  /** Notices a new leadership. Reads on a replica have the term 0. */
  enter({ term, now_ms }: Transaction): void {
    if (this.ledSince_ms > 0 && (term === this.#term || term === 0)) return;
    this.#term = term;
    this.ledSince_ms = now_ms;
    this.#needsRecount = true;
    this.#recounted = undefined;
  }

  keyChanged(slot: number, key: string, before: Buffer | undefined, after: Buffer | undefined): void {
    this.change(key, before, after);
    if (this.#recounted !== undefined && metaKey(slot, key) < this.#cursor) this.#recounted.change(key, before, after);
  }

  /** Changes that were counted may not have happened. A recount under way is finished first, or none might ever be. */
  doubt(): void {
    this.#needsRecount = true;
  }

  /** Sets the size, and counts again from the start. */
  reset(bytes: number, volatileBytes: number): void {
    this.set(bytes, volatileBytes);
    this.#recounted = undefined;
    this.#needsRecount = true;
  }

  /** Does a piece of a recount, if one is due. True when more is left. */
  recount(keyspace: Keyspace): boolean {
    this.enter(keyspace.transaction);
    if (this.#recounted === undefined) {
      if (!this.#needsRecount && keyspace.now_ms < this.#recountAt_ms) return false;
      this.#recountAt_ms = keyspace.now_ms + PAUSE_MS;
      this.#needsRecount = false;
      this.#recounted = new Usage();
      this.#cursor = WALK_START;
    }
    const counted = this.#recounted;
    const { keys, next } = walkKeys(keyspace, this, this.#cursor, RECOUNT_KEYS.value);
    for (const { key, value } of keys) counted.change(key, undefined, value);
    this.#cursor = next;
    this.#recountAt_ms += keys.length * PAUSE_KEY_MS;
    const isDone = next === WALK_START;
    if (isDone || counted.bytes > this.bytes) this.set(counted.bytes, counted.volatileBytes);
    if (isDone) this.#recounted = undefined;
    return !isDone;
  }
}
