/**
 * Vectors at one byte a dimension, and the least distance from a query that each can have (docs/internals/vectors.md).
 *
 * A vector x is kept as x' = centre + step * code, with its error |x - x'|. Then |q - x| >= |q - x'| - error, and
 * q.x <= q.x' + |q| * error. For the cosine, both are scaled to length 1 first.
 *
 * Invariant: a bound is never above the distance that a door computes, also where the door rounds that to 32 bits.
 */
import { dotProducts, ROW_STEP } from './dot-products.ts';

/** The distances are the squared Euclidean one, one minus the inner product, and one minus the cosine. */
export type Metric = 'L2' | 'IP' | 'COSINE';

const CODE_MAX = 127;
const QUERY_CODE_MAX = 32_767;
/** Half of what 32 bits hold, which leaves room for the rounding of the query. */
const PRODUCT_MAX = 2 ** 30;
/** Beyond these, distances may overflow or vanish, and nothing is promised. */
const SQUARES = { min: 1e-30, max: 1e30 };
/** Relative errors: of long sums of doubles, and of a float. */
const SUM_ERROR = 1e-10;
const FLOAT_ERROR = 2e-7;

/** What is kept beside a code. `reach` is |step * code|, and `squares` is |x'|². */
const Fact = { step: 0, reach: 1, squares: 2, error: 3 } as const;
const FACTS = 4;

const rowLength = (dimensions: number): number => Math.ceil(dimensions / ROW_STEP) * ROW_STEP;

function product(a: Float64Array, b: Float64Array): number {
  let sum = 0;
  for (let at = 0; at < a.length; at += 1) sum += (a[at] as number) * (b[at] as number);
  return sum;
}

/** Scales it in place for the cosine. Undefined for one that cannot be quantized. */
export function normalized(vector: Float64Array, metric: Metric): Float64Array | undefined {
  const squares = product(vector, vector);
  if (!(SQUARES.min < squares && squares < SQUARES.max)) return vector.every((each) => each === 0) ? vector : undefined;
  const scale = 1 / Math.sqrt(squares);
  if (metric === 'COSINE') for (let at = 0; at < vector.length; at += 1) vector[at] = (vector[at] as number) * scale;
  return vector;
}

export function centreOf(vectors: readonly Float64Array[], dimensions: number): Float64Array {
  const sums = new Float64Array(dimensions);
  for (const vector of vectors)
    for (let at = 0; at < dimensions; at += 1) sums[at] = (sums[at] as number) + (vector[at] as number);
  return sums.map((sum) => sum / Math.max(1, vectors.length));
}

/** The vector of a query, at two bytes a dimension. */
export class QuantizedQuery {
  readonly metric: Metric;
  /** Undefined: it gives no bounds. */
  readonly vector: Float64Array | undefined;
  readonly code: Int16Array;
  readonly step: number;
  readonly squares: number;
  readonly error: number;

  constructor(elements: Float64Array, metric: Metric) {
    this.metric = metric;
    this.vector = normalized(elements.slice(), metric);
    const vector = this.vector ?? new Float64Array(0);
    let [largest, sum, errors] = [0, 0, 0];
    for (const element of vector) {
      largest = Math.max(largest, Math.abs(element));
      sum += Math.abs(element);
    }
    this.step = Math.max(largest / QUERY_CODE_MAX, (sum * CODE_MAX) / PRODUCT_MAX) || 1;
    this.code = new Int16Array(rowLength(elements.length));
    for (let at = 0; at < vector.length; at += 1) {
      this.code[at] = Math.round((vector[at] as number) / this.step);
      errors += ((vector[at] as number) - (this.code[at] as number) * this.step) ** 2;
    }
    this.squares = product(vector, vector);
    this.error = Math.sqrt(errors);
  }
}

/** Rows of quantized vectors. Their common centre takes out what all embeddings of a model share, which would waste the byte. */
export class QuantizedVectors {
  readonly centre: Float64Array;
  readonly length: number;
  readonly #centreLength: number;
  readonly #rowLength: number;
  readonly #codes: Int8Array;
  readonly #facts: Float64Array;

  constructor(centre: Float64Array, length: number) {
    this.centre = centre;
    this.length = length;
    this.#centreLength = Math.sqrt(product(centre, centre));
    this.#rowLength = rowLength(centre.length);
    this.#codes = new Int8Array(length * this.#rowLength);
    this.#facts = new Float64Array(length * FACTS);
  }

  get bytes(): number {
    return this.centre.byteLength + this.#codes.byteLength + this.#facts.byteLength;
  }

  /** Once for a row. `vector` is `normalized`; an undefined one may have any distance. */
  set(row: number, vector: Float64Array | undefined): void {
    const { centre } = this;
    const codes = this.#codes;
    const facts = this.#facts;
    if (vector === undefined) {
      facts[row * FACTS + Fact.error] = Number.NaN;
      return;
    }
    let largest = 0;
    for (let at = 0; at < centre.length; at += 1) {
      const offset = Math.abs((vector[at] as number) - (centre[at] as number));
      if (offset > largest) largest = offset;
    }
    const step = Math.max(largest / CODE_MAX, SQUARES.min);
    const scale = 1 / step;
    const start = row * this.#rowLength;
    let reach = 0;
    let squares = 0;
    let errors = 0;
    for (let at = 0; at < centre.length; at += 1) {
      // Rounds, at a part of the cost of `Math.round`.
      const code = ((((vector[at] as number) - (centre[at] as number)) * scale + 128.5) | 0) - 128;
      const kept = (centre[at] as number) + code * step;
      const error = (vector[at] as number) - kept;
      codes[start + at] = code;
      reach += code * code;
      squares += kept * kept;
      errors += error * error;
    }
    facts.set([step, step * Math.sqrt(reach), squares, Math.sqrt(errors)], row * FACTS);
  }

  /** Takes `count` rows of another one with the same centre. */
  copy(row: number, other: QuantizedVectors, from: number, count: number): void {
    const length = this.#rowLength;
    this.#codes.set(other.#codes.subarray(from * length, (from + count) * length), row * length);
    this.#facts.set(other.#facts.subarray(from * FACTS, (from + count) * FACTS), row * FACTS);
  }

  /** Writes the least distance of each row. */
  bounds(query: QuantizedQuery, into: Float64Array, start: number): void {
    if (query.vector === undefined) {
      into.fill(Number.NEGATIVE_INFINITY, start, start + this.length);
      return;
    }
    const facts = this.#facts;
    const products = dotProducts(query.code, this.#codes);
    const { step, squares, metric } = query;
    const length = Math.sqrt(squares);
    const withCentre = product(query.vector, this.centre) + SUM_ERROR * length * this.#centreLength;
    const queryError = query.error + SUM_ERROR * length;
    const isProduct = metric === 'IP';
    const share = metric === 'COSINE' ? 0.5 : 1;
    for (let row = 0, at = 0; row < products.length; row += 1, at += FACTS) {
      const withCode = step * (facts[at + Fact.step] as number) * (products[row] as number);
      const most = withCentre + withCode + queryError * (facts[at + Fact.reach] as number);
      const error = facts[at + Fact.error] as number;
      let least = 1 - most - length * error;
      if (!isProduct) {
        const apart = (squares + (facts[at + Fact.squares] as number)) * (1 - SUM_ERROR) - 2 * most;
        const distance = (apart > 0 ? Math.sqrt(apart) : 0) - error;
        least = distance < 0 ? 0 : share * distance * distance;
      }
      into[start + row] = Number.isNaN(least)
        ? Number.NEGATIVE_INFINITY
        : least - FLOAT_ERROR * Math.abs(least) - SUM_ERROR;
    }
  }
}
