/** Keeps the best scores of a vector search, to tell which rows can still be among the nearest: in a tablet, and again of all tablets. */
import type { Column } from '../schema/model.ts';
import type { Cell } from '../types/composite.ts';
import { similarityTo } from '../types/similarity.ts';
import type { Nearest } from './commands.ts';

/** Reading and comparing so many bytes of a vector takes about as long as looking at a key. */
const BYTES_PER_KEY = 512;

export class NearestRows {
  readonly column: Column;
  readonly costInKeys: number;
  readonly #count: number;
  readonly #bytes: number;
  readonly #score: (other: Buffer) => number;
  /** The greatest first. */
  readonly #scores: number[] = [];

  constructor({ column, vector, similarity, count }: Nearest) {
    this.column = column;
    this.costInKeys = Math.ceil(vector.length / BYTES_PER_KEY);
    this.#count = count;
    this.#bytes = vector.length;
    this.#score = similarityTo(similarity, vector);
  }

  /** The place of a row with this vector among those admitted so far; undefined when it is not among the nearest. */
  admit(vector: Cell): number | undefined {
    if (vector?.length !== this.#bytes) return undefined;
    const score = this.#score(vector);
    const scores = this.#scores;
    if (Number.isNaN(score) || (scores.length === this.#count && score <= (scores.at(-1) as number))) return undefined;
    const place = scores.findLastIndex((other) => other >= score) + 1;
    scores.splice(place, 0, score);
    if (scores.length > this.#count) scores.pop();
    return place;
  }
}
