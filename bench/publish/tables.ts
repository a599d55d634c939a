/** The tables of docs/performance.md. Their rows are fixed here, so a row cannot drop out because of how it has turned out. */
import { FOLKMOOT } from '../all/result.ts';
import { type Cell, figure, once, ratio } from './cells.ts';

/** Null leaves a cell empty. */
export type Row = readonly [title: string, ...cells: (Cell | null)[]];

export interface Table {
  /** The name of its marked block. Tables with the same one follow each other in it. */
  readonly block: string;
  readonly benchmark: string;
  readonly head: readonly string[];
  readonly rows: readonly Row[];
}

const DOORS = ['Redis', 'CQL', 'SQL'];
const REDIS_PEERS = ['Redis', 'one Redis primary'];
const GAP_DOORS = ['redis, cluster port', 'redis, single-endpoint port', 'cassandra', 'postgresql'];

const ours = (row: string): Cell => figure(row, FOLKMOOT);
const beside = (row: string, peer: string): Cell[] => [ours(row), figure(row, peer), ratio(row, FOLKMOOT, peer)];
/** The servers' CPU time for a request, and its ratio to each peer's. */
const cpuCells = (row: string, ...peers: string[]): Cell[] => [
  ours(`${row}, CPU`),
  ...peers.map((peer) => ratio(`${row}, CPU`, FOLKMOOT, peer)),
];
const rateAndCpu = (row: string, ...peers: string[]): Cell[] => [
  ours(row),
  ...peers.map((peer) => ratio(row, FOLKMOOT, peer)),
  ...cpuCells(row, ...peers),
];
const atDoors = (row: string): Cell[] => DOORS.map((door) => figure(row, door));

/** From the name of a figure's row to its title. */
function rows(titles: Readonly<Record<string, string>>, cellsOf: (row: string) => (Cell | null)[]): Row[] {
  return Object.entries(titles).map(([row, title]) => [title, ...cellsOf(row)]);
}

function sql(title: string, row: string, way: string): Row {
  const cpu = `${row}, CPU`;
  const cells = [figure(row, way), ratio(row, way, 'PgBouncer'), figure(cpu, way), figure(cpu, 'PgBouncer')];
  return [title, ...cells];
}

function scale(title: string, work: string, side: string): Row {
  const [three, nine] = [`${work}, 3 nodes`, `${work}, 9 nodes`];
  return [title, figure(three, side), { of: [nine, side], over: [three, side] }];
}

function processes(title: string, row: string, single: string): Row {
  const several = 'several processes';
  return [title, figure(row, several), figure(row, single), ratio(row, several, single)];
}

export const TABLES: readonly Table[] = [
  {
    block: 'redis',
    benchmark: 'redis',
    head: [
      'requests a second',
      FOLKMOOT,
      '/ Redis Cluster',
      '/ one Redis primary',
      'CPU, µs',
      '/ Redis Cluster',
      '/ one Redis primary',
    ],
    rows: [
      ...rows(
        {
          'million-get': 'GET',
          'million-get-p16': 'GET, pipeline 16',
          'million-set': 'SET',
          'million-set-p16': 'SET, pipeline 16',
          'lrange-p16': 'LRANGE, pipeline 16',
          'lpush-p16': 'LPUSH, pipeline 16',
          zrank: 'ZRANK among a million members',
          bullmq: 'BullMQ jobs, where Redis waits for no replica',
        },
        (row) => [...redisCells(row), ...cpuCells(row, ...REDIS_PEERS)],
      ),
      ...rows(
        {
          'million-get-node': "GET by Node's own sockets",
          'million-get-p16-node': "GET by Node's own sockets, pipeline 16",
        },
        (row) => rateAndCpu(row, ...REDIS_PEERS),
      ),
      [
        'memory of one copy of a million keys, in one run, MB',
        ...redisCells('million-set-p16, MB').map(once),
        null,
        null,
        null,
      ],
    ],
  },
  {
    block: 'redis',
    benchmark: 'redis',
    head: [
      'with TLS everywhere',
      'requests a second',
      '/ Redis Cluster',
      '/ without TLS',
      'CPU, µs',
      '/ Redis Cluster',
      '/ without TLS',
    ],
    rows: rows({ 'tls-get': 'GET', 'tls-set': 'SET' }, (row) => rateAndCpu(row, 'Redis', `${FOLKMOOT} without TLS`)),
  },
  {
    block: 'redis',
    benchmark: 'redis',
    head: ['one node, without replicas', 'requests a second', '/ one Redis', 'CPU, µs', '/ one Redis'],
    rows: rows(
      {
        'one-get': 'GET',
        'one-tls-get': 'GET with TLS',
        'one-get-p16': 'GET, pipeline 16',
        'one-tls-get-p16': 'GET with TLS, pipeline 16',
        'one-set': 'SET',
        'one-tls-set': 'SET with TLS',
      },
      (row) => rateAndCpu(row, 'one Redis'),
    ),
  },
  {
    block: 'redis',
    benchmark: 'redis',
    head: ['one client of one node, median, µs', FOLKMOOT, 'one Redis', 'ratio'],
    rows: rows({ 'one-get-lone': 'GET', 'one-tls-get-lone': 'GET with TLS' }, (row) =>
      beside(`${row}, median`, 'one Redis'),
    ),
  },
  {
    block: 'single-endpoint',
    benchmark: 'redis',
    head: ['requests a second', 'single endpoint', 'cluster port', 'ratio', 'CPU, µs', '/ cluster port'],
    rows: rows({ 'single-get-p16': 'GET, pipeline 16' }, (row) => [
      ...beside(row, `${FOLKMOOT}, cluster port`),
      ...cpuCells(row, `${FOLKMOOT}, cluster port`),
    ]),
  },
  {
    block: 'sweep',
    benchmark: 'sweep',
    head: [
      'CPU time / that of the peer, in one run',
      'operations',
      'geometric mean',
      'of reads',
      'of writes',
      'the worst',
    ],
    rows: rows(
      {
        'The node': 'one node / one Redis',
        'The gateway': 'the SQL gateway / PgBouncer',
        'With PostgreSQL': 'the same, with PostgreSQL on both sides',
      },
      (row) => ['operations', 'all', 'reads', 'writes', 'worst'].map((column) => once(figure(row, column))),
    ),
  },
  {
    block: 'latency',
    benchmark: 'latency',
    head: ['GET and SET at half of the top rate', FOLKMOOT, 'Redis Cluster'],
    rows: [
      ['requests a second', ours('mixed: requests a second'), ours('mixed: requests a second')],
      ...['median', '99th percentile', 'longest'].map(
        (what): Row => [`${what}, ms`, ours(`mixed: ${what}, ms`), ours(`mixed: ${what} of Redis, ms`)],
      ),
    ],
  },
  {
    block: 'latency',
    benchmark: 'latency',
    head: ['memory of an idle connection, in one run, KB', FOLKMOOT, 'Redis'],
    rows: rows({ plain: 'without TLS', 'with TLS': 'with TLS' }, (kind) =>
      [ours(`connections: ${kind}, KB`), ours(`connections: ${kind}, of Redis, KB`)].map(once),
    ),
  },
  {
    block: 'stalls',
    benchmark: 'latency',
    head: ['what', 'in one run'],
    rows: rows(
      {
        "key-expiry: another client's longest wait, ms":
          "A million keys expire at once: another client's longest wait, ms",
        'key-expiry: the commands, ms': 'A SCAN and a RANDOMKEY that meet those keys, ms',
        'cql-expiry: longest wait of another client, ms':
          "A million rows expire at once: another client's longest wait, ms",
        'cql-expiry: until the statements are answered, s':
          'A query that meets those rows, with 2 s of waiting for them to expire, s',
        "blocked-workers: on the leader's node, ms":
          "A thousand blocked workers on the leader's node get a job each, ms",
        'blocked-workers: on another node, ms': 'The same on another node, ms',
        'warm-up: third second / warm': "A new cluster's writes in its third second / those once it is warm",
      },
      (row) => [once(ours(row))],
    ),
  },
  {
    block: 'store',
    benchmark: 'store',
    head: ['requests a second', FOLKMOOT, '/ Redis Cluster', '/ Kvrocks'],
    rows: [
      ...rows({ 'get-p1': 'GET', 'get-p16': 'GET, pipeline 16' }, storeCells),
      ...rows({ load: 'loading, in one run', rate: 'overwriting, in one run' }, (row) => storeCells(row).map(once)),
    ],
  },
  {
    block: 'store-files',
    benchmark: 'store',
    // Without Kvrocks, which may still hold much of so few keys in memory.
    head: ['files / keys and values', 'in one run'],
    rows: rows({ loaded: 'after loading', files: 'the most during overwrites' }, (row) => [once(ours(row))]),
  },
  {
    block: 'cql',
    benchmark: 'cql',
    head: [
      'statement',
      'a second',
      '/ Cassandra',
      'CPU, µs',
      '/ Cassandra',
      '99th percentile, ms',
      'that of Cassandra',
    ],
    rows: [
      ...rows(
        {
          select: 'SELECT of one row',
          lookup: 'SELECT of one row by an index',
          scan: 'SELECT of 100 rows from a token on',
          insert: 'INSERT of one row',
        },
        cqlCells,
      ),
      ...rows(
        { 'select with TLS': 'SELECT of one row with TLS', 'insert with TLS': 'INSERT of one row with TLS' },
        (row) => cqlCells(row),
      ),
    ],
  },
  {
    block: 'sql',
    benchmark: 'sql',
    head: ['pgbench', 'transactions a second', '/ PgBouncer', 'CPU of the nodes, µs', 'that of PgBouncer'],
    rows: [
      sql("reads at the primary's node", 'Reads', "the primary's node"),
      sql('reads at another node', 'Reads', 'another node'),
      sql("reads with TLS at the primary's node", 'Reads with TLS', "the primary's node"),
      sql('reads with TLS at another node', 'Reads with TLS', 'another node'),
      sql('reads by 60 clients', 'Reads, 60 clients', "the primary's node"),
      sql("the read port of a standby's node", 'Reads', "read port, a standby's node"),
      sql('the same beside 100 commits a second', 'Reads beside 100 commits/s', "read port, a standby's node"),
      sql("TPC-B at the primary's node", 'TPC-B', "the primary's node"),
      sql('TPC-B at another node', 'TPC-B', 'another node'),
    ],
  },
  {
    block: 'sql-capped',
    benchmark: 'sql',
    head: ['reads a second, with 0.4 cores for each node', 'read port', 'write port', 'ratio'],
    rows: ['all nodes', "the primary's node"].map((at): Row => {
      const [row, read, write] = ['Reads with 0.4 cores for each node', `read port, ${at}`, `write port, ${at}`];
      return [`clients at ${at}`, figure(row, read), figure(row, write), ratio(row, read, write)];
    }),
  },
  {
    block: 'etcd',
    benchmark: 'etcd',
    head: ['50 clients', FOLKMOOT, 'etcd', 'ratio'],
    rows: rows({ 'rate-50': 'writes a second', 'cpu_us-50': 'CPU for a write, µs' }, (row) => beside(row, 'etcd')),
  },
  {
    block: 'search',
    benchmark: 'search',
    head: ['FT.SEARCH among a million documents', 'ms'],
    rows: rows(
      {
        'a tag': 'a tag with 10 matches',
        'a word': 'a word with 100 matches',
        'a range of numbers': 'a range of numbers with 100 matches',
        'a range of a twentieth': 'a range with 50,000 matches',
        'a tag of half the documents': 'a tag that half of the documents have',
      },
      (row) => [ours(row)],
    ),
  },
  {
    block: 'vectors',
    benchmark: 'search',
    head: ['the ten nearest of 100,000 vectors with 384 dimensions', `${FOLKMOOT}, exact`, "pgvector's HNSW"],
    rows: [
      ['a search, ms', figure('a search, ms', 'redis'), figure('a search, ms', 'pgvector')],
      ...rows(
        { recall: 'the share that is found', 'the first search, ms': 'the first search, in one run, ms' },
        (row) => [figure(row, 'redis'), figure(row, 'pgvector')].map(once),
      ),
    ],
  },
  {
    block: 'failover',
    benchmark: 'failover',
    head: [
      'longest wait of a write, s',
      'Redis, cluster port',
      'Redis, single endpoint',
      'Cassandra',
      'PostgreSQL',
      'etcd',
    ],
    rows: [
      ...['killed', 'paused (SIGSTOP)', 'one link down', 'wrong MTU', '30 % packet loss', 'only sends'].map(
        (fault): Row => [fault, ...[...GAP_DOORS, 'etcd'].map((door) => figure(fault, door))],
      ),
      ['PostgreSQL hangs', ...GAP_DOORS.map((door) => figure('PostgreSQL hangs', door)), null],
    ],
  },
  {
    block: 'sites',
    benchmark: 'sites',
    head: ['client, ms', ...DOORS.flatMap((door) => [`${door} write`, `${door} read`])],
    rows: [
      ...rows(
        {
          'no delay, no preferred zone': 'without any delay',
          'client in a, no preferred zone': 'in a, no zone preferred',
          'client in a, which is preferred': 'in a, which is preferred',
          'client in b': 'in b, while a is preferred',
        },
        (row) => DOORS.flatMap((door) => [figure(row, `${door} write`), figure(row, `${door} read`)]),
      ),
      ['longest wait in b when a is killed', ...atDoors('gap').flatMap((cell) => [cell, null])],
    ],
  },
  {
    block: 'standby',
    benchmark: 'standby',
    head: ['what', ...DOORS],
    rows: [
      ...rows(
        {
          load: 'writes a second',
          'median lag': 'the lag that a reader sees, median, s',
          'p99 lag': 'its 99th percentile, s',
          promotion: 'from `standby promote` to the first write, s',
        },
        atDoors,
      ),
      ['pause of writes in a planned switch, once each way, s', ...atDoors('switch').map(once)],
    ],
  },
  {
    block: 'transfer',
    benchmark: 'transfer',
    head: ['CQL rows with an index', 'in one run'],
    rows: rows(
      {
        'files, GB': 'the files, GB',
        'missing replica, seconds of copying a GB': 'replacing a node, s for a GB',
        'missing replica, 99th percentile meanwhile / before': "the readers' 99th percentile meanwhile / before",
        'missing replica, reads a second meanwhile / before': 'their rate meanwhile / before',
        'missing replica, failed reads': 'their failed reads',
        'rebalancing, seconds of copying a GB': 'rebalancing onto a new node, s for a GB',
        'full backup, seconds a GB': 'a full backup, encrypted, s for a GB',
        'full backup, CPU seconds a GB': 'its CPU time, s for a GB',
        'whole restore, seconds a GB until the command ends': 'a whole restore into one node, s for a GB',
        'whole restore, CPU seconds a GB': 'its CPU time, s for a GB',
      },
      (row) => [once(ours(`rows: ${row}`))],
    ),
  },
  {
    block: 'scale',
    benchmark: 'scale',
    head: ['with 0.15 cores for each node', 'three nodes, a second', 'nine nodes / three'],
    rows: Object.entries({ 'get-50': 'GET', 'set-50': 'SET', 'set-50-p16': 'SET, pipeline 16' }).flatMap(
      ([work, title]) => [scale(title, work, FOLKMOOT), scale(`${title}, on Redis Cluster`, work, 'Redis Cluster')],
    ),
  },
  {
    block: 'scale',
    benchmark: 'scale',
    head: ['by the cheap load, a second', 'nine nodes', 'three clusters of three', 'ratio'],
    rows: rows({ 'set-50, cheap load': 'SET', 'set-50-p16, cheap load': 'SET, pipeline 16' }, (row) => [
      figure(row, 'nine nodes'),
      figure(row, 'three clusters'),
      ratio(row, 'nine nodes', 'three clusters'),
    ]),
  },
  {
    block: 'growth',
    benchmark: 'scale',
    head: ['in one run', 'throughput, %', 'longest wait, ms', 'errors'],
    rows: rows({ calm: 'calm', splitting: 'tablets split', growing: 'a fourth node takes its share' }, (row) =>
      ['throughput', 'longest wait', 'errors'].map((column) => once(figure(row, column))),
    ),
  },
  {
    block: 'processes',
    benchmark: 'scale',
    head: ['requests a second', 'several processes', 'one process', 'ratio'],
    rows: [
      processes('one machine with two processes: GET past the read cache, pipeline 16', 'uncached', 'one process'),
      processes('three machines with three capped processes each: GET', 'get-50, 3 nodes', FOLKMOOT),
      processes('the same: SET', 'set-50, 3 nodes', FOLKMOOT),
      processes('the same: SET, pipeline 16', 'set-50-p16, 3 nodes', FOLKMOOT),
    ],
  },
];

function redisCells(row: string): Cell[] {
  return [ours(row), ...REDIS_PEERS.map((peer) => ratio(row, FOLKMOOT, peer))];
}

function cqlCells(row: string): Cell[] {
  const [peer, p99] = ['Cassandra', `${row}, p99`];
  return [ours(row), ratio(row, FOLKMOOT, peer), ...cpuCells(row, peer), ours(p99), figure(p99, peer)];
}

function storeCells(row: string): Cell[] {
  return [ours(row), ratio(row, FOLKMOOT, 'Redis'), ratio(row, FOLKMOOT, 'Kvrocks')];
}
