/** A catalog of one node, in memory: the same records and rules as the cluster's, without the cluster. */

import { MemoryStore } from '../../storage/memory-store.test-support.ts';
import type { Transaction } from '../../tablet/operation.ts';
import { type Catalog, type CatalogHandler, CatalogRefusal, type CatalogSection } from './catalog.ts';
import type { Lease } from './catalog-lease.ts';
import { TransactionRecords } from './catalog-store.ts';
import { type HeldSection, loadSection } from './held-section.ts';
import { isFollowedSection, isReadOnly, READ_ONLY_TEXT } from './standby-record.ts';

export class MemoryCatalog implements Catalog {
  readonly lease: Lease = { state: 'held', watch: () => () => undefined };
  now_ms = 1_700_000_000_000;
  readonly #store = new MemoryStore();
  readonly #handlers = new Map<string, CatalogHandler>();
  readonly #sections = new Map<string, HeldSection>();
  readonly #listeners = new Map<string, Set<() => void>>();

  section(name: string): CatalogSection {
    const section = loadSection(this.#transaction(), name, this.#sections.get(name));
    this.#sections.set(name, section);
    return section;
  }

  watch(name: string, listener: () => void): () => void {
    const listeners = this.#listeners.get(name) ?? new Set();
    this.#listeners.set(name, listeners);
    listeners.add(listener);
    return () => listeners.delete(listener);
  }

  serve(name: string, handler: CatalogHandler): void {
    this.#handlers.set(name, handler);
  }

  async change(name: string, request: unknown): Promise<unknown> {
    const handler = this.#handlers.get(name);
    if (handler === undefined) throw new CatalogRefusal(`nobody serves ${name}`);
    const records = new TransactionRecords(this.#transaction(), name);
    // As over the network: what arrives is a copy.
    const reply = handler(JSON.parse(JSON.stringify(request)), records);
    if (records.isChanged && isFollowedSection(name) && isReadOnly(this)) throw new CatalogRefusal(READ_ONLY_TEXT);
    this.#commit(name, records);
    return reply ?? null;
  }

  /** Past the handler, as a standby's follower does. */
  replace(name: string, entries: ReadonlyMap<string, unknown>): void {
    const records = new TransactionRecords(this.#transaction(), name);
    for (const [key] of records.entries()) records.delete(key);
    for (const [key, record] of entries) records.put(key, record);
    this.#commit(name, records);
  }

  #commit(name: string, records: TransactionRecords): void {
    const before = this.section(name).version;
    records.noteChangedKeys();
    if (records.commit() !== before) for (const listener of this.#listeners.get(name) ?? []) listener();
  }

  async catchUp(): Promise<boolean> {
    return true;
  }

  #transaction(): Transaction {
    const store = this.#store;
    return {
      now_ms: this.now_ms,
      term: 1,
      sequence: 1,
      get: (key) => store.get(key),
      put: (key, value) => store.apply([], [[key, value]]),
      delete: (key) => store.apply([], [[key, null]]),
      deleteRange: (lo, hi) => store.apply([{ lo, hi }], []),
      scan: (lo, hi, reverse, visit) => store.scan(lo, hi, reverse, visit),
      count: (lo, hi) => store.count(lo, hi),
      keyAt: (lo, hi, index) => store.keyAt(lo, hi, index),
    };
  }
}
