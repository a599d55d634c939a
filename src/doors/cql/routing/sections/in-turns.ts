/** One kind of work on the sections of a tablet, a few in each piece: a merged tablet may have hundreds. */
import type { Transaction } from '../../../../tablet/operation.ts';
import type { Sweep } from '../../../common/background.ts';

const SECTIONS_A_PIECE = 4;

export class InTurns implements Sweep {
  readonly freesSpace: boolean | undefined;
  /** Those whose turn it is come first. */
  #sweeps: readonly Sweep[];

  constructor(sweeps: readonly Sweep[]) {
    this.#sweeps = sweeps;
    this.freesSpace = sweeps[0]?.freesSpace;
  }

  run(transaction: Transaction): void {
    for (const sweep of this.#sweeps.slice(0, SECTIONS_A_PIECE)) sweep.run(transaction);
  }

  settle(done: boolean): boolean {
    const ran = this.#sweeps.slice(0, SECTIONS_A_PIECE);
    this.#sweeps = [...this.#sweeps.slice(SECTIONS_A_PIECE), ...ran];
    return ran.filter((sweep) => sweep.settle(done)).length > 0;
  }
}
