/** One execution of a SELECT of plain columns of one row. It has no pages to make, and the row is sent as it was read. */
import { RowOperation, type RowOwner } from '../routing/row-operation.ts';
import type { RowServices } from '../routing/row-services.ts';
import type { RowPage } from '../rows/commands.ts';
import type { ResultSink } from '../session/engine.ts';
import type { Evaluation } from '../types/value.ts';
import type { SelectPlan } from './select-plan.ts';

export class RowSelect implements RowOwner {
  readonly #plan: SelectPlan;
  readonly #sink: ResultSink;

  constructor(plan: SelectPlan, sink: ResultSink) {
    this.#plan = plan;
    this.#sink = sink;
  }

  get isAbandoned(): boolean {
    return this.#sink.isAbandoned === true;
  }

  /** Throws what is wrong with the values. */
  start(services: RowServices, at: Evaluation): void {
    const { read, slot } = this.#plan.rowRead(at);
    new RowOperation(services, read, slot, this).submit();
  }

  rowsDone({ error, page }: RowOperation): void {
    if (error !== null) {
      this.#sink.error(error);
      return;
    }
    const { rowCount, bytes } = page as RowPage;
    this.#sink.rows(this.#plan.selection.columns, rowCount, bytes, null);
  }
}
