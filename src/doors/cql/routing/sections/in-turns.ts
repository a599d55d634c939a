/** One kind of work on the sections of a tablet, a few in each piece: a merged tablet may have hundreds. */
import { threshold } from '../../../../base/thresholds.ts';
import type { Transaction } from '../../../../tablet/operation.ts';
import type { Sweep } from '../../../common/background.ts';

const SECTIONS_A_PIECE = threshold('cql.background.sections', 4, 2);

export class InTurns implements Sweep {
  readonly freesSpace: boolean | undefined;
  /** Those that had more to do, and the others. In both, those whose turn it is come first. */
  readonly #busy: Sweep[] = [];
  readonly #idle: Sweep[];
  #piece: readonly Sweep[];

  constructor(sweeps: readonly Sweep[]) {
    this.#idle = [...sweeps];
    this.#piece = this.#takePiece();
    this.freesSpace = sweeps[0]?.freesSpace;
  }

  run(transaction: Transaction): void {
    for (const sweep of this.#piece) sweep.run(transaction);
  }

  settle(done: boolean): boolean {
    for (const sweep of this.#piece) (sweep.settle(done) ? this.#busy : this.#idle).push(sweep);
    const hasMore = this.#busy.length > 0;
    this.#piece = this.#takePiece();
    return hasMore;
  }

  #takePiece(): Sweep[] {
    const busy = this.#busy.splice(0, SECTIONS_A_PIECE.value - 1);
    return [...busy, ...this.#idle.splice(0, SECTIONS_A_PIECE.value - busy.length)];
  }
}
