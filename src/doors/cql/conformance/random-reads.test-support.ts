/** Partitions of uneven sizes, read in every way and at random page sizes, beside a model of their rows. */
import { expect } from 'vitest';
import { Prng } from '../../../base/prng.ts';
import { pagesOf } from './script.test-support.ts';
import type { WireClient } from './wire-client.test-support.ts';

const PARTITIONS = 10;
const CLUSTERINGS = 16;
const ROUNDS = 3;
const READS_PER_ROUND = 20;
const SIZES_PER_READ = 6;

/** A partition that has only its static value is a row of nulls. */
interface Row {
  readonly p: number;
  readonly c: number | null;
  readonly v: number | null;
  readonly s: readonly number[];
}

type Relation = readonly [text: string, holds: (row: Row) => boolean];

const range = (length: number): number[] => Array.from({ length }, (_, i) => i);
const staticOf = (p: number): number => p % 2;
const setText = (s: readonly number[]): string => (s.length === 0 ? 'null' : `{${s.join(', ')}}`);

export class RandomReads {
  readonly #client: WireClient;
  readonly #prng: Prng;
  readonly #keyspace: string;
  /** By partition key, then by clustering. */
  readonly #rows = range(PARTITIONS).map(() => new Map<number, Row>());
  #tokenOrder: number[] = [];

  constructor(client: WireClient, seed: number) {
    this.#client = client;
    this.#prng = new Prng(seed);
    this.#keyspace = `random_reads_${seed}`;
  }

  async check(): Promise<void> {
    await this.#create();
    for (let round = 0; round < ROUNDS; round += 1) {
      await Promise.all(range(PARTITIONS).map((p) => this.#change(p)));
      if (round === 1) await this.#buildIndexes();
      for (let read = 0; read < READS_PER_ROUND; read += 1) await this.#checkRead();
    }
  }

  async #run(text: string): Promise<readonly string[]> {
    const answer = await this.#client.query(text);
    expect(answer.at(-1), text).not.toMatch(/^error/);
    return answer;
  }

  async #create(): Promise<void> {
    await this.#run(
      `CREATE KEYSPACE ${this.#keyspace} WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}`,
    );
    await this.#run(`USE ${this.#keyspace}`);
    await this.#run('CREATE TABLE t (p int, c int, z int static, v int, s set<int>, PRIMARY KEY (p, c))');
    const tokens: number[] = [];
    for (const p of range(PARTITIONS)) {
      await this.#run(`INSERT INTO t (p, z) VALUES (${p}, ${staticOf(p)})`);
      tokens.push(Number((await this.#run(`SELECT token(p) FROM t WHERE p = ${p}`))[1]?.slice(2)));
    }
    this.#tokenOrder = range(PARTITIONS).sort((a, b) => (tokens[a] as number) - (tokens[b] as number));
  }

  async #buildIndexes(): Promise<void> {
    for (const column of ['v', 's', 'z']) await this.#run(`CREATE INDEX ON t (${column})`);
    const built = `SELECT index_name FROM system."IndexInfo" WHERE table_name = '${this.#keyspace}'`;
    await expect.poll(async () => (await this.#run(built)).slice(1)).toHaveLength(3);
  }

  /** Writes some rows of the partition, and then deletes a range. */
  async #change(p: number): Promise<void> {
    const prng = this.#prng;
    const rows = this.#rows[p] as Map<number, Row>;
    const [share, elements] = [prng.pick([0, 0.2, 0.9]), prng.pick([2, 8])];
    const inserts: string[] = [];
    for (const c of range(CLUSTERINGS).filter(() => prng.chance(share))) {
      const row = { p, c, v: prng.below(3), s: range(elements).filter(() => prng.chance(0.6)) };
      rows.set(c, row);
      inserts.push(`INSERT INTO t (p, c, v, s) VALUES (${p}, ${c}, ${row.v}, ${setText(row.s)});`);
    }
    const [from, to] = [prng.below(CLUSTERINGS), prng.below(CLUSTERINGS + 1)];
    for (let c = from; c < to; c += 1) rows.delete(c);
    await this.#run(`BEGIN BATCH ${inserts.join(' ')} APPLY BATCH`);
    await this.#run(`DELETE FROM t WHERE p = ${p} AND c >= ${from} AND c < ${to}`);
  }

  #relations(): Relation[] {
    const prng = this.#prng;
    const [n, bound] = [prng.below(2), prng.below(CLUSTERINGS)];
    const listed = range(CLUSTERINGS).filter((c) => c === bound || prng.chance(0.5));
    const all: Relation[] = [
      prng.pick<Relation>([
        [`c >= ${bound}`, ({ c }) => c !== null && c >= bound],
        [`c < ${bound}`, ({ c }) => c !== null && c < bound],
        [`c IN (${listed})`, ({ c }) => c !== null && listed.includes(c)],
      ]),
      [`v = ${n}`, ({ v }) => v === n],
      [`s CONTAINS ${n}`, ({ s }) => s.includes(n)],
      [`z = ${n}`, ({ p }) => staticOf(p) === n],
    ];
    return all.filter(() => prng.chance(0.25));
  }

  #rowsOf(p: number): Row[] {
    const rows = range(CLUSTERINGS).flatMap((c) => this.#rows[p]?.get(c) ?? []);
    return rows.length > 0 ? rows : [{ p, c: null, v: null, s: [] }];
  }

  async #checkRead(): Promise<void> {
    const prng = this.#prng;
    const one = prng.below(PARTITIONS);
    const several = range(PARTITIONS).filter((p) => p === one || prng.chance(0.5));
    const named = prng.pick([null, null, several, several, [one]]);
    const relations = this.#relations();
    const texts = [...(named === null ? [] : [`p IN (${named})`]), ...relations.map(([text]) => text)];
    const partitions = (named ?? this.#tokenOrder)
      .map((p) => this.#rowsOf(p).filter((row) => relations.every(([, holds]) => holds(row))))
      .filter((rows) => rows.length > 0);
    const from = `FROM t ${texts.length === 0 ? '' : 'WHERE'} ${texts.join(' AND ')}`;
    const mayReverse = named?.length === 1 && relations.every(([text]) => text.startsWith('c'));
    const [select, lines] = prng.pick(this.#selections(from, partitions, relations.length === 0, mayReverse));
    const limit = prng.pick([1_000, 1_000, 1 + prng.below(30)]);
    const text = `${select} LIMIT ${limit} ALLOW FILTERING`;
    const checkInPagesOf = async (size: number): Promise<void> => {
      const answer = (await pagesOf(this.#client, text, size)).filter((line) => /^(=|error)/.test(line));
      expect(answer, `${text}, in pages of ${size}`).toEqual(lines.slice(0, limit));
    };
    const sizes = range(SIZES_PER_READ).map(() => prng.below(Math.min(lines.length + 2, 2 * CLUSTERINGS)));
    await Promise.all([...new Set(sizes)].map(checkInPagesOf));
  }

  /** Statements about these rows, each with its answer. */
  #selections(from: string, partitions: Row[][], isUnfiltered: boolean, mayReverse: boolean): [string, string[]][] {
    const all = `SELECT p, c, z, v, s ${from}`;
    const shown = ({ p, c, v, s }: Row): string => `= ${p} | ${c} | ${staticOf(p)} | ${v} | ${setText(s)}`;
    const rows = partitions.flat();
    const most = 1 + this.#prng.below(6);
    const selections: [string, string[]][] = [
      [all, rows.map(shown)],
      [`SELECT p, c ${from}`, rows.map(({ p, c }) => `= ${p} | ${c}`)],
      [`${all} PER PARTITION LIMIT ${most}`, partitions.flatMap((each) => each.slice(0, most)).map(shown)],
      [`SELECT count(*) ${from}`, [`= ${rows.length}`]],
      [`SELECT p, count(*) ${from} GROUP BY p`, partitions.map((each) => `= ${each[0]?.p} | ${each.length}`)],
    ];
    if (isUnfiltered) selections.push([`SELECT DISTINCT p ${from}`, partitions.map(([row]) => `= ${row?.p}`)]);
    if (mayReverse) selections.push([`${all} ORDER BY c DESC`, rows.toReversed().map(shown)]);
    return selections;
  }
}
