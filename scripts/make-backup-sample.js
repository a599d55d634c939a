// Writes test/backup-samples/NAME with this build, for test/backup/samples.test.ts. Run `npm run build` first.
// Add a sample when a format changes. Never write one again: it stands for the backups that users have.
//
//   node scripts/make-backup-sample.js format-1
import { mkdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { Redis } from 'ioredis';
import { AdminClient } from '../dist/admin/admin-client.js';
import { backUp } from '../dist/backup/backup.js';
import { ClusterLink } from '../dist/backup/cluster-link.js';
import { openRepository } from '../dist/backup/repository/repository.js';
import { createCluster } from '../dist/testing/cluster.js';
import { CqlServer } from '../dist/transfer/cassandra/server.js';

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
  await redis.select(3);
  await redis.set('string', 'of database 3');
  await redis.select(0);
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

const target = fileURLToPath(new URL(`../test/backup-samples/${process.argv[2] ?? ''}`, import.meta.url));
// Fails if the sample exists.
mkdirSync(target);
const options = { postgres: 'off', superuser: 'admin', 'superuser-password': 'admin-secret' };
const cluster = await createCluster({ nodes: 1, tablets: 3, options, startTimeout_ms: 120_000 });
const [{ host, ports }] = cluster.nodes;
const redis = new Redis({ host, port: ports.redisSingle, username: 'admin', password: 'admin-secret' });
const cql = new CqlServer(`cassandra://admin:admin-secret@${host}:${ports.cql}`);
try {
  const admin = new AdminClient({ host, port: ports.admin }, 60_000);
  const link = await ClusterLink.open({ first: admin, clientOf: () => admin });
  const repository = await openRepository({ target, passphrase: 'sample passphrase' }, { create: true });
  await writeKeys(redis);
  await writeRows(cql);
  await addSeal(link, repository);
  await redis.set('string', 'second', 'KEEPTTL');
  await redis.del('deleted');
  await cql.change('DELETE FROM shop.t USING TIMESTAMP 2000 WHERE k = 1');
  await addSeal(link, repository);
} finally {
  redis.disconnect();
  cql.close();
  await cluster.close();
}
