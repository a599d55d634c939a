/**
 * Values that could mean something else, in a column whose other values may tell. Any long column of milliseconds has a few that
 * also read like 202603041430, but in a column of such dates all do.
 */

/** What a doubtful value is taken for: milliseconds since 1970, or those that an export writes for a year beyond 9999. */
export type Reading = 'milliseconds' | 'export';

export interface Doubt {
  readonly line: number;
  readonly problem: string;
}

export class Doubts {
  /** Of the value that is being read. */
  line = 0;
  /** Witnesses less doubts. */
  readonly #balance = { milliseconds: 0, export: 0 };
  readonly #first = new Map<Reading, Doubt>();

  /** A value that can only be read in this way. It vouches for `weight` doubtful ones. */
  witness(reading: Reading, weight = 1): void {
    this.#balance[reading] += weight;
  }

  doubt(reading: Reading, problem: string): void {
    this.#balance[reading] -= 1;
    if (!this.#first.has(reading)) this.#first.set(reading, { line: this.line, problem });
  }

  /** After the last value. */
  unsettled(): Doubt | undefined {
    return [...this.#first].find(([reading]) => this.#balance[reading] < 0)?.[1];
  }
}
