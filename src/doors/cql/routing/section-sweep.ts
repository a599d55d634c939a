/** A sweep on the keys of one section, which may be long, and are mirrored while the section is divided. */
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Sweep } from '../../common/background.ts';
import type { Budget } from '../../common/budget.ts';
import { LongKeys } from '../rows/long-keys.ts';
import type { RowContext } from './row-context.ts';

const longKeys = new LongKeys();

export class SectionSweep implements Sweep {
  readonly freesSpace: boolean | undefined;
  readonly #context: RowContext;
  readonly #slotFirst: number;
  readonly #sweep: Sweep;
  #hasRun = false;

  constructor(context: RowContext, slotFirst: number, sweep: Sweep) {
    this.freesSpace = sweep.freesSpace;
    this.#context = context;
    this.#slotFirst = slotFirst;
    this.#sweep = sweep;
  }

  /** A cluster that nobody uses through this door pays nothing for it. */
  get afterWrite_ms(): number | undefined {
    return this.#context.tables.hasRows ? this.#sweep.afterWrite_ms : undefined;
  }

  get due_ms(): number | undefined {
    return this.#hasRun ? this.#sweep.due_ms : undefined;
  }

  get isHeldUp(): boolean {
    return this.#hasRun && this.#sweep.isHeldUp === true;
  }

  nextKeys(transaction: Transaction, budgetKeys: number): ByteKey[] {
    if (!this.#context.tables.hasRows) return [];
    return this.#sweep.nextKeys?.(longKeys.over(transaction, this.#slotFirst), budgetKeys) ?? [];
  }

  /** It waits for the schema that the rows are kept by, and for the end of a division that holds changes of views. Both wake it. */
  run(transaction: Transaction, budget: Budget): void {
    const { divisions, tables } = this.#context;
    const division = divisions.get(this.#slotFirst);
    this.#hasRun =
      tables.hasRows && division?.isHolding !== true && this.#context.isSchemaCurrent(transaction, this.#slotFirst);
    if (!this.#hasRun) return;
    const own = longKeys.over(transaction, this.#slotFirst);
    this.#sweep.run(division?.mirrored(own, transaction) ?? own, budget);
  }

  settle(done: boolean): boolean {
    return this.#sweep.settle(done && this.#hasRun);
  }
}
