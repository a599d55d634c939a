/** An index with words and vectors, as release 0.4 can make it, and what its searches have to answer. */
import type { Redis } from 'ioredis';
import { expect, vi } from 'vitest';

/** In each of three tablets, a search of all notes takes more than one piece. */
const NOTES = 3_300;
const PAGE = 3;

const keyOf = (note: number): string => `note:${String(note).padStart(4, '0')}`;
const vectorAt = (x: number): Buffer => Buffer.from(Float32Array.of(x, 1).buffer);
const fieldOf = (map: unknown, name: string): unknown => (map as unknown[])[(map as unknown[]).indexOf(name) + 1];

async function search(redis: Redis, ...args: (string | number | Buffer)[]) {
  const reply = await redis.call('FT.SEARCH', 'notes', ...args, 'NOCONTENT', 'LIMIT', 0, PAGE, 'DIALECT', 2);
  const results = fieldOf(reply, 'results') as unknown[];
  return { total: fieldOf(reply, 'total_results'), keys: results.map((result) => fieldOf(result, 'id')), results };
}

export class SearchedNotes {
  /** A later one has the word "edited" more often, and lies farther to the left. */
  readonly #edited: string[] = [];

  async create(redis: Redis): Promise<void> {
    const schema = 'text TEXT place VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2';
    await redis.call('FT.CREATE', 'notes', 'PREFIX', 1, 'note:', 'SCHEMA', ...schema.split(' '));
    await Promise.all(
      Array.from({ length: NOTES }, (_, note) => redis.hset(keyOf(note), 'text', 'plain', 'place', vectorAt(note))),
    );
    const isIndexing = async () => Number(fieldOf(await redis.call('FT.INFO', 'notes'), 'indexing'));
    await vi.waitFor(async () => expect(await isIndexing()).toBe(0), { timeout: 120_000 });
    while (this.#edited.length < PAGE) await this.edit(redis);
  }

  async edit(redis: Redis): Promise<void> {
    const key = keyOf(this.#edited.length);
    const count = this.#edited.push(key);
    await redis.hset(key, 'text', 'edited '.repeat(count), 'place', vectorAt(-count));
  }

  async check(redis: Redis): Promise<void> {
    const { length } = this.#edited;
    const pageFrom = (first: number) => Array.from({ length: PAGE }, (_, at) => keyOf(first + at));
    const nearest = (filter: string) =>
      search(redis, `${filter}=>[KNN ${PAGE} @place $left]`, 'PARAMS', 2, 'left', vectorAt(-100));
    expect(await search(redis, '*')).toMatchObject({ total: NOTES, keys: pageFrom(0) });
    expect(await search(redis, 'plain')).toMatchObject({ total: NOTES - length, keys: pageFrom(length) });
    expect(await search(redis, 'edited')).toMatchObject({ total: length });
    expect(await nearest('*')).toMatchObject({ keys: this.#latest });
    expect(await nearest('(plain)')).toMatchObject({ keys: pageFrom(length) });
  }

  /** Rejects below cluster version 5. */
  async checkScores(redis: Redis): Promise<void> {
    const { keys, results } = await search(redis, 'edited', 'WITHSCORES');
    expect(keys).toEqual(this.#latest);
    for (const result of results) expect(Number(fieldOf(result, 'score'))).toBeGreaterThan(0);
  }

  get #latest(): string[] {
    return this.#edited.slice(-PAGE).reverse();
  }
}
