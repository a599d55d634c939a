/** Says now and then how far a long step is, and how long the rest should take. */

/** One line for the operator. `routine`: it comes every few seconds for good. `progress`: a long step has advanced. */
export type Report = (line: string, kind?: 'routine' | 'progress' | 'warning') => void;

const REPORT_MS = 2_000;

export function megabytes(bytes: number): string {
  return `${(bytes / 1e6).toFixed(1)} MB`;
}

export class Progress {
  readonly #tell: (done: number, left_s: number) => void;
  readonly #total: number;
  readonly #began_ms = performance.now();
  #told_ms = this.#began_ms;
  #done = 0;
  #skipped = 0;

  constructor(report: Report, step: string, total: number, show: (amount: number) => string = megabytes) {
    this.#total = total;
    this.#tell = (done, left_s) =>
      report(`${step}: ${show(done)} of ${show(Math.max(done, total))}${estimate(left_s)}`, 'progress');
  }

  get done(): number {
    return this.#done;
  }

  /** An earlier run has done this much, so it says nothing about the speed. */
  skip(amount: number): void {
    this.#skipped += amount;
    this.add(amount);
  }

  add(amount: number): void {
    this.reach(this.#done + amount);
  }

  reach(done: number): void {
    this.#done = done;
    const now_ms = performance.now();
    if (now_ms - this.#told_ms < REPORT_MS) return;
    this.#told_ms = now_ms;
    this.#tell(done, (((now_ms - this.#began_ms) / 1_000) * (this.#total - done)) / (done - this.#skipped));
  }
}

function estimate(left_s: number): string {
  // A total that is an estimate may be passed.
  if (!Number.isFinite(left_s) || left_s < 0) return '';
  return `, about ${left_s < 120 ? `${Math.ceil(left_s)} s` : `${Math.round(left_s / 60)} min`} left`;
}
