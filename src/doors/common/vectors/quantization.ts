/**
 * Vectors at one byte a dimension, and the least distance from a query that each can have (docs/internals/vectors.md).
 *
 * A vector x is kept as x' = centre + step * code, with its error |x - x'|. Then |q - x| >= |q - x'| - error, and
 * q.x <= q.x' + |q| * error. For the cosine, both are scaled to length 1 first.
 *
 * Invariant: a bound is never above the distance that a door computes, also where the door rounds that to 32 bits. A *likely* bound,
 * which only an approximate search uses, may be.
 */
import { dotProducts, hammingDistances, ROW_STEP } from './kernels.ts';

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
/** A likely bound allows for so many standard deviations. */
const DEVIATIONS = 2.5;
/** In squares, beside the distance of a vector from the mean. */
const CENTRE_SHIFT_MAX = 0.15;

/** What is kept beside a code. `reach` is |step * code|, and `squares` is |x'|². */
const Fact = { step: 0, reach: 1, squares: 2, error: 3 } as const;
const FACTS = 4;

const rowLength = (dimensions: number): number => Math.ceil(dimensions / ROW_STEP) * ROW_STEP;

/** Four at a time, since a turn of the loop costs more than its arithmetic. */
function product(a: Float64Array, b: Float64Array): number {
  const { length } = a;
  let sum = 0;
  let at = 0;
  for (; at + 3 < length; at += 4) {
    const first = (a[at] as number) * (b[at] as number) + (a[at + 1] as number) * (b[at + 1] as number);
    sum += first + (a[at + 2] as number) * (b[at + 2] as number) + (a[at + 3] as number) * (b[at + 3] as number);
  }
  for (; at < length; at += 1) sum += (a[at] as number) * (b[at] as number);
  return sum;
}

const difference = (a: Float64Array, b: Float64Array): Float64Array => a.map((each, at) => each - (b[at] as number));
const squaresOf = (vector: Float64Array): number => product(vector, vector);

/** Scales it in place for the cosine. Undefined for one that cannot be quantized. */
export function normalized(vector: Float64Array, metric: Metric): Float64Array | undefined {
  const squares = product(vector, vector);
  if (!(SQUARES.min < squares && squares < SQUARES.max)) return vector.every((each) => each === 0) ? vector : undefined;
  const scale = 1 / Math.sqrt(squares);
  if (metric === 'COSINE') for (let at = 0; at < vector.length; at += 1) vector[at] = (vector[at] as number) * scale;
  return vector;
}

/** Their mean, or `known` if that is about as good: a query has work to do for each different centre. */
export function centreOf(vectors: readonly Float64Array[], dimensions: number, known?: Float64Array): Float64Array {
  const sums = new Float64Array(dimensions);
  for (const vector of vectors)
    for (let at = 0; at < dimensions; at += 1) sums[at] = (sums[at] as number) + (vector[at] as number);
  const mean = sums.map((sum) => sum / Math.max(1, vectors.length));
  const spread = squaresOf(difference(vectors[0] ?? mean, mean));
  return known !== undefined && squaresOf(difference(known, mean)) <= CENTRE_SHIFT_MAX * spread ? known : mean;
}

/** A query as it is seen from a centre. */
interface Bearing {
  /** At least their product. */
  readonly product: number;
  /** Of their difference, for an approximate search. */
  readonly squares: number;
  readonly signs: Int32Array;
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
  /** For an approximate search: the highest likely cosine of two vectors, by the number of their signs that differ. */
  readonly likelyCosines: Float64Array | undefined;
  readonly #bearings = new WeakMap<Float64Array, Bearing>();

  constructor(elements: Float64Array, metric: Metric, isApproximate = false) {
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
    if (!isApproximate || vector.length === 0) return;
    const margin = (DEVIATIONS * Math.sqrt(vector.length)) / 2;
    this.likelyCosines = new Float64Array(vector.length + 1).map((_, differing) =>
      Math.cos((Math.PI * Math.max(0, differing - margin)) / vector.length),
    );
  }

  from(centre: Float64Array): Bearing {
    const known = this.#bearings.get(centre);
    if (known !== undefined) return known;
    const vector = this.vector as Float64Array;
    const length = this.likelyCosines === undefined ? 0 : vector.length;
    const signs = new Int32Array(rowLength(length) / ROW_STEP);
    let squares = 0;
    for (let at = 0; at < length; at += 1) {
      const offset = (vector[at] as number) - (centre[at] as number);
      signs[at >> 5] = (signs[at >> 5] as number) | (Number(offset < 0) << at);
      squares += offset * offset;
    }
    const doubt = SUM_ERROR * Math.sqrt(this.squares * squaresOf(centre));
    const bearing = { product: product(vector, centre) + doubt, squares, signs };
    this.#bearings.set(centre, bearing);
    return bearing;
  }
}

/** Rows of quantized vectors. Their common centre takes out what all embeddings of a model share, which would waste the byte. */
export class QuantizedVectors {
  readonly centre: Float64Array;
  readonly length: number;
  readonly #rowLength: number;
  readonly #codes: Int8Array;
  /** A bit for each element, set where it is below the centre's. */
  readonly #signs: Int32Array;
  readonly #facts: Float64Array;

  constructor(centre: Float64Array, length: number) {
    this.centre = centre;
    this.length = length;
    this.#rowLength = rowLength(centre.length);
    this.#codes = new Int8Array(length * this.#rowLength);
    this.#signs = new Int32Array((length * this.#rowLength) / ROW_STEP);
    this.#facts = new Float64Array(length * FACTS);
  }

  get bytes(): number {
    return this.centre.byteLength + this.#codes.byteLength + this.#signs.byteLength + this.#facts.byteLength;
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
    let signs = 0;
    for (let at = 0; at < centre.length; at += 1) {
      const steps = ((vector[at] as number) - (centre[at] as number)) * scale;
      // Rounds, at a part of the cost of `Math.round`.
      const code = ((steps + 128.5) | 0) - 128;
      const kept = (centre[at] as number) + code * step;
      const error = (vector[at] as number) - kept;
      codes[start + at] = code;
      // Also that of an element whose code is 0, and without a branch.
      signs |= ((steps * 2 ** 23) >>> 31) << at;
      if ((at & 31) === 31 || at === centre.length - 1) {
        this.#signs[(start + at) >> 5] = signs;
        signs = 0;
      }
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
    const words = length / ROW_STEP;
    this.#signs.set(other.#signs.subarray(from * words, (from + count) * words), row * words);
    this.#facts.set(other.#facts.subarray(from * FACTS, (from + count) * FACTS), row * FACTS);
  }

  /** Writes the least distance of each row. For an approximate search that is a likely one, from the signs alone. */
  bounds(query: QuantizedQuery, into: Float64Array, start: number): void {
    const { vector, likelyCosines } = query;
    if (vector === undefined) into.fill(Number.NEGATIVE_INFINITY, start, start + this.length);
    else if (likelyCosines !== undefined) this.#boundsBySigns(query, likelyCosines, into.subarray(start));
    else this.#boundsByCodes(query, dotProducts(query.code, this.#codes), 0, 1, into.subarray(start));
  }

  /** Writes closer likely bounds of the rows from `row` on. An error points anywhere, so little of it lies towards the query. */
  likelyBounds(query: QuantizedQuery, row: number, into: Float64Array): void {
    const products = dotProducts(
      query.code,
      this.#codes.subarray(row * this.#rowLength, (row + into.length) * this.#rowLength),
    );
    const errorShare = Math.min(1, DEVIATIONS / Math.sqrt(this.centre.length));
    this.#boundsByCodes(query, products, row, errorShare, into);
  }

  #boundsByCodes(
    query: QuantizedQuery,
    products: Int32Array,
    first: number,
    errorShare: number,
    into: Float64Array,
  ): void {
    const facts = this.#facts;
    const { step, squares, metric } = query;
    const length = Math.sqrt(squares);
    const withCentre = query.from(this.centre).product;
    const queryError = query.error + SUM_ERROR * length;
    const isProduct = metric === 'IP';
    const share = metric === 'COSINE' ? 0.5 : 1;
    for (let row = 0, at = first * FACTS; row < products.length; row += 1, at += FACTS) {
      const withCode = step * (facts[at + Fact.step] as number) * (products[row] as number);
      const most = withCentre + withCode + queryError * (facts[at + Fact.reach] as number);
      const error = errorShare * (facts[at + Fact.error] as number);
      let least = 1 - most - length * error;
      if (!isProduct) {
        const apart = (squares + (facts[at + Fact.squares] as number)) * (1 - SUM_ERROR) - 2 * most;
        const distance = (apart > 0 ? Math.sqrt(apart) : 0) - error;
        least = distance < 0 ? 0 : share * distance * distance;
      }
      into[row] = Number.isNaN(least) ? Number.NEGATIVE_INFINITY : least - FLOAT_ERROR * Math.abs(least) - SUM_ERROR;
    }
  }

  /** Seen from the centre, the share of signs in which two vectors differ is about their angle over pi. */
  #boundsBySigns(query: QuantizedQuery, cosines: Float64Array, into: Float64Array): void {
    const { metric, squares } = query;
    const { signs, squares: offsets } = query.from(this.centre);
    const facts = this.#facts;
    const differing = hammingDistances(signs, this.#signs);
    const length = Math.sqrt(offsets);
    const isProduct = metric === 'IP';
    const share = metric === 'L2' ? 1 : 0.5;
    for (let row = 0, at = 0; row < differing.length; row += 1, at += FACTS) {
      const reach = facts[at + Fact.reach] as number;
      const apart = offsets + reach * (reach - 2 * length * (cosines[differing[row] as number] as number));
      const doubt = 2 * (facts[at + Fact.error] as number) * (length + reach);
      const least =
        share * (apart - doubt) + (isProduct ? 1 - (squares + (facts[at + Fact.squares] as number)) / 2 : 0);
      into[row] = Number.isNaN(least) ? Number.NEGATIVE_INFINITY : least;
    }
  }
}
