/** The search load at the Redis door: hashes, and FT.SEARCH. */
import type { Prng } from '../../../src/base/prng.ts';
import type { RespValue } from '../../../src/clients/redis/resp-connection.ts';
import { WrongReply } from '../../../src/testing/torture/outcome.ts';
import type { Session } from '../../../src/testing/torture/session.ts';
import type { Found, Search } from '../../oracles/search-history.ts';
import { Violation } from '../../oracles/violation.ts';
import type { ClientMachine } from '../client-machine.ts';
import { DOOR_PORTS } from '../make-door.ts';
import { type Document, type DoorSearch, drawGroup, drawNeighbours, KEYS, type SearchClient } from './documents.ts';

const SCHEMA = 'tag TAG number NUMERIC words TEXT vector VECTOR FLAT 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2';

/** Names sort as their numbers do. */
const nameOf = (key: number): string => String(key).padStart(3, '0');

export class RedisSearchClient implements SearchClient {
  readonly #prng: Prng;
  readonly #session: Session;
  #commands = 0;

  constructor(machine: ClientMachine) {
    this.#prng = machine.prng;
    this.#session = machine.redisSession(DOOR_PORTS.redisSingle);
  }

  async createIndex(): Promise<void> {
    await this.#send('FT.CREATE', 'documents', 'SCHEMA', ...SCHEMA.split(' ')).catch((error: unknown) => {
      if (!(error instanceof WrongReply && error.message.includes('Index already exists'))) throw error;
    });
  }

  write(key: number, version: number, document: Document | undefined): Promise<unknown> {
    if (document === undefined) return this.#send('DEL', nameOf(key));
    const { tag, number, word, vector } = document;
    const words = `w${word} `.repeat(1 + number);
    const fields = { version, tag, number, words, vector: String.fromCharCode(...vector) };
    return this.#send('HSET', nameOf(key), ...Object.entries(fields).flat());
  }

  drawSearches(): DoorSearch[] {
    const group = drawGroup(this.#prng);
    const { target, ...nearest } = drawNeighbours(this.#prng);
    const { limit } = nearest;
    const within = (field: 'tag' | 'number' | 'word', text: string): Search<Document> => ({
      text,
      limit: KEYS,
      matches: (document) => group.includes(document[field]),
    });
    const all = { text: '*', limit, matches: () => true, rank: (_: Document, key: number) => key };
    const tags = within('tag', `(@tag:{${group.join('|')}})`);
    const range = within('number', `@number:[${group[0]} ${group.at(-1)}]`);
    const words = within('word', group.map((word) => `w${word}`).join('|'));
    const neighbours = [all, tags].map(({ text, matches }): DoorSearch => {
      const search = { ...nearest, matches, text: `${text}=>[KNN ${limit} @vector $target]` };
      const { run } = this.#search(search, 'PARAMS', '2', 'target', String.fromCharCode(...target));
      // KNN counts only its hits.
      return { ...search, text: `${search.text} of ${target}`, run: async () => ({ hits: (await run()).hits }) };
    });
    return [
      ...[all, tags, range].map((search) => this.#search(search)),
      this.#search({ ...range, limit, rank: ({ number }) => number }, 'SORTBY', 'number'),
      this.#search(words, 'WITHSCORES'),
      ...neighbours,
    ];
  }

  #search(search: Search<Document>, ...options: string[]): DoorSearch {
    const args = [search.text, ...options, 'RETURN', 1, 'version', 'LIMIT', 0, search.limit, 'DIALECT', 2];
    const run = async (): Promise<Found> =>
      foundIn((await this.#send('FT.SEARCH', 'documents', ...args)) as RespValue[], options.includes('WITHSCORES'));
    return { ...search, run };
  }

  /** To any node: a session stays with one only for the same key. */
  #send(...args: (string | number)[]): Promise<RespValue> {
    return this.#session.command(String(this.#commands++), ...args.map(String));
  }
}

function foundIn([count, ...rest]: readonly RespValue[], hasScores: boolean): Found {
  const width = hasScores ? 3 : 2;
  const rows = Array.from({ length: rest.length / width }, (_, at) => rest.slice(at * width, (at + 1) * width));
  const scores = hasScores ? rows.map(([, score]) => Number(score)) : [];
  if (!scores.every((score, at) => score > 0 && score <= (scores[at - 1] ?? score)))
    throw new Violation('search-scores', `scores are not positive and descending: ${scores}`);
  const hits = rows.map((row) => ({ key: Number(row[0]), version: Number((row.at(-1) as RespValue[])[1]) }));
  return { count: Number(count), hits };
}
