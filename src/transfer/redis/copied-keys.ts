/**
 * The keys that this import has copied, or found equal: the only ones that it may delete in the target. That a key is
 * reported as changed and is absent proves nothing, because Redis does not say in which database it changed.
 *
 * They are kept in the order of a digest, so any page of them is a random sample.
 */
import { createHash } from 'node:crypto';
import { BATCH_KEYS, TTL_TOLERANCE_MS } from './key-copier.ts';
import { KEY_HEAD, type ScratchMap } from './scratch-map.ts';

const MOMENT_BYTES = 8;
const PERIOD_MS = 10_000;
/** One whole space of the store. */
const SPACE = `${KEY_HEAD}\0`;
const AFTER_ALL = `${KEY_HEAD}\x01`;

export interface CopiedKey {
  readonly key: string;
  /** By `performance.now`; infinite for never. */
  readonly expire_ms: number;
}

const nameOf = (key: string): string => SPACE + createHash('sha256').update(key, 'latin1').digest().latin1Slice(0, 16);

export class CopiedKeys {
  readonly #scratch: ScratchMap;
  /** By database: how many keys expire in each period, by its beginning. */
  readonly #counts = new Map<number, Map<number, number>>();

  constructor(scratch: ScratchMap) {
    this.#scratch = scratch;
  }

  get databases(): number[] {
    return [...this.#counts.keys()];
  }

  has(database: number, key: string): boolean {
    return this.#scratch.part(database).get(nameOf(key)) !== undefined;
  }

  /** How many have not expired, without those that are about to. */
  livingIn(database: number): number {
    const soon_ms = performance.now() + TTL_TOLERANCE_MS;
    let sum = 0;
    for (const [from_ms, count] of this.#counts.get(database) ?? []) if (from_ms > soon_ms) sum += count;
    return sum;
  }

  /** Returns those that are new. */
  async add(database: number, keys: readonly CopiedKey[]): Promise<Set<string>> {
    const added = new Set<string>();
    const known = this.#scratch.part(database);
    for (const { key, expire_ms } of keys) {
      const name = nameOf(key);
      const before = known.get(name);
      if (before === undefined) added.add(key);
      else if (before.readDoubleLE() === expire_ms) continue;
      const value = Buffer.allocUnsafe(MOMENT_BYTES + key.length);
      value.write(key, value.writeDoubleLE(expire_ms), 'latin1');
      this.#count(database, before, -1);
      this.#count(database, value, 1);
      known.put(name, value);
    }
    await this.#scratch.spill();
    return added;
  }

  async forget(database: number, keys: readonly string[]): Promise<void> {
    const known = this.#scratch.part(database);
    for (const name of keys.map(nameOf)) {
      this.#count(database, known.get(name), -1);
      known.delete(name);
    }
    await this.#scratch.spill();
  }

  /** Keys may come and go between the pages. */
  *pages(database: number): Generator<CopiedKey[]> {
    for (let from = SPACE; ;) {
      const page: CopiedKey[] = [];
      this.#scratch.part(database).scan(from, AFTER_ALL, false, (name, value) => {
        from = `${name}\0`;
        return page.push({ key: value.latin1Slice(MOMENT_BYTES), expire_ms: value.readDoubleLE() }) < BATCH_KEYS;
      });
      if (page.length === 0) return;
      yield page;
    }
  }

  close(): Promise<void> {
    return this.#scratch.close();
  }

  #count(database: number, value: Buffer | undefined, by: number): void {
    if (value === undefined) return;
    const counts = this.#counts.get(database) ?? new Map<number, number>();
    this.#counts.set(database, counts);
    const from_ms = Math.floor(value.readDoubleLE() / PERIOD_MS) * PERIOD_MS;
    const count = (counts.get(from_ms) ?? 0) + by;
    if (count === 0) counts.delete(from_ms);
    else counts.set(from_ms, count);
  }
}
