/** A row of `npm run bench -- latency`. */
export interface Setup {
  /** The built package that is measured. */
  readonly root: string;
  /** For the servers' data; removed after each round. */
  readonly folder: string;
  /** Sizes and durations are multiplied by this. Only results at 1 are saved. */
  readonly scale: number;
  /** From 0. */
  readonly round: number;
}

/** By what was measured, with its unit. */
export type Figures = Readonly<Record<string, number>>;

export interface LatencyRow {
  readonly name: string;
  /** What is done, in whole sentences. */
  readonly method: string;
  /** One round, or several without a pause, on servers that it starts and ends. */
  measure(setup: Setup): Promise<Figures | Figures[]>;
}
