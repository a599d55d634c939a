/** An ordered map in a temporary file, for what an import has to remember and may not fit into memory. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { open, type RootDatabase } from 'lmdb';
import type { OrderedMap } from '../../doors/redis/offline-executor.ts';
import type { ByteKey } from '../../storage/ordered-store.ts';
import { explainTemporary } from '../input-file.ts';

/** Raises LMDB's limit for keys above the store's, which leaves room for a prefix. */
const PAGE_BYTES = 8_192;

export class ScratchMap {
  readonly #database: RootDatabase<Buffer, Buffer>;

  constructor() {
    this.#database = explainingFailure(() => {
      const folder = mkdtempSync(join(tmpdir(), 'folkmoot-import-'));
      try {
        const path = join(folder, 'scratch.mdb');
        return open({ path, encoding: 'binary', keyEncoding: 'binary', pageSize: PAGE_BYTES, noSync: true });
      } finally {
        // The file stays open, and nothing is left behind however the process ends.
        rmSync(folder, { recursive: true });
      }
    });
  }

  /** Writes belong inside `work`. */
  transact<T>(work: () => T): T {
    return explainingFailure(() => this.#database.transactionSync(work));
  }

  /** A map of its own for each number. */
  part(number: number): OrderedMap {
    const database = this.#database;
    const prefix = `${number}:`;
    const stored = (key: ByteKey) => Buffer.from(prefix + key, 'latin1');
    const range = (lo: ByteKey, hi: ByteKey) => ({ start: stored(lo), end: stored(hi) });
    return {
      get: (key) => database.get(stored(key)),
      put: (key, value) => void database.putSync(stored(key), value),
      delete: (key) => void database.removeSync(stored(key)),
      deleteRange(lo, hi) {
        for (const key of [...database.getKeys(range(lo, hi))]) database.removeSync(key);
      },
      scan(lo, hi, reverse, visit) {
        const bounds = reverse
          ? { ...range(hi, lo), reverse, exclusiveStart: true, inclusiveEnd: true }
          : range(lo, hi);
        for (const { key, value } of database.getRange(bounds)) {
          if (!visit(key.latin1Slice(prefix.length), value)) return;
        }
      },
      count: (lo, hi) => database.getCount(range(lo, hi)),
      keyAt: (lo, hi, offset) =>
        [...database.getKeys({ ...range(lo, hi), offset, limit: 1 })][0]?.latin1Slice(prefix.length),
    };
  }

  close(): Promise<void> {
    return this.#database.close();
  }
}

function explainingFailure<T>(work: () => T): T {
  try {
    return work();
  } catch (error) {
    const { code, syscall } = error as NodeJS.ErrnoException;
    // LMDB's errors have numbers as codes.
    if (typeof code !== 'number' && syscall === undefined) throw error;
    return explainTemporary(error);
  }
}
