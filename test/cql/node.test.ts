/** The Cassandra driver of Node.js, unmodified, on three real nodes. */
import cassandra from 'cassandra-driver';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Cluster } from '../../src/testing/index.ts';
import { createCalmCluster } from '../support/calm.ts';

let cluster: Cluster;
let client: cassandra.Client;

function connect(user = 'cassandra', password = user): cassandra.Client {
  return new cassandra.Client({
    contactPoints: cluster.nodes.map(({ host }) => host),
    // The one that all nodes have: what a driver learns of the other nodes has no port.
    protocolOptions: { port: cluster.nodes[0]?.ports.cql ?? 0 },
    localDataCenter: 'datacenter1',
    credentials: { username: user, password },
    pooling: { warmup: true },
  });
}

/** All rows, page after page. The driver's types do not say that its stream is one. */
function rowsOf(query: string, fetchSize: number): AsyncIterable<cassandra.types.Row> {
  return client.stream(query, [], { prepare: true, fetchSize }) as unknown as AsyncIterable<cassandra.types.Row>;
}

beforeAll(async () => {
  cluster = await createCalmCluster({ nodes: 3 });
  client = connect();
  await client.connect();
  await client.execute("CREATE KEYSPACE app WITH replication = {'class': 'NetworkTopologyStrategy', 'datacenter1': 3}");
}, 60_000);

afterAll(async () => {
  await client.shutdown();
  await cluster.close();
});

test('it sees all nodes, and a wrong password is refused', async () => {
  expect(client.hosts.length).toBe(3);
  expect(client.getState().getConnectedHosts()).toHaveLength(3);
  const stranger = connect('cassandra', 'wrong');
  await expect(stranger.connect()).rejects.toMatchObject({ message: expect.stringContaining('tried') });
  await stranger.shutdown();
});

test('what no leader can carry out ends none of them', async () => {
  await client.execute('CREATE TABLE app.odd (p int, c text, PRIMARY KEY (p, c))');
  await client.execute('CREATE TABLE app.other (p text PRIMARY KEY)');
  for (let p = 0; p < 9; p += 1) {
    await client.execute('INSERT INTO app.odd (p, c) VALUES (?, ?)', [p, 'a'], { prepare: true });
    await client.execute('INSERT INTO app.other (p) VALUES (?)', [`${p}`], { prepare: true });
  }
  // Through every node, so that some forward it.
  for (let p = 0; p < 9; p += 1) {
    const query = 'SELECT c FROM app.odd WHERE p = ? AND c < ?';
    const { rowLength } = await client.execute(query, [p, 'b'.repeat(2_500)], { prepare: true });
    expect(rowLength).toBe(1);
  }
  const { pageState } = await client.execute('SELECT * FROM app.odd', [], { prepare: true, fetchSize: 3 });
  const foreign = client.execute('SELECT * FROM app.other', [], { prepare: true, fetchSize: 3, pageState });
  await expect(foreign).rejects.toThrow('Invalid value for the paging state');
  expect(cluster.nodes.map(({ running, crashes }) => [running, crashes])).toEqual(cluster.nodes.map(() => [true, []]));
});

test('prepared statements with every kind of value come back as they were', async () => {
  await client.execute('CREATE TYPE app.point (x double, y double)');
  await client.execute(`CREATE TABLE app.everything (
    id timeuuid PRIMARY KEY, a ascii, b bigint, c blob, d boolean, e date, f decimal, g double, h float, i inet, j int,
    k smallint, l time, m timestamp, n tinyint, o uuid, p varint, q list<text>, r map<text, frozen<point>>, s set<int>,
    t tuple<int, text>, u duration)`);
  const { types } = cassandra;
  const values: Record<string, unknown> = {
    id: types.TimeUuid.now(),
    a: 'ascii',
    b: types.Long.fromString('-9007199254740993'),
    c: Buffer.from([0, 255, 1]),
    d: true,
    e: types.LocalDate.fromString('2024-02-29'),
    f: types.BigDecimal.fromString('-12345.678900'),
    g: 0.1,
    h: 0.5,
    i: types.InetAddress.fromString('2001:db8::1'),
    j: -5,
    k: 300,
    l: types.LocalTime.fromString('23:59:59.999999999'),
    m: new Date('2024-01-01T00:00:00.123Z'),
    n: -128,
    o: types.Uuid.random(),
    p: types.Integer.fromString('123456789012345678901234567890'),
    q: ['b', 'a', 'b'],
    r: { here: { x: 1, y: 2 } },
    s: [1, 2, 3],
    t: new types.Tuple(7, 'seven'),
    u: types.Duration.fromString('1y2mo3d4h5m6s'),
  };
  const names = Object.keys(values);
  const insert = `INSERT INTO app.everything (${names.join(', ')}) VALUES (${names.map(() => '?').join(', ')})`;
  await client.execute(insert, Object.values(values), { prepare: true });
  const row = (
    await client.execute('SELECT * FROM app.everything WHERE id = ?', [values['id']], { prepare: true })
  ).first();
  for (const name of names) expect(String(row.get(name)), name).toBe(String(values[name]));
});

test('ten thousand rows come in pages, in both orders, and as groups', { timeout: 60_000 }, async () => {
  await client.execute('CREATE TABLE app.log (part int, at int, text text, PRIMARY KEY (part, at))');
  const rows = Array.from({ length: 10_000 }, (_, i) => [i % 3, i, `line ${i}`]);
  const insert = 'INSERT INTO app.log (part, at, text) VALUES (?, ?, ?)';
  await cassandra.concurrent.executeConcurrent(client, insert, rows, { concurrencyLevel: 200 });
  const seen = new Set<number>();
  for await (const row of rowsOf('SELECT at, text FROM app.log', 900)) {
    expect(row['text']).toBe(`line ${row['at']}`);
    seen.add(row['at']);
  }
  expect(seen.size).toBe(10_000);
  const down = await client.execute('SELECT at FROM app.log WHERE part = 1 ORDER BY at DESC LIMIT 3');
  expect(down.rows.map((row) => row['at'])).toEqual([9_997, 9_994, 9_991]);
  const groups = await client.execute('SELECT part, count(*) AS n, max(at) AS last FROM app.log GROUP BY part');
  expect(new Map(groups.rows.map((row) => [row['part'], [Number(row['n']), row['last']]]))).toEqual(
    new Map([
      [0, [3_334, 9_999]],
      [1, [3_333, 9_997]],
      [2, [3_333, 9_998]],
    ]),
  );
});
