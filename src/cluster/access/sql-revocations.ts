/**
 * Privileges in SQL are PostgreSQL's own, so the catalog only counts that some were revoked. The change is fenced: when it
 * is answered, each node has seen it or has no lease.
 */
import type { Catalog } from '../catalog/catalog.ts';

const SECTION = 'revocations';
const KEY = 'count';

export class SqlRevocations {
  readonly #catalog: Catalog;

  constructor(catalog: Catalog) {
    this.#catalog = catalog;
    catalog.serve(SECTION, (_request, records) => records.put(KEY, Number(records.get(KEY) ?? 0) + 1));
  }

  /** Rejects as `Catalog.change` does. */
  async announce(): Promise<void> {
    await this.#catalog.change(SECTION, null);
  }

  /** Returns what ends that. */
  watch(listener: () => void): () => void {
    return this.#catalog.watch(SECTION, listener);
  }
}
