/** One node with default options beside one node of Cassandra that syncs every write. */
import { bytesValue, intValue, textValue } from '../cql/client.ts';
import { CqlSession } from '../cql/session.ts';
import type { Endpoint } from '../load/client.ts';
import { settle } from '../measure/processes.ts';
import { CassandraCluster } from '../servers/cassandra.ts';
import { ONE_NODE, startTree } from '../speed/subjects.ts';
import { type Case, type Door, type Side, turnOfSteps } from './door.ts';
import { counted, drawn, listOf, nameOf, sized, textOf } from './values.ts';

const CASSANDRA_HEAP_MIB = 2_048;
const QUIET_TIMEOUT_MS = 120_000;
const DEPTH = 32;
const USERS = 10_000;
const [SERIES, POINTS] = [10, 2_000];

interface CqlSide extends Side {
  readonly nodes: readonly Endpoint[];
}

type CqlCase = Case<CqlSide>;
type Need = CqlCase['needs'][number];
type Values = (n: number) => readonly (number | string | Buffer)[];

const encoded = (values: ReturnType<Values>): Buffer[] =>
  values.map((value) => {
    if (typeof value === 'number') return intValue(value);
    return typeof value === 'string' ? textValue(value) : bytesValue(value);
  });

function table(definitions: readonly string[], insert: string, rows: number, values: Values): Need {
  return async ({ nodes }) => {
    const session = await CqlSession.open(nodes, 1);
    for (const definition of definitions) await session.query(definition);
    const id = await session.prepare(insert);
    for (let first = 0; first < rows; first += DEPTH)
      await Promise.all(
        listOf(Math.min(DEPTH, rows - first), (at) => session.execute(id, ...encoded(values(first + at)))),
      );
    session.close();
  };
}

type Operation = (session: CqlSession) => Promise<(n: number) => Promise<unknown>>;

function operating(name: string, isWrite: boolean, need: Need, depth: number, operation: Operation): CqlCase {
  return {
    name,
    isWrite,
    needs: [need],
    async open(side) {
      const session = await CqlSession.open(side.nodes, 1);
      const send = await operation(session);
      let n = 0;
      const step = async (): Promise<number> => (await Promise.all(listOf(depth, () => send(n++)))).length;
      return { turn: (length_ms) => turnOfSteps(side, step, length_ms), close: () => session.close() };
    },
  };
}

function prepared(name: string, need: Need, text: string, values: Values, depth = DEPTH): CqlCase {
  return operating(name, !text.startsWith('SELECT'), need, depth, async (session) => {
    const id = await session.prepare(text);
    return (n) => session.execute(id, ...encoded(values(n)));
  });
}

/** Prepared statements name their keyspace, or Cassandra would put a warning before the id. */
const ADD_USER = 'INSERT INTO bench.users (id, name, town, note) VALUES (?, ?, ?, ?)';
const userOf: Values = (n) => [n % USERS, nameOf(n), `town${n % 1_000}`, textOf(n, 100)];
const users = table(
  ['CREATE TABLE users (id int PRIMARY KEY, name text, town text, note text)', 'CREATE INDEX ON users (town)'],
  ADD_USER,
  USERS,
  userOf,
);

const ADD_POINT = 'INSERT INTO bench.points (series, at, value, note) VALUES (?, ?, ?, ?)';
const pointOf: Values = (n) => [Math.floor(n / POINTS), n % POINTS, drawn(n, 1_000), textOf(n, 40)];
const points = table(
  ['CREATE TABLE points (series int, at int, value int, note text, PRIMARY KEY (series, at))'],
  ADD_POINT,
  SERIES * POINTS,
  pointOf,
);

const ADD_HIT = 'UPDATE bench.hits SET total = total + 1 WHERE id = ?';
const hits = table(['CREATE TABLE hits (id int PRIMARY KEY, total counter)'], ADD_HIT, 1_000, (n) => [n]);

function mapCases(size: number): CqlCase[] {
  const put = `UPDATE bench.map${size} SET items[?] = ? WHERE id = ?`;
  const itemOf: Values = (n) => [nameOf(n % size), textOf(n, 20), Math.floor(n / size) % 10];
  const maps = table([`CREATE TABLE map${size} (id int PRIMARY KEY, items map<text, text>)`], put, 10 * size, itemOf);
  const among = `among ${counted(size)}`;
  return [
    prepared(`SELECT of a map's element ${among}`, maps, `SELECT items[?] FROM bench.map${size} WHERE id = ?`, (n) => [
      nameOf(drawn(n, size)),
      n % 10,
    ]),
    prepared(`SELECT of a map with ${counted(size)}`, maps, `SELECT items FROM bench.map${size} WHERE id = ?`, (n) => [
      n % 10,
    ]),
    prepared(`UPDATE of a map's element ${among}`, maps, put, (n) => itemOf(drawn(n, 10 * size))),
  ];
}

function blobCases(bytes: number): CqlCase[] {
  const put = `INSERT INTO bench.blob${bytes} (id, data) VALUES (?, ?)`;
  const blobOf: Values = (n) => [n % 16, Buffer.from(textOf(n, bytes))];
  const blobs = table([`CREATE TABLE blob${bytes} (id int PRIMARY KEY, data blob)`], put, 16, blobOf);
  return [
    prepared(
      `SELECT of a blob of ${sized(bytes)}`,
      blobs,
      `SELECT data FROM bench.blob${bytes} WHERE id = ?`,
      (n) => [n % 16],
      4,
    ),
    prepared(`INSERT of a blob of ${sized(bytes)}`, blobs, put, blobOf, 4),
  ];
}

const CASES: readonly CqlCase[] = [
  prepared('SELECT of a row', users, 'SELECT * FROM bench.users WHERE id = ?', (n) => [drawn(n, USERS)]),
  operating('SELECT of a row, with literals', false, users, DEPTH, async (session) => {
    return (n) => session.query(`SELECT * FROM bench.users WHERE id = ${drawn(n, USERS)}`);
  }),
  prepared('SELECT of ten rows by IN', users, `SELECT * FROM bench.users WHERE id IN (${listOf(10, () => '?')})`, (n) =>
    listOf(10, (at) => drawn(10 * n + at, USERS)),
  ),
  prepared('SELECT of ten rows by an index', users, 'SELECT * FROM bench.users WHERE town = ?', (n) => [
    `town${n % 1_000}`,
  ]),
  ...[10, 1_000].map((count) =>
    prepared(
      `SELECT of a slice of ${counted(count)}`,
      points,
      `SELECT * FROM bench.points WHERE series = ? AND at >= ? LIMIT ${count}`,
      (n) => [n % SERIES, drawn(n, POINTS - count)],
      4,
    ),
  ),
  prepared(
    'SELECT of the newest ten',
    points,
    'SELECT * FROM bench.points WHERE series = ? ORDER BY at DESC LIMIT 10',
    (n) => [n % SERIES],
  ),
  prepared(
    'SELECT of the sum of 2,000',
    points,
    'SELECT sum(value) FROM bench.points WHERE series = ?',
    (n) => [n % SERIES],
    4,
  ),
  prepared('INSERT of a row with an index', users, ADD_USER, userOf),
  prepared('INSERT with a TTL', points, `${ADD_POINT} USING TTL 3600`, (n) => pointOf(SERIES * POINTS + n)),
  operating('BATCH of 20 rows in a partition', true, points, 8, async (session) => {
    const id = await session.prepare(ADD_POINT);
    return (n) =>
      session.batch(
        id,
        listOf(20, (at) => encoded(pointOf(1e8 + 20 * n + at))),
      );
  }),
  prepared('UPDATE with IF', users, 'UPDATE bench.users SET note = ? WHERE id = ? IF EXISTS', (n) => [
    textOf(n, 100),
    n % USERS,
  ]),
  prepared('UPDATE of a counter', hits, ADD_HIT, (n) => [n % 1_000]),
  ...[100, 1_000].flatMap(mapCases),
  ...[10_000, 1e6].flatMap(blobCases),
];

export function cqlDoor(home: string): Door<CqlSide> {
  return {
    measures: ['The node'],
    cases: CASES,
    async start({ name, root, profiles }, folder) {
      const { cql, pids, profiler, untilQuiet, kill } = await startTree(root, folder, profiles, ONE_NODE);
      return { name, nodes: cql?.nodes ?? [], pids, profiler, untilQuiet, stop: kill };
    },
    async startPeer(folder) {
      const whyNot = CassandraCluster.whyNot(home);
      if (whyNot !== undefined) return void console.log(`Apache Cassandra is not measured: ${whyNot}`);
      const cluster = await CassandraCluster.create({ ...ONE_NODE, home, folder, heap_mib: CASSANDRA_HEAP_MIB });
      const { nodes, pids } = cluster;
      const untilQuiet = async (): Promise<void> => void (await settle(pids, QUIET_TIMEOUT_MS));
      return { name: 'Cassandra', nodes, pids, untilQuiet, stop: () => cluster.stop() };
    },
  };
}
