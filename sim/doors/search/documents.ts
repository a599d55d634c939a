/**
 * The documents of the search load, and its conditions. A condition asks for a group of neighbouring values, and most changes stay within
 * their group: the document goes on matching while its entry moves, perhaps across the position of a search.
 */
import type { Prng } from '../../../src/base/prng.ts';
import type { Found, Search } from '../../oracles/search-history.ts';

export const KEYS = 64;
const GROUPS = 3;
const GROUP_VALUES = 4;
/** Squared distances are whole numbers that a float holds exactly. */
const COORDINATES = 100;

type Vector = readonly [number, number];

export interface Document {
  readonly tag: number;
  readonly number: number;
  readonly word: number;
  readonly vector: Vector;
}

/** A client of one door. Its methods reject as a session does. */
export interface SearchClient {
  /** It may be repeated. */
  createIndex(): Promise<void>;
  write(key: number, version: number, document: Document | undefined): Promise<unknown>;
  /** One of each kind. */
  drawSearches(): DoorSearch[];
}

export interface DoorSearch extends Search<Document> {
  run(): Promise<Found>;
}

const drawVector = (prng: Prng): Vector => [prng.below(COORDINATES), prng.below(COORDINATES)];

export function drawDocument(prng: Prng): Document {
  const value = (): number => prng.below(GROUPS * GROUP_VALUES);
  return { tag: value(), number: value(), word: value(), vector: drawVector(prng) };
}

/** Some changes leave the terms alone, and some the vector, since an index stores them apart. */
export function drawChange(prng: Prng, old: Document): Document {
  if (prng.chance(0.2)) return { ...old, vector: drawVector(prng) };
  const near = (value: number): number => value - (value % GROUP_VALUES) + prng.below(GROUP_VALUES);
  const vector = prng.chance(0.5) ? old.vector : drawVector(prng);
  return { tag: near(old.tag), number: near(old.number), word: near(old.word), vector };
}

/** In ascending order. */
export function drawGroup(prng: Prng): number[] {
  const first = GROUP_VALUES * prng.below(GROUPS);
  return Array.from({ length: GROUP_VALUES }, (_, at) => first + at);
}

export function drawNeighbours(prng: Prng): { target: Vector; limit: number; rank(document: Document): number } {
  const [x, y] = drawVector(prng);
  return {
    target: [x, y],
    limit: prng.pick([1, 3, 8]),
    rank: ({ vector }) => (vector[0] - x) ** 2 + (vector[1] - y) ** 2,
  };
}
