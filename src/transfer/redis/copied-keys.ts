/**
 * The keys that this import has copied, or found equal: the only ones that it may delete in the target. That a key is
 * reported as changed and is absent proves nothing, because Redis does not say in which database it changed.
 *
 * They are kept in the order of a digest, so any page of them is a random sample.
 */
import { createHash } from 'node:crypto';
import { BATCH_KEYS } from './key-copier.ts';
import { ScratchMap } from './scratch-map.ts';

const MOMENT_BYTES = 8;
const AFTER_ALL = '\xff'.repeat(17);

export interface CopiedKey {
  readonly key: string;
  /** By `performance.now`; infinite for never. */
  readonly expire_ms: number;
}

const nameOf = (key: string): string => createHash('sha256').update(key, 'latin1').digest().latin1Slice(0, 16);
const isLasting = (value: Buffer | undefined): boolean => value?.readDoubleLE() === Number.POSITIVE_INFINITY;

export class CopiedKeys {
  readonly #scratch = new ScratchMap();
  readonly #lasting = new Map<number, number>();

  get databases(): number[] {
    return [...this.#lasting.keys()];
  }

  has(database: number, key: string): boolean {
    return this.#scratch.part(database).get(nameOf(key)) !== undefined;
  }

  /** How many never expire. */
  lastingIn(database: number): number {
    return this.#lasting.get(database) ?? 0;
  }

  /** Returns those that are new. */
  add(database: number, keys: readonly CopiedKey[]): Set<string> {
    const added = new Set<string>();
    if (keys.length === 0) return added;
    const known = this.#scratch.part(database);
    this.#scratch.transact(() => {
      for (const { key, expire_ms } of keys) {
        const name = nameOf(key);
        const before = known.get(name);
        if (before === undefined) added.add(key);
        else if (before.readDoubleLE() === expire_ms) continue;
        const value = Buffer.allocUnsafe(MOMENT_BYTES + key.length);
        value.write(key, value.writeDoubleLE(expire_ms), 'latin1');
        this.#count(database, Number(isLasting(value)) - Number(isLasting(before)));
        known.put(name, value);
      }
    });
    return added;
  }

  forget(database: number, keys: readonly string[]): void {
    if (keys.length === 0) return;
    const known = this.#scratch.part(database);
    this.#scratch.transact(() => {
      for (const name of keys.map(nameOf)) {
        this.#count(database, -Number(isLasting(known.get(name))));
        known.delete(name);
      }
    });
  }

  /** Keys may come and go between the pages. */
  *pages(database: number): Generator<CopiedKey[]> {
    for (let from = ''; ; ) {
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

  #count(database: number, by: number): void {
    this.#lasting.set(database, this.lastingIn(database) + by);
  }
}
