/** Redis and CQL data of three real nodes through `folkmoot backup` and `restore`. The tests build on each other. */
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { AdminClient } from '../../src/admin/admin-client.ts';
import { ClusterLink } from '../../src/backup/cluster-link.ts';
import { openRepository } from '../../src/backup/repository/repository.ts';
import { type RestoreOptions, restore } from '../../src/backup/restore.ts';
import { RespError, type RespValue } from '../../src/clients/redis/resp-connection.ts';
import { encodeMessage } from '../../src/cluster/backup/messages.ts';
import type { Cluster, ClusterNode } from '../../src/testing/index.ts';
import { CqlServer } from '../../src/transfer/cassandra/server.ts';
import { CALM, createCalmCluster } from '../support/calm.ts';
import { folkmoot, killCommands, RunningCommand } from '../support/command.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { DEADLINE_MS } from '../support/deadline.ts';

const PATIENT = { timeout: 240_000 };
const WAIT = { timeout: DEADLINE_MS, interval: 100 };
const OPTIONS = { ...CALM, postgres: 'off' };
const LONG_KEY = 'k'.repeat(3_000);
const MEMBERS = Array.from({ length: 3_000 }, (_, i) => [String(i), `member ${i}`]).flat();
const folder = mkdtempSync(join(tmpdir(), 'folkmoot-backup-'));
const backups = join(folder, 'backups');

let source: Cluster;
let target: Cluster;
let fresh: ClusterNode;
let firstSeal = '';
let stateAtEnd: unknown;

const hostOf = ({ host, ports }: ClusterNode): string => `--host=${host}:${ports.admin}`;
const adminOf = ({ host, ports }: Pick<ClusterNode, 'host' | 'ports'>) =>
  new AdminClient({ host, port: ports.admin }, 60_000);

async function redis({ host, ports }: ClusterNode, ...commands: (string | string[])[]): Promise<RespValue[]> {
  const client = connectRedis({ host, port: ports.redisSingle }, 60_000);
  onTestFinished(() => client.close());
  const replies: RespValue[] = [];
  for (const command of commands) {
    const reply = await client.send(...(Array.isArray(command) ? command : command.split(' ')));
    if (reply instanceof RespError) throw new Error(JSON.stringify(reply));
    replies.push(reply);
  }
  return replies;
}

function cql({ host, ports }: ClusterNode, login = ''): CqlServer {
  const server = new CqlServer(`cassandra://${login}${host}:${ports.cql}`);
  onTestFinished(() => server.close());
  return server;
}

async function fill(node: ClusterNode): Promise<void> {
  await redis(
    node,
    'SET cart:1 first EX 90000',
    `SET ${LONG_KEY} long`,
    'SETRANGE big 3000000 end',
    // Makes one large entry of the pieces.
    'BITOP OR big big',
    ['ZADD', 'cart:ranks', ...MEMBERS],
    'XADD events 1-1 a b',
    'XGROUP CREATE events workers 0',
    ['FUNCTION', 'LOAD', 'REPLACE', "#!lua name=lib\nredis.register_function('seven', function() return 7 end)"],
    'CONFIG SET notify-keyspace-events Kg',
    'SELECT 3',
    'HSET cart:3 a b',
  );
  const server = cql(node);
  for (const text of [
    "CREATE KEYSPACE shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
    'CREATE TYPE shop.place (city text)',
    'CREATE TABLE shop.t (k int PRIMARY KEY, v int, p frozen<place>)',
    'CREATE INDEX ON shop.t (v)',
    'CREATE MATERIALIZED VIEW shop.by_v AS SELECT * FROM shop.t WHERE v IS NOT NULL AND k IS NOT NULL PRIMARY KEY (v, k)',
    "CREATE ROLE anna WITH LOGIN = true AND PASSWORD = 'secret'",
    'GRANT SELECT ON KEYSPACE shop TO anna',
    ...Array.from(
      { length: 20 },
      (_, k) => `INSERT INTO shop.t (k, v, p) VALUES (${k}, ${k % 2}, {city: 'Oulu'}) USING TTL 90000`,
    ),
  ])
    await server.change(text);
}

async function stateOf(node: ClusterNode): Promise<unknown> {
  const server = cql(node, 'anna:secret@');
  const rows = await server.json('k, v, p, writetime(v) FROM shop.t WHERE v = 1');
  expect(await server.json('k FROM shop.by_v WHERE v = 1')).toHaveLength(rows.length);
  const reads = [
    'DBSIZE',
    'GET cart:1',
    'PEXPIRETIME cart:1',
    `GET ${LONG_KEY}`,
    'GETRANGE big -3 -1',
    'ZRANGE cart:ranks 2000 2002',
  ];
  return [
    rows,
    await redis(
      node,
      ...reads,
      'XINFO GROUPS events',
      'FCALL seven 0',
      'CONFIG GET notify-keyspace-events',
      'SELECT 3',
      'HGETALL cart:3',
    ),
  ];
}

/** In this process, where every request is sent twice and the restore breaks off after `loads` batches. Resolves with those sent. */
async function restoreHere(options: Partial<RestoreOptions>, loads = Number.POSITIVE_INFINITY): Promise<string[]> {
  const link = await ClusterLink.open({ first: adminOf(fresh), clientOf: adminOf });
  const ask = link.ask.bind(link);
  const sent: string[] = [];
  const broken = new Error('broken off');
  link.ask = async (name, args, where) => {
    const loadsKeys = name === 'load' || name === 'restore-stage';
    if ((loadsKeys || name === 'restore-apply') && sent.length >= loads) throw broken;
    if (loadsKeys) sent.push(JSON.stringify(args));
    await ask(name, args, where);
    return ask(name, args, where);
  };
  const repository = await openRepository({ target: backups }, { create: false });
  await restore({ link, repository, selection: { kind: 'whole' }, report: () => undefined, ...options }).catch(
    (error) => {
      if (error !== broken) throw error;
    },
  );
  return sent;
}

beforeAll(async () => {
  source = await createCalmCluster({ nodes: 3, tablets: 3, options: OPTIONS });
}, PATIENT.timeout);

afterAll(async () => {
  await killCommands();
  await source?.close();
  await target?.close();
  rmSync(folder, { recursive: true, force: true });
});

test('a continuous backup outlives the node that it talks to, and resumes its chain', PATIENT, async () => {
  const [first, second] = source.nodes as [ClusterNode, ClusterNode];
  const follow = (node: ClusterNode) =>
    new RunningCommand(['backup', backups, hostOf(node), '--follow', '--seal-every-ms=300', '--max-pause-ms=1000']);
  const stop = async (command: RunningCommand): Promise<void> => {
    command.signal('SIGTERM');
    expect(await command.ended).toMatchObject({ code: 0, stderr: '' });
  };
  await fill(first);
  const backup = follow(first);
  await backup.printed(/saved \S+: full backup/);
  firstSeal = /saved (\S+): full/.exec(backup.stdout)?.[1] ?? '';
  // A time names the first seal only if no later one shares its millisecond.
  await backup.printed(/restore point 3 of/);

  await source.kill(first);
  await vi.waitFor(() => redis(second, 'SET cart:1 second KEEPTTL', 'ZREMRANGEBYSCORE cart:ranks 0 99'), WAIT);
  await backup.printed(new RegExp(`restore point ${backup.stdout.split('saved ').length + 1} of`));
  await stop(backup);

  await vi.waitFor(() => cql(second).change('DELETE FROM shop.t WHERE k = 1'), WAIT);
  stateAtEnd = await vi.waitFor(() => stateOf(second), WAIT);
  const resumed = follow(second);
  await resumed.printed(/restore point \d+ of/);
  await stop(resumed);
  expect(resumed.stdout).not.toContain('full backup');
  await source.close();
});

test('an interrupted restore keeps clients out, across a restart too, until it has been resumed', PATIENT, async () => {
  target = await createCalmCluster({
    nodes: 1,
    tablets: 5,
    options: { ...OPTIONS, 'admin-trust': 'none' },
  });
  fresh = target.nodes[0] as ClusterNode;
  const scratch = join(folder, 'scratch');
  const before = await restoreHere({ scratch }, 1);
  await target.kill(fresh);
  await target.start(fresh);
  await expect(redis(fresh, 'GET cart:1')).rejects.toThrow('LOADING');
  expect(await adminOf(fresh).ready()).toBe(false);
  expect((await adminOf(fresh).status()).restoring).toBe('everything');
  await expect(restoreHere({ time_ms: Date.parse(firstSeal) })).rejects.toThrow('holds an unfinished restore');

  const after = await restoreHere({ scratch, compares: true });
  expect(after.filter((batch) => before.includes(batch))).toEqual([]);
  expect(readdirSync(scratch)).toEqual([]);
  expect(await vi.waitFor(() => stateOf(fresh), WAIT)).toEqual(stateAtEnd);
  await expect(restoreHere({})).rejects.toThrow('the cluster is not empty');
});

test('a keyspace comes back as of an earlier time, under another name, all at once', PATIENT, async () => {
  const server = cql(fresh);
  await expect(restoreHere({ selection: { kind: 'keyspace', name: 'shop', as: 'shop' } })).rejects.toThrow(
    'already has a keyspace shop',
  );
  await restoreHere({ selection: { kind: 'keyspace', name: 'shop', as: 'earlier' } }, 2);
  await expect(server.json('k FROM earlier.t')).rejects.toThrow('earlier');

  const result = await folkmoot(
    'restore',
    backups,
    hostOf(fresh),
    `--time=${firstSeal}`,
    '--keyspace=shop',
    '--as=earlier',
  );
  expect(result).toMatchObject({ code: 0, stdout: expect.stringContaining('giving up the unfinished restore') });
  await server.change('INSERT INTO earlier.t (k, v) VALUES (100, 1)');
  await vi.waitFor(async () => {
    for (const table of ['t', 'by_v'])
      expect(await server.json(`k FROM earlier.${table} WHERE v = 1`)).toHaveLength(11);
  }, WAIT);
  expect(await stateOf(fresh)).toEqual(stateAtEnd);
});

test('keys that match come back, and overwrite only when asked to', PATIENT, async () => {
  const keys = (replaces: boolean) =>
    restoreHere({
      selection: { kind: 'keys', pattern: 'cart:*', replaces, from: 'all' },
      time_ms: Date.parse(firstSeal),
    });
  const state = () =>
    redis(fresh, 'STRLEN cart:1', 'ZCOUNT cart:ranks -inf +inf', 'EXISTS big', 'SELECT 3', 'HLEN cart:3');
  await redis(fresh, 'DEL big', 'SELECT 3', 'DEL cart:3');
  await keys(false);
  expect(await state()).toEqual(['second'.length, 2_900, 0, 'OK', 1]);
  await keys(true);
  expect(await state()).toEqual(['first'.length, 3_000, 0, 'OK', 1]);
});

test('malformed requests are refused, and the node goes on', PATIENT, async () => {
  const admin = adminOf(fresh);
  const { clusterId } = await admin.status();
  await expect(admin.exchangeBytes('/api/backup/seal', Buffer.from('?'))).rejects.toThrow('cannot be read');
  for (const name of [
    'none',
    'seal',
    'hold',
    'release',
    'base',
    'log',
    'logs',
    'keep-here',
    'load',
    'restore-begin',
    'restore-tablets',
    'restore-stage',
    'restore-apply',
    'base-take',
    'restore-publish',
    'restore-finish',
  ]) {
    for (const args of [null, { tablet: 2 }, [{}]]) {
      await expect(
        admin.exchangeBytes(`/api/backup/${name}`, encodeMessage({ clusterId, args })),
        name,
      ).rejects.toThrow();
    }
  }
  expect(await redis(fresh, 'SET after all')).toEqual(['OK']);
  expect(fresh.crashes).toEqual([]);
});
