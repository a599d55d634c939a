/**
 * Builds and removes the parts of search indexes in the background. Before a section is divided, both halves get parts of their own,
 * so searches are as fast after the split as before it.
 */
import type { Division, TabletId, TabletView } from '../../../cluster/view.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { NamedSweep, Sweep } from '../../common/background.ts';
import type { Budget } from '../../common/budget.ts';
import { Keyspace } from '../keys/keyspace.ts';
import { buildParts, dropParts } from '../search/building.ts';
import type { SearchIndexes } from '../server/search-indexes.ts';

export const INDEX_JOB = 'redis_indexes';

interface Cut {
  readonly at: number;
  isBuilt: boolean;
}

const keyspace = new Keyspace();

export class IndexSweeps {
  readonly #indexes: SearchIndexes;
  readonly #wake: (tablet: TabletId) => void;
  readonly #cuts = new Map<TabletId, Cut>();

  constructor(indexes: SearchIndexes, wake: (tablet: TabletId) => void) {
    this.#indexes = indexes;
    this.#wake = wake;
  }

  of(tablet: TabletView): NamedSweep[] {
    return [
      [INDEX_JOB, this.#removal(tablet)],
      [INDEX_JOB, this.#build(tablet)],
    ];
  }

  divide(tablet: TabletId, at: number): Division {
    const cut = { at, isBuilt: this.#indexes.definitions(0).length === 0 };
    this.#cuts.set(tablet, cut);
    this.#wake(tablet);
    return {
      get isCopied() {
        return cut.isBuilt;
      },
      finish: () => true,
      end: () => {
        if (this.#cuts.get(tablet) === cut) this.#cuts.delete(tablet);
        this.#wake(tablet);
      },
    };
  }

  #removal(tablet: TabletView): Sweep {
    const run = (transaction: Transaction): void =>
      dropParts(transaction, this.#indexes.partsFor(tablet, this.#cuts.get(tablet.id)?.at), this.#indexes.version);
    return { freesSpace: true, run, settle: () => false };
  }

  #build(tablet: TabletView): Sweep {
    let cut: Cut | undefined;
    let hasMore = false;
    return {
      run: (transaction: Transaction, budget: Budget) => {
        cut = this.#cuts.get(tablet.id);
        keyspace.bind(transaction);
        hasMore = buildParts(keyspace, this.#indexes.partsFor(tablet, cut?.at), budget);
      },
      settle: (done) => {
        if (done && !hasMore && cut !== undefined) cut.isBuilt = true;
        return done && hasMore;
      },
    };
  }
}
