import { createCluster } from 'folkmoot/testing';
import { Redis } from 'ioredis';
import pg from 'pg';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';

let cluster, sql, redis;

beforeAll(async () => {
  cluster = await createCluster({ nodes: 1, options: { postgres: 'on' } });
  sql = new pg.Pool({ connectionString: cluster.urls.postgres });
  redis = new Redis(cluster.urls.redis);

  await sql.query('CREATE TABLE orders (id serial PRIMARY KEY, item text)');
  await sql.query("INSERT INTO orders (item) VALUES ('tea')");
  await redis.set('stock:tea', 10);
  await cluster.snapshot();
}, 60_000);

beforeEach(() => cluster.restore());

afterAll(async () => {
  redis.disconnect();
  await sql.end();
  await cluster.close();
});

test.each(['first', 'second'])('the %s test begins with the seeded data', async () => {
  const { rows } = await sql.query("INSERT INTO orders (item) VALUES ('tea') RETURNING id");
  expect(rows).toEqual([{ id: 2 }]);
  expect(await redis.decr('stock:tea')).toBe(9);
});
