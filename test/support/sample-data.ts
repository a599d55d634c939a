/** What test/backup-samples/ and test/data-samples/ hold, as a node must show it that has restored the backup or opened the folder. */
import type { Redis } from 'ioredis';
import { expect } from 'vitest';
import type { BackupNode } from './backup-node.ts';

type SampleNode = Pick<BackupNode, 'redis' | 'cql'>;

const YEAR_2100_MS = Date.UTC(2100, 0);

/** `name`: the release that wrote it, or `format-1` for the first sample. */
export async function checkSample(name: string, node: SampleNode): Promise<void> {
  await node.redis.auth('admin', 'admin-secret');
  for (const size of [3, 200]) await checkCollections(node.redis, size);
  await checkOtherKeys(node.redis);
  await checkRows(node);
  if (name !== 'format-1') await checkDocuments(node.redis);
  if (Number(name) >= 0.5) await checkVersion5(node);
}

async function checkVersion5({ redis, cql }: SampleNode): Promise<void> {
  expect(await redis.call('FT.SEARCH', 'alias', '*', 'LIMIT', 0, 0)).toEqual(
    expect.arrayContaining(['total_results', 2]),
  );
  await redis.select(5);
  expect((await redis.get('pieces')) === `${'p'.repeat(400_000)}end`).toBe(true);
  const pages = JSON.parse(String(await redis.call('JSON.GET', 'pages')));
  expect(pages).toEqual(Array.from({ length: 20_000 }, (_, n) => ({ n: n === 12_345 ? 'changed' : n })));
  const admin = cql('admin:admin-secret@');
  expect(await admin.json('digits FROM shop.cards')).toEqual([{ digits: '123456' }]);
  const masks = await admin.json('column_name, function_name FROM system_schema.column_masks');
  expect(masks).toEqual([{ column_name: 'digits', function_name: 'mask_inner' }]);
  await expect(cql('anna:anna-secret@').change('SELECT * FROM shop.cards')).resolves.toBeUndefined();
}

async function checkDocuments(redis: Redis): Promise<void> {
  await redis.select(3);
  expect(await redis.call('JSON.GET', 'document')).toBe('{"a":[1.5,"b"]}');
  await redis.select(0);
  const found = () => redis.call('FT.SEARCH', 'fields', '@e1001:{e1001}', 'LIMIT', 0, 0);
  await expect.poll(found).toEqual(expect.arrayContaining(['total_results', 2]));
}

async function checkCollections(redis: Redis, size: number): Promise<void> {
  const all = Array.from({ length: size }, (_, n) => `e${1000 + n}`);
  expect(await redis.lrange(`list:${size}`, 0, -1)).toEqual(all);
  expect((await redis.smembers(`set:${size}`)).sort()).toEqual(all);
  expect(await redis.hgetall(`hash:${size}`)).toEqual(Object.fromEntries(all.map((field) => [field, field])));
  expect(await redis.call('HPEXPIRETIME', `hash:${size}`, 'FIELDS', 2, 'e1000', 'e1001')).toEqual([YEAR_2100_MS, -1]);
  expect(await redis.zrangebyscore(`zset:${size}`, 1, size)).toEqual(all.slice(1));
  expect(await redis.zrevrank(`zset:${size}`, 'e1000')).toBe(size - 1);
  expect(await redis.xrange(`stream:${size}`, '-', '+')).toEqual(all.map((value, n) => [`1-${n}`, ['field', value]]));
  expect(await redis.xpending(`stream:${size}`, 'workers')).toEqual([2, '1-0', '1-1', [['one', '2']]]);
}

async function checkOtherKeys(redis: Redis): Promise<void> {
  expect(await redis.dbsize()).toBe(15);
  expect(await redis.get('string')).toBe('second');
  expect(await redis.pexpiretime('string')).toBe(YEAR_2100_MS);
  expect(await redis.get('k'.repeat(3_000))).toBe('long');
  expect(await redis.exists('deleted')).toBe(0);
  expect(await redis.bitpos('bits', 1)).toBe(1_000_000);
  expect(await redis.pfcount('visitors')).toBe(2);
  expect(await redis.georadius('places', 25.47, 65.01, 1, 'km')).toEqual(['Oulu']);
  expect(await redis.fcall('seven', 0)).toBe(7);
  expect(await redis.config('GET', 'maxmemory-policy')).toEqual(['maxmemory-policy', 'volatile-ttl']);
  await redis.select(3);
  expect(await redis.get('string')).toBe('of database 3');
}

async function checkRows(node: SampleNode): Promise<void> {
  const anna = node.cql('anna:anna-secret@');
  expect(await anna.json('c, p, tags, s, writetime(v) AS written FROM shop.t WHERE k = 3')).toEqual([
    { c: 'c', p: { city: 'Oulu' }, tags: ['a', 'b'], s: 3, written: 1000 },
  ]);
  await expect(anna.json('n FROM shop.hits')).rejects.toThrow('permission');
  const admin = node.cql('admin:admin-secret@');
  expect(await admin.json('n FROM shop.hits')).toEqual([{ n: 5 }]);
  await admin.change("UPDATE shop.t SET v = 0 WHERE k = 5 AND c = 'c'");
  for (const table of ['t', 'by_v']) {
    const keys = async () => (await admin.json<{ k: number }>(`k FROM shop.${table} WHERE v = 1`)).map(({ k }) => k);
    await expect.poll(async () => (await keys()).sort()).toEqual([3, 7]);
  }
}
