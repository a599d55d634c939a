/** The rows of the comparison, and how each is measured: closed-loop clients on two connections to each node. */
import type { Endpoint } from '../load/client.ts';
import { Histogram } from '../load/histogram.ts';
import { type LoadTimes, pause } from '../load/run.ts';
import { cpuOf_ms } from '../measure/processes.ts';
import { waitUntil } from '../servers/deployment.ts';
import { sum } from '../statistics.ts';
import { type Answered, BenchClient, intValue, textValue } from './client.ts';
import { Ring } from './ring.ts';

export const CQL_POINTS = ['insert', 'select', 'batch', 'lwt', 'view', 'indexed', 'lookup', 'scan'] as const;
export type CqlPoint = (typeof CQL_POINTS)[number];

export const READS: readonly CqlPoint[] = ['select', 'lookup', 'scan'];

export const WHAT: Readonly<Record<CqlPoint, string>> = {
  insert: 'INSERT of one row',
  select: 'SELECT of one row',
  batch: 'batch of 10 INSERTs into one partition',
  lwt: 'INSERT ... IF NOT EXISTS of a new row',
  view: 'INSERT that moves a row of a materialized view',
  indexed: 'INSERT that changes an indexed column',
  lookup: 'SELECT of one row by an index',
  scan: 'SELECT of 100 rows from a token on',
};

export interface CqlResult {
  readonly opsPerSecond: number;
  readonly p50_us: number;
  readonly p99_us: number;
  /** CPU time of all servers, and of this program, for each operation. */
  readonly serverCpu_us: number;
  readonly clientCpu_us: number;
  readonly errors: number;
  readonly errorSample: string | undefined;
}

const KEYS = 10_000;
const FILL_ROWS = 500;
const BATCH_ROWS = 10;
const SCHEMA_TIMEOUT_MS = 30_000;
const CONNECTIONS_PER_NODE = 2;
const TEXT = textValue('x'.repeat(100));
const KEYSPACE = 'bench';

export interface LoadSettings extends LoadTimes {
  readonly clients: number;
}

/** The connections to each node. */
type Connections = readonly (readonly BenchClient[])[];
type Ids = Readonly<Record<CqlPoint, Buffer>>;

interface Key {
  readonly value: Buffer;
  readonly node: number;
}

function connectAll(nodes: readonly Endpoint[]): Promise<Connections> {
  return Promise.all(
    nodes.map((node) => Promise.all(Array.from({ length: CONNECTIONS_PER_NODE }, () => BenchClient.connect(node)))),
  );
}

export class CqlLoad {
  readonly #connections: Connections;
  readonly #ids: Ids;
  readonly #ring: Ring;
  /** Keys that exist, with the node of each. */
  readonly #keys: readonly Key[];
  #fresh = { count: 0 };

  private constructor(connections: Connections, ids: Ids, ring: Ring, keyCount: number) {
    this.#connections = connections;
    this.#ids = ids;
    this.#ring = ring;
    this.#keys = Array.from({ length: keyCount }, (_, index) => {
      const key = `user${index}`;
      return { value: textValue(key), node: ring.nodeOf(key) };
    });
  }

  /** Makes the tables and fills those that `points` read. */
  static async open(
    nodes: readonly Endpoint[],
    root: string,
    keyCount = KEYS,
    points: readonly CqlPoint[] = CQL_POINTS,
  ): Promise<CqlLoad> {
    const connections = await connectAll(nodes);
    const firsts = connections.map(([first]) => first as BenchClient);
    const [one] = firsts;
    if (one === undefined) throw new Error('there is no node');
    const replication = `{'class': 'SimpleStrategy', 'replication_factor': ${nodes.length}}`;
    await one.query(`CREATE KEYSPACE ${KEYSPACE} WITH replication = ${replication}`);
    for (const table of ['rows (k text, c int, v text, PRIMARY KEY (k, c))', 'cas (k text PRIMARY KEY, v text)']) {
      await one.query(`CREATE TABLE ${KEYSPACE}.${table}`);
    }
    for (const table of ['viewed', 'indexed', 'found'])
      await one.query(`CREATE TABLE ${KEYSPACE}.${table} (k text PRIMARY KEY, other text, v text)`);
    for (const table of ['indexed', 'found']) await one.query(`CREATE INDEX ON ${KEYSPACE}.${table} (other)`);
    await one.query(
      `CREATE MATERIALIZED VIEW ${KEYSPACE}.by_other AS SELECT * FROM ${KEYSPACE}.viewed WHERE other IS NOT NULL AND k IS NOT NULL PRIMARY KEY (other, k)`,
    );
    const texts: Record<CqlPoint, string> = {
      insert: `INSERT INTO ${KEYSPACE}.rows (k, c, v) VALUES (?, ?, ?)`,
      select: `SELECT k, c, v FROM ${KEYSPACE}.rows WHERE k = ? AND c = ?`,
      batch: `INSERT INTO ${KEYSPACE}.rows (k, c, v) VALUES (?, ?, ?)`,
      lwt: `INSERT INTO ${KEYSPACE}.cas (k, v) VALUES (?, ?) IF NOT EXISTS`,
      view: `INSERT INTO ${KEYSPACE}.viewed (k, other, v) VALUES (?, ?, ?)`,
      indexed: `INSERT INTO ${KEYSPACE}.indexed (k, other, v) VALUES (?, ?, ?)`,
      lookup: `SELECT k, v FROM ${KEYSPACE}.found WHERE other = ?`,
      scan: `SELECT k, v FROM ${KEYSPACE}.found WHERE token(k) >= token(?) LIMIT 100`,
    };
    const ids: Partial<Record<CqlPoint, Buffer | undefined>> = {};
    for (const point of CQL_POINTS) {
      // On every node; the id is the same everywhere. Cassandra's other nodes hear of new tables after the statement was answered.
      for (const client of firsts) {
        await waitUntil(`a node knows the table of ${point}`, SCHEMA_TIMEOUT_MS, async () => {
          ids[point] = await client.prepare(texts[point]).catch(() => undefined);
          return ids[point] !== undefined;
        });
      }
    }
    const load = new CqlLoad(connections, ids as Ids, await Ring.of(firsts, root), keyCount);
    await load.#fill(texts.insert, (key) => [key, FIRST_ROW, TEXT]);
    if (points.includes('lookup') || points.includes('scan'))
      await load.#fill(`INSERT INTO ${KEYSPACE}.found (k, other, v) VALUES (?, ?, ?)`, (key) => [key, key, TEXT]);
    // Again: a Cassandra node forgets the statements of a table when it hears of its index.
    for (const client of firsts) for (const text of Object.values(texts)) await client.prepare(text);
    return load;
  }

  /** The same tables and statements, by further connections to the same nodes. */
  async by(nodes: readonly Endpoint[]): Promise<CqlLoad> {
    const load = new CqlLoad(await connectAll(nodes), this.#ids, this.#ring, this.#keys.length);
    load.#fresh = this.#fresh;
    return load;
  }

  async measure(
    point: CqlPoint,
    pids: readonly number[],
    { clients, warmup_ms, window_ms, onWindow }: LoadSettings,
  ): Promise<CqlResult> {
    const latencies = new Histogram();
    const state = { recording: false, running: true, errors: 0, errorSample: undefined as string | undefined };
    const lanes = Array.from({ length: clients }, () => this.#lane(point, state, latencies));
    await pause(warmup_ms);
    onWindow?.('begin');
    const cpuBefore = sum(pids.map(cpuOf_ms));
    const ownBefore = process.cpuUsage();
    const begin_ms = performance.now();
    state.recording = true;
    await pause(window_ms);
    state.recording = false;
    const seconds = (performance.now() - begin_ms) / 1_000;
    onWindow?.('end');
    const own = process.cpuUsage(ownBefore);
    const cpu_ms = sum(pids.map(cpuOf_ms)) - cpuBefore;
    state.running = false;
    await Promise.all(lanes);
    const operations = latencies.total;
    return {
      opsPerSecond: operations / seconds,
      p50_us: latencies.percentile_us(0.5),
      p99_us: latencies.percentile_us(0.99),
      serverCpu_us: (cpu_ms * 1_000) / operations,
      clientCpu_us: (own.user + own.system) / operations,
      errors: state.errors,
      errorSample: state.errorSample,
    };
  }

  close(): void {
    for (const client of this.#connections.flat()) client.close();
  }

  async #fill(text: string, valuesOf: (key: Buffer) => Buffer[]): Promise<void> {
    const ids = await Promise.all(this.#connections.map((_, node) => this.#connection(node).prepare(text)));
    for (let at = 0; at < this.#keys.length; at += FILL_ROWS) {
      await Promise.all(
        this.#keys.slice(at, at + FILL_ROWS).map(
          ({ value, node }) =>
            new Promise<void>((resolve, reject) => {
              this.#connection(node).execute(ids[node] as Buffer, valuesOf(value), (error) =>
                error === undefined ? resolve() : reject(new Error(error)),
              );
            }),
        ),
      );
    }
  }

  /** One operation after the other. */
  #lane(
    point: CqlPoint,
    state: { readonly recording: boolean; readonly running: boolean; errors: number; errorSample: string | undefined },
    latencies: Histogram,
  ): Promise<void> {
    return new Promise((resolve) => {
      let sent_ms = 0;
      const answered: Answered = (refusal, body) => {
        const error = refusal ?? (point === 'select' && body.length < TEXT.length ? 'no row was found' : undefined);
        if (error !== undefined) {
          state.errors += 1;
          state.errorSample ??= error;
        } else if (state.recording) latencies.record((performance.now() - sent_ms) * 1_000, 1);
        if (state.running) next();
        else resolve();
      };
      const next = (): void => {
        sent_ms = performance.now();
        this.#send(point, answered);
      };
      next();
    });
  }

  #send(point: CqlPoint, answered: Answered): void {
    const id = this.#ids[point];
    if (point === 'lwt') {
      this.#fresh.count += 1;
      const key = `fresh${this.#fresh.count}`;
      this.#connection(this.#ring.nodeOf(key)).execute(id, [textValue(key), TEXT], answered);
      return;
    }
    const { value, node } = this.#anyKey();
    const connection = this.#connection(node);
    if (point === 'batch')
      connection.batch(
        id,
        BATCH_ROW_NUMBERS.map((row) => [value, row, TEXT]),
        answered,
      );
    else if (point === 'select') connection.execute(id, [value, FIRST_ROW], answered);
    else if (point === 'lookup' || point === 'scan') connection.execute(id, [value], answered);
    else if (point === 'view' || point === 'indexed')
      connection.execute(id, [value, this.#anyKey().value, TEXT], answered);
    else connection.execute(id, [value, FIRST_ROW, TEXT], answered);
  }

  #anyKey(): Key {
    return this.#keys[Math.floor(Math.random() * this.#keys.length)] as Key;
  }

  #connection(node: number): BenchClient {
    const connections = this.#connections[node] ?? [];
    return connections[Math.random() < 0.5 ? 0 : connections.length - 1] as BenchClient;
  }
}

const FIRST_ROW = intValue(0);
const BATCH_ROW_NUMBERS = Array.from({ length: BATCH_ROWS }, (_, row) => intValue(row));
