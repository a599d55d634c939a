/** Everything that a cluster holds, as clients of any release can read it: what a sample is compared by (scripts/record-cluster.ts). */
import { hash } from 'node:crypto';
import type cassandra from 'cassandra-driver';
import type { Redis } from 'ioredis';
import type pg from 'pg';

/** Their rows are in forms that later releases merge, or were being written at the kill. Each has a test of its own. */
export const ODD_KEYSPACE = 'odd';

const REDIS_SETTINGS = ['maxmemory-policy', 'notify-keyspace-events'];
const REDIS_SETTINGS_OF_0_7 = ['db3-maxmemory', 'db3-maxmemory-policy', 'slowlog-max-len'];
const TEXT_MAX = 120;

export type Contents = Record<string, string>;

export interface Clients {
  readonly redis: Redis;
  readonly cql: cassandra.Client;
  readonly sql: pg.Pool | undefined;
}

/** `release`: the one that wrote the data, as in `0.3`. */
export async function contentsOf({ redis, cql, sql }: Clients, release: number): Promise<Contents> {
  const found = [
    ...(await keysOf(redis, release)),
    ...(await rowsOf(cql)),
    ...(sql === undefined ? [] : await tablesOf(sql)),
  ];
  const entries = found.map(([name, value]) => [short(name), short(JSON.stringify(value))] as const);
  return Object.fromEntries(entries.sort(([a], [b]) => (a < b ? -1 : 1)));
}

/** Release 0.1 did not show a role that SQL had made at the other doors. */
function isNotOfSql(line: string): boolean {
  return !line.includes('staff');
}

function short(text: string): string {
  return text.length <= TEXT_MAX ? text : `${text.slice(0, 40)}... ${text.length} ${hash('sha1', text, 'base64')}`;
}

async function keysOf(redis: Redis, release: number): Promise<[string, unknown][]> {
  const found: [string, unknown][] = [];
  for (const database of release >= 0.3 ? [3, 0] : [0]) {
    await redis.select(database);
    for (const key of await redis.keys('*'))
      found.push([`redis ${database} ${key}`, [await redis.pexpiretime(key), await contentOfKey(redis, key)]]);
  }
  for (const name of [...(release >= 0.3 ? REDIS_SETTINGS : []), ...(release >= 0.7 ? REDIS_SETTINGS_OF_0_7 : [])])
    found.push([`redis setting ${name}`, (await redis.config('GET', name)).flat()]);
  for (const line of ((await redis.acl('LIST')) as string[]).filter(isNotOfSql))
    found.push([`redis user ${line.split(' ')[1]}`, line.replaceAll(/#\w+/g, '#')]);
  if (release >= 0.3) found.push(['redis function', await redis.fcall('seven', 0)]);
  if (release >= 0.4) {
    const reply = (await redis.call('FT.SEARCH', 'labels', '@label:{red}', 'NOCONTENT')) as unknown[];
    found.push([
      'redis search',
      JSON.stringify(reply)
        .match(/doc:\w+/g)
        ?.sort(),
    ]);
  }
  return found;
}

async function contentOfKey(redis: Redis, key: string): Promise<unknown> {
  switch (await redis.type(key)) {
    case 'string':
      return key.endsWith('visitors') ? await redis.pfcount(key) : (await redis.getBuffer(key))?.toString('latin1');
    case 'list':
      return await redis.lrange(key, 0, -1);
    case 'set':
      return (await redis.smembers(key)).sort();
    case 'hash':
      return Object.entries(await redis.hgetall(key)).sort();
    case 'zset':
      return (await redis.zrangebyscore(key, '-inf', '+inf', 'WITHSCORES')).flat().map(String);
    case 'stream':
      return [await redis.xrange(key, '-', '+'), await redis.xpending(key, 'workers')];
    default:
      return await redis.call('JSON.GET', key);
  }
}

async function rowsOf(cql: cassandra.Client): Promise<[string, unknown][]> {
  const ask = async (text: string): Promise<string[]> =>
    (await cql.execute(text)).rows.map((row) => JSON.stringify(row.values())).sort();
  const found: [string, unknown][] = [
    ['cql roles', (await ask('LIST ROLES')).filter(isNotOfSql)],
    ['cql permissions', await ask('LIST ALL PERMISSIONS OF anna')],
    ['cql times', await ask('SELECT name, n, writetime(label) FROM shop.items')],
    ['cql index', await ask("SELECT name, n FROM shop.items WHERE label = 'stored'")],
  ];
  for (const [table, column] of [
    ['tables', 'table_name'],
    ['views', 'view_name'],
  ]) {
    const { rows } = await cql.execute(`SELECT ${column} FROM system_schema.${table} WHERE keyspace_name = 'shop'`);
    for (const row of rows) found.push([`cql shop.${row.get(0)}`, await ask(`SELECT * FROM shop.${row.get(0)}`)]);
  }
  return found;
}

async function tablesOf(sql: pg.Pool): Promise<[string, unknown][]> {
  const ask = async (text: string): Promise<unknown[]> => (await sql.query({ text, rowMode: 'array' })).rows;
  return [
    ['sql items', await ask('SELECT * FROM items ORDER BY name')],
    ['sql grants', await ask("SELECT relacl::text FROM pg_class WHERE relname = 'items'")],
    [
      'sql roles',
      await ask("SELECT rolname, rolsuper, rolcanlogin, rolconnlimit FROM pg_roles WHERE rolname !~ '^pg_' ORDER BY 1"),
    ],
    ['sql members', await ask("SELECT member::regrole::text FROM pg_auth_members WHERE roleid = 'staff'::regrole")],
    ['sql setting', await ask('SHOW work_mem')],
    ['sql default', await ask('SHOW idle_in_transaction_session_timeout')],
  ];
}
