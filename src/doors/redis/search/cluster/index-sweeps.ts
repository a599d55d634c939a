/**
 * Builds and removes the parts of search indexes in the background. Before a section is divided, both halves get parts of their own,
 * so searches are as fast after the split as before it.
 */
import type { Division, TabletId, TabletView } from '../../../../cluster/view.ts';
import type { Transaction } from '../../../../tablet/operation.ts';
import type { NamedSweep, Sweep } from '../../../common/background.ts';
import type { Budget } from '../../../common/budget.ts';
import { Keyspace } from '../../keys/keyspace.ts';
import { buildParts, dropParts, unwantedParts } from '../building.ts';
import type { IndexPart, PartHead } from '../index-part.ts';
import { removeRetiredParts } from '../tablet-parts.ts';
import type { SearchIndexes } from './search-indexes.ts';

export const INDEX_JOB = 'redis_indexes';

interface Cut {
  readonly at: number;
  isBuilt: boolean;
}

const keyspace = new Keyspace();

/** What a sweep has left to do. A tablet may have very many parts, so the list lasts from one piece to the next. */
class Agenda<Item> {
  #items: Item[] = [];
  #basis: readonly unknown[] = [];

  /** `basis`: what the list follows from. */
  items(basis: readonly unknown[], make: () => Item[]): Item[] {
    if (this.#items.length === 0 || basis.some((each, at) => each !== this.#basis[at])) this.#items = make();
    this.#basis = basis;
    return this.#items;
  }

  /** As `Sweep.settle`. */
  settle(done: boolean): boolean {
    if (!done) this.#items = [];
    return this.#items.length > 0;
  }
}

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
    const agenda = new Agenda<IndexPart>();
    const run = (transaction: Transaction, budget: Budget): void => {
      removeRetiredParts(transaction);
      const [cut, { version }] = [this.#cuts.get(tablet.id), this.#indexes];
      const unwanted = agenda.items([transaction.term, cut, version], () =>
        unwantedParts(transaction, this.#indexes.partsFor(tablet, cut?.at), version),
      );
      dropParts(transaction, unwanted, budget);
    };
    return { freesSpace: true, run, settle: (done) => agenda.settle(done) };
  }

  #build(tablet: TabletView): Sweep {
    const agenda = new Agenda<PartHead>();
    let cut: Cut | undefined;
    return {
      run: (transaction: Transaction, budget: Budget) => {
        cut = this.#cuts.get(tablet.id);
        keyspace.bind(transaction);
        const wanted = agenda.items([transaction.term, cut, this.#indexes.version], () =>
          this.#indexes.partsFor(tablet, cut?.at),
        );
        buildParts(keyspace, wanted, budget);
      },
      settle: (done) => {
        const hasMore = agenda.settle(done);
        if (done && !hasMore && cut !== undefined) cut.isBuilt = true;
        return hasMore;
      },
    };
  }
}
