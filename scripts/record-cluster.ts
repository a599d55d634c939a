/**
 * Records test/cluster-samples/NAME.tar.zst for test/upgrades/cluster-samples.test.ts: the folders of three nodes with SQL, which were
 * killed with writes in their logs, and a backup. Run it on the built commit of a release, which writes them and reads what they should hold.
 * Never record a sample again: it stands for the folders and backups that users have.
 *
 *   node scripts/record-cluster.ts 0.7
 */
import { execFileSync } from 'node:child_process';
import { chmodSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { constants, zstdCompressSync } from 'node:zlib';
import { freeAddresses, type NodeAddress } from '../src/node/launch/addresses.ts';
import { type Clients, contentsOf, ODD_KEYSPACE } from '../test/support/cluster-contents.ts';
import { RunningCommand } from '../test/support/command.ts';
import { StartedNodes } from '../test/support/started-nodes.ts';
import { withDoors } from '../test/support/with-doors.ts';

const YEAR_2100_MS = Date.UTC(2100, 0);
const KEY_BYTES_MAX = 1_850;
const BATCH_WRITERS = 32;

const [name = ''] = process.argv.slice(2);
const release = Number(name);
const nodes = await StartedNodes.make(
  ...'--postgres=on --tablets=2 --auth=on --superuser=admin --superuser-password=admin-secret'.split(' '),
  ...'--flush-interval-ms=60000 --wal-segment-bytes=1048576 --request-timeout-ms=60000'.split(' '),
);
const folder = dirname(nodes.dataOf(0));
const members = (await freeAddresses(3)).slice(0, 3) as [NodeAddress, NodeAddress, NodeAddress];

async function serve(): Promise<void> {
  await Promise.all(members.map((address, node) => nodes.start(node, address, members).ready()));
}

function withClients<T>(use: (clients: Clients) => Promise<T>): Promise<T> {
  return withDoors(members[0], 'admin', async (redis, cql, sql) => {
    while ((await sql?.query('SELECT txid_current()').catch(() => null)) === null) await sleep(200);
    return await use({ redis, cql, sql });
  });
}

async function command(...words: string[]): Promise<void> {
  const at = [`--host=${members[0].host}:${members[0].ports.admin}`];
  const { code, stderr } = await new RunningCommand([...words, ...at]).ended;
  if (code !== 0) throw new Error(stderr);
}

async function createAll({ redis, cql, sql }: Clients): Promise<void> {
  const replication = "WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}";
  const notNull = (...columns: string[]): string => columns.map((each) => `${each} IS NOT NULL`).join(' AND ');
  const views = [
    `CREATE MATERIALIZED VIEW shop.by_label AS SELECT name, n, label, tags FROM shop.items WHERE ${notNull('name', 'n', 'label')} PRIMARY KEY (label, name, n)`,
    `CREATE MATERIALIZED VIEW ${ODD_KEYSPACE}.by_tax AS SELECT * FROM ${ODD_KEYSPACE}.prices WHERE ${notNull('k', 'price', 'n', 'tax')} PRIMARY KEY (k, tax, price, n)`,
  ];
  for (const text of [
    "CREATE ROLE anna WITH LOGIN = true AND PASSWORD = 'anna-secret'",
    `CREATE KEYSPACE shop ${replication}`,
    'CREATE TABLE shop.items (name text, n int, label text, tags list<text>, sizes map<text, int>, s int STATIC, PRIMARY KEY (name, n))',
    'CREATE INDEX ON shop.items (label)',
    'CREATE TABLE shop.hits (name text PRIMARY KEY, n counter)',
    'GRANT SELECT ON shop.items TO anna',
    `CREATE KEYSPACE ${ODD_KEYSPACE} ${replication}`,
    `CREATE TABLE ${ODD_KEYSPACE}.prices (k int, price decimal, n int, tax decimal, notes set<text>, PRIMARY KEY (k, price, n))`,
    `CREATE INDEX ON ${ODD_KEYSPACE}.prices (tax)`,
    `CREATE TYPE ${ODD_KEYSPACE}.place (city text, street text)`,
    `CREATE TABLE ${ODD_KEYSPACE}.homes (k int, place frozen<place>, note text, PRIMARY KEY (k, place))`,
    `CREATE TABLE ${ODD_KEYSPACE}.batches (k int PRIMARY KEY, number int)`,
    ...views,
  ])
    await cql.execute(text);
  // Two passwords overlap, and the tests log in with the older one.
  await redis.acl('SETUSER', 'anna', '~stored*', '+get', '>anna-next');
  await redis.acl('SETUSER', 'jobs', 'on', '>jobs-secret', '~*', '+@read', '+select', 'db=3');
  await redis.function('LOAD', "#!lua name=lib\nredis.register_function('seven', function() return 7 end)");
  await redis.config('SET', 'maxmemory-policy', 'volatile-ttl');
  await redis.config('SET', 'notify-keyspace-events', 'Ex');
  await redis.config('SET', 'db3-maxmemory', '1gb', 'db3-maxmemory-policy', 'allkeys-lru', 'slowlog-max-len', 77);
  await redis.call('FT.CREATE', 'labels', 'PREFIX', 1, 'doc:', 'SCHEMA', 'label', 'TAG');
  await sql?.query('CREATE TABLE items (name text PRIMARY KEY, n int); GRANT SELECT ON items TO anna');
  await sql?.query('CREATE ROLE staff; GRANT staff TO anna; ALTER ROLE anna CONNECTION LIMIT 50');
  await command('pg', 'set', 'work_mem', '5MB');
}

async function writeKeys({ redis }: Clients, round: string): Promise<void> {
  await redis.set(round, 'small', 'PXAT', YEAR_2100_MS);
  await redis.set(round.padEnd(KEY_BYTES_MAX, '.'), round.repeat(50_000));
  await redis.setbit(`${round}:bits`, 100_000, 1);
  await redis.pfadd(`${round}:visitors`, 'a', 'b');
  await redis.hset(`doc:${round}`, 'label', 'red');
  await redis.setrange(`${round}:gaps`, 5_000_000, round);
  // Packed into one record, and in pages. The largest have a tree of several levels, and members that are too long for a page.
  for (const size of [3, 300, 5_000]) {
    const all = Array.from({ length: size }, (_, n) => `element-${1000 + n}`.padEnd(n % 1_000 === 999 ? 500 : 0, '.'));
    await redis.rpush(`${round}:list:${size}`, all);
    await redis.sadd(`${round}:set:${size}`, all);
    await redis.hset(`${round}:hash:${size}`, ...all.flatMap((field) => [field, round]));
    await redis.zadd(`${round}:zset:${size}`, ...all.flatMap((member, score) => [score, member]));
  }
  for (const id of ['1-1', '1-2']) await redis.xadd(`${round}:stream`, id, 'field', round);
  await redis.call('XADD', `${round}:produced`, 'IDMP', 'producer', 'first', '*', 'field', round);
  await redis.xgroup('CREATE', `${round}:produced`, 'workers', 0);
  await redis.xgroup('CREATE', `${round}:stream`, 'workers', 0);
  await redis.xreadgroup('GROUP', 'workers', 'one', 'STREAMS', `${round}:stream`, '>');
  await redis.call('JSON.SET', `${round}:json`, '$', '{"a":[1.5,"b"]}');
  await Promise.all([redis.select(3), redis.set(round, 'of database 3'), redis.select(0)]);
}

async function writeRows({ cql, sql }: Clients, round: string): Promise<void> {
  for (const n of [1, 2]) {
    const values = `'${round}', ${n}, '${round}', ['a', 'b'], {'x': ${n}}, 7`;
    await cql.execute(`INSERT INTO shop.items (name, n, label, tags, sizes, s) VALUES (${values})`);
  }
  await cql.execute(`UPDATE shop.hits SET n = n + 5 WHERE name = '${round}'`);
  await sql?.query('INSERT INTO items VALUES ($1, 1)', [round]);
}

/** Up to 0.2, each spelling of a decimal made another key. In 0.1, a key had every field of its user type, also those that were null. */
async function writeOddRows({ cql }: Clients, spelling: string): Promise<void> {
  for (const n of [0, spelling.length]) {
    const values = `1, ${spelling}, ${n}, ${spelling}, {'${spelling}'}`;
    await cql.execute(`INSERT INTO ${ODD_KEYSPACE}.prices (k, price, n, tax, notes) VALUES (${values})`);
  }
  const place = `{city: '${spelling}'}`;
  await cql.execute(`INSERT INTO ${ODD_KEYSPACE}.homes (k, place, note) VALUES (1, ${place}, '${spelling}')`);
}

/** Resolves when the nodes are gone. Batch N writes the rows 4N to 4N + 3, which lie in several partitions. */
async function killAmidBatches({ cql }: Clients): Promise<void> {
  let batches = 0;
  const write = async (): Promise<void> => {
    for (;;) {
      const batch = batches++;
      const rows = [0, 1, 2, 3].map(
        (at) => `INSERT INTO ${ODD_KEYSPACE}.batches (k, number) VALUES (${4 * batch + at}, ${batch});`,
      );
      await cql.execute(`BEGIN BATCH ${rows.join(' ')} APPLY BATCH`);
    }
  };
  for (let writer = 0; writer < BATCH_WRITERS; writer += 1) write().catch(() => undefined);
  while (batches < 4 * BATCH_WRITERS) await sleep(1);
  await nodes.kill(0, 1, 2);
}

async function record(file: string, clients: Clients): Promise<void> {
  // Indexes and views are filled in the background.
  await sleep(3_000);
  writeFileSync(join(folder, file), `${JSON.stringify(await contentsOf(clients, release), undefined, 1)}\n`);
}

try {
  // PostgreSQL may run under another account.
  chmodSync(folder, 0o755);
  await serve();
  await withClients(async (clients) => {
    await createAll(clients);
    await Promise.all([writeKeys(clients, 'stored'), writeRows(clients, 'stored'), writeOddRows(clients, '1.5')]);
    await clients.redis.mset('{gone}a', 'soon', '{gone}b', 'soon');
    await record('backup.json', clients);
    await command('backup', join(folder, 'backup'));
  });
  // A node that stops writes its store. What comes afterwards is only in the logs.
  await nodes.stop(0, 1, 2);
  await serve();
  await withClients(async (clients) => {
    await clients.cql.execute(`ALTER TYPE ${ODD_KEYSPACE}.place ADD zip text`);
    await Promise.all([writeKeys(clients, 'logged'), writeRows(clients, 'logged'), writeOddRows(clients, '1.50')]);
    await clients.redis.del('{gone}a', '{gone}b');
    await clients.redis.zremrangebyrank('stored:zset:5000', 1_000, 2_500);
    await clients.redis.hdel('stored:hash:5000', 'element-1001', 'element-4000');
    await clients.cql.execute("DELETE FROM shop.items WHERE name = 'stored' AND n = 2");
    await record('folders.json', clients);
    await killAmidBatches(clients);
  });
  // The servers of PostgreSQL end a moment after their nodes.
  await sleep(5_000);
  const excluded = ['postgres.log', '*.reserve', 'admin-token', 'process.lock*', 'postmaster.opts', 'history'];
  const tar = ['-c', '--numeric-owner', ...excluded.map((each) => `--exclude=${each}`), '-C', folder, '.'];
  const params = {
    [constants.ZSTD_c_compressionLevel]: 19,
    [constants.ZSTD_c_windowLog]: 29,
    [constants.ZSTD_c_enableLongDistanceMatching]: 1,
  };
  const target = join(import.meta.dirname, '../test/cluster-samples', `${name}.tar.zst`);
  mkdirSync(dirname(target), { recursive: true });
  // It fails if the sample exists.
  writeFileSync(target, zstdCompressSync(execFileSync('tar', tar, { maxBuffer: 2 ** 31 }), { params }), { flag: 'wx' });
} finally {
  await nodes.close();
  rmSync(folder, { recursive: true, force: true });
}
process.exit();
