// Records what a release stores, for test/backup/samples.test.ts and test/upgrades/data-samples.test.ts: a backup in
// test/backup-samples/RELEASE, and the node's folder in test/data-samples/RELEASE.tar.gz. The release's own build makes both.
// Never write a sample again: it stands for the backups and folders that users have.
//
//   node scripts/make-backup-sample.js 0.5
import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { Redis } from 'ioredis';
import { buildCommit, RELEASES } from './releases/build-commit.js';

const [release] = process.argv.slice(2);
const root = await buildCommit(RELEASES[release]);
const load = (path) => import(pathToFileURL(`${root}/dist/${path}.js`));
const { AdminClient } = await load('admin/admin-client');
const { backUp } = await load('backup/backup');
const { ClusterLink } = await load('backup/cluster-link');
const { openRepository } = await load('backup/repository/repository');
const { createCluster } = await load('testing/cluster');
const { CqlServer } = await load('transfer/cassandra/server');

const YEAR_2100_MS = Date.UTC(2100, 0);

async function writeKeys(redis) {
  await redis.set('string', 'first', 'PXAT', YEAR_2100_MS);
  await redis.set('k'.repeat(3_000), 'long');
  await redis.set('deleted', 'soon');
  await redis.setbit('bits', 1_000_000, 1);
  await redis.pfadd('visitors', 'a', 'b');
  await redis.geoadd('places', 25.47, 65.01, 'Oulu');
  // Packed into one record, and with a record for each element.
  for (const size of [3, 200]) {
    const all = Array.from({ length: size }, (_, n) => `e${1000 + n}`);
    await redis.rpush(`list:${size}`, all);
    await redis.sadd(`set:${size}`, all);
    await redis.hset(`hash:${size}`, ...all.flatMap((field) => [field, field]));
    await redis.call('HPEXPIREAT', `hash:${size}`, YEAR_2100_MS, 'FIELDS', 1, all[0]);
    await redis.zadd(`zset:${size}`, ...all.flatMap((member, score) => [score, member]));
    for (const [n, value] of all.entries()) await redis.xadd(`stream:${size}`, `1-${n}`, 'field', value);
    await redis.xgroup('CREATE', `stream:${size}`, 'workers', 0);
    await redis.xreadgroup('GROUP', 'workers', 'one', 'COUNT', 2, 'STREAMS', `stream:${size}`, '>');
  }
  await redis.function('LOAD', "#!lua name=lib\nredis.register_function('seven', function() return 7 end)");
  await redis.config('SET', 'maxmemory-policy', 'volatile-ttl');
  await redis.call('FT.CREATE', 'fields', 'PREFIX', 1, 'hash:', 'SCHEMA', 'e1001', 'TAG');
  await redis.select(3);
  await redis.set('string', 'of database 3');
  await redis.call('JSON.SET', 'document', '$', '{"a":[1.5,"b"]}');
  await redis.select(0);
}

/** The formats of cluster version 5: a string and a document in pieces, an alias, a mask and a grant in a record of its own. */
async function writeVersion5(redis, cql) {
  await redis.select(5);
  await redis.set('pieces', 'p'.repeat(400_000));
  await redis.append('pieces', 'end');
  await redis.call('JSON.SET', 'pages', '$', JSON.stringify(Array.from({ length: 20_000 }, (_, n) => ({ n }))));
  await redis.call('JSON.SET', 'pages', '$[12345].n', '"changed"');
  await redis.select(0);
  await redis.call('FT.ALIASADD', 'alias', 'fields');
  await cql.change('CREATE TABLE shop.cards (k int PRIMARY KEY, digits text MASKED WITH mask_inner(0, 2))');
  await cql.change("INSERT INTO shop.cards (k, digits) VALUES (1, '123456')");
  await cql.change('GRANT SELECT ON shop.cards TO anna');
}

async function writeRows(cql) {
  for (const text of [
    "CREATE KEYSPACE shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    'CREATE TYPE shop.place (city text)',
    'CREATE TABLE shop.t (k int, c text, v int, p frozen<place>, tags list<text>, s int STATIC, PRIMARY KEY (k, c))',
    'CREATE INDEX ON shop.t (v)',
    'CREATE MATERIALIZED VIEW shop.by_v AS SELECT v, k, c FROM shop.t WHERE v IS NOT NULL AND k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (v, k, c)',
    'CREATE TABLE shop.hits (k int PRIMARY KEY, n counter)',
    'UPDATE shop.hits SET n = n + 5 WHERE k = 1',
    "CREATE ROLE anna WITH LOGIN = true AND PASSWORD = 'anna-secret'",
    'GRANT SELECT ON shop.t TO anna',
  ])
    await cql.change(text);
  for (let k = 0; k < 8; k += 1) {
    const values = `${k}, 'c', ${k % 2}, {city: 'Oulu'}, ['a', 'b'], ${k}`;
    await cql.change(`INSERT INTO shop.t (k, c, v, p, tags, s) VALUES (${values}) USING TIMESTAMP 1000`);
  }
}

/** Resumes the chain, if there is one. */
async function addSeal(link, repository) {
  const stop = new AbortController();
  const report = (line) => line.startsWith('saved') && stop.abort();
  const follow = { seal_ms: 60_000, full_ms: 3_600_000 };
  await backUp({ link, repository, follow, report, signal: stop.signal });
}

const inTests = (path) => fileURLToPath(new URL(`../test/${path}`, import.meta.url));
const target = inTests(`backup-samples/${release}`);
// Fails if the sample exists.
mkdirSync(target);
const access = { superuser: 'admin', 'superuser-password': 'admin-secret' };
const options = { postgres: 'off', 'flush-interval-ms': 60_000, 'wal-segment-bytes': 1 << 20, ...access };
const cluster = await createCluster({ nodes: 1, tablets: 3, options, startTimeout_ms: 120_000 });
const [node] = cluster.nodes;
const { host, ports } = node;
const redis = new Redis({ host, port: ports.redisSingle, username: 'admin', password: 'admin-secret' });
redis.on('error', () => undefined);
const openCql = () => new CqlServer(`cassandra://admin:admin-secret@${host}:${ports.cql}`);
let cql = openCql();
try {
  const admin = new AdminClient({ host, port: ports.admin }, 60_000);
  const link = await ClusterLink.open({ first: admin, clientOf: () => admin });
  const repository = await openRepository({ target, passphrase: 'sample passphrase' }, { create: true });
  await writeKeys(redis);
  await writeRows(cql);
  if (Number(release) >= 0.5) await writeVersion5(redis, cql);
  // What came before a stop is in the store. What comes after it is only in the log, and in the second restore point.
  cql.close();
  await cluster.stop(node);
  await cluster.start(node);
  cql = openCql();
  await addSeal(link, repository);
  await redis.set('string', 'second', 'KEEPTTL');
  await redis.del('deleted');
  await cql.change('DELETE FROM shop.t USING TIMESTAMP 2000 WHERE k = 1');
  await addSeal(link, repository);
  await cluster.kill(node);
  const archive = inTests(`data-samples/${release}.tar.gz`);
  execFileSync('tar', ['-czf', archive, '--owner=0', '--group=0', '--numeric-owner', '-C', node.dataFolder, '.']);
} finally {
  redis.disconnect();
  cql.close();
  await cluster.close();
}
