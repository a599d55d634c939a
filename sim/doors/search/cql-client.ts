/** The search load at the Cassandra door: conditions on indexed columns, read in small pages, and ANN OF. */
import type { Prng } from '../../../src/base/prng.ts';
import type { CqlSession } from '../../../src/testing/torture/cql-session.ts';
import type { Found, Search } from '../../oracles/search-history.ts';
import type { ClientMachine } from '../client-machine.ts';
import { type Document, type DoorSearch, drawGroup, drawNeighbours, KEYS, type SearchClient } from './documents.ts';

const TABLE = 'search.documents';
const PARTITIONS = 24;
const SCHEMA = [
  "CREATE KEYSPACE IF NOT EXISTS search WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
  `CREATE TABLE IF NOT EXISTS ${TABLE} (p int, k int, version int, tag int, number int, v vector<float, 2>, PRIMARY KEY (p, k))`,
  `CREATE INDEX IF NOT EXISTS ON ${TABLE} (v) USING 'sai' WITH OPTIONS = {'similarity_function': 'euclidean'}`,
  `CREATE INDEX IF NOT EXISTS ON ${TABLE} (tag) USING 'sai'`,
  `CREATE INDEX IF NOT EXISTS ON ${TABLE} (number) USING 'sai'`,
];

export class CqlSearchClient implements SearchClient {
  readonly #prng: Prng;
  readonly #session: CqlSession;

  constructor(machine: ClientMachine) {
    this.#prng = machine.prng;
    this.#session = machine.cqlSession(machine.prng.pick([8, KEYS]));
  }

  async createIndex(): Promise<void> {
    for (const statement of SCHEMA) await this.#session.execute(statement);
  }

  write(key: number, version: number, document: Document | undefined): Promise<unknown> {
    const row = `p = ${key % PARTITIONS} AND k = ${key}`;
    if (document === undefined) return this.#session.execute(`DELETE FROM ${TABLE} WHERE ${row}`);
    const { tag, number, vector } = document;
    const cells = `version = ${version}, tag = ${tag}, number = ${number}, v = [${vector}]`;
    return this.#session.execute(`UPDATE ${TABLE} SET ${cells} WHERE ${row}`);
  }

  drawSearches(): DoorSearch[] {
    const group = drawGroup(this.#prng);
    const tag = this.#prng.pick(drawGroup(this.#prng));
    const { target, ...nearest } = drawNeighbours(this.#prng);
    const within = (values: readonly number[]): Search<Document> => ({
      text: `WHERE number >= ${values[0]} AND number <= ${values.at(-1)}`,
      limit: KEYS,
      matches: ({ number }) => values.includes(number),
    });
    const range = within(group);
    const order = `ORDER BY v ANN OF [${target}]`;
    const searches: Search<Document>[] = [
      range,
      within(group.slice(2)),
      { ...range, text: `${range.text} AND tag = ${tag}`, matches: (row) => range.matches(row) && row.tag === tag },
      { ...nearest, text: order, matches: () => true },
      { ...range, ...nearest, text: `${range.text} ${order}` },
    ];
    return searches.map((search) => ({ ...search, run: () => this.#select(search) }));
  }

  async #select({ text, limit }: Search<Document>): Promise<Found> {
    const rows = await this.#session.execute(`SELECT k, version FROM ${TABLE} ${text} LIMIT ${limit}`);
    return { hits: rows.map(({ k, version }) => ({ key: Number(k), version: Number(version) })) };
  }
}
