/** The console's service on a cluster of one living node and one dead one. */
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import type { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { findingsOf } from '../admin/doctor/findings.ts';
import { silentLogger } from '../base/log.ts';
import { TestClock } from '../base/test-clock.test-support.ts';
import { RequestMonitor } from '../doors/common/request-monitor.ts';
import type { ConsoleNode } from './console-node.ts';
import { ConsoleService } from './console-service.ts';
import { DoorQueries } from './query/door-queries.ts';
import { IDLE_WORKINGS, largeStatus } from './statuses.test-support.ts';

let dataFolder: string;
let calls = 0;
beforeEach(async () => {
  dataFolder = await mkdtemp(join(tmpdir(), 'folkmoot-console-'));
  calls = 0;
});
afterEach(() => rm(dataFolder, { recursive: true, force: true }));

function serviceWith(parts: Partial<ConsoleNode> = {}): ConsoleService {
  const handlers = new Map<object, (argument: unknown) => unknown>();
  const rpc = {
    serve: (procedure: object, handler: (argument: unknown) => unknown) => handlers.set(procedure, handler),
    call: async (_node: number, procedure: object, argument: unknown) => {
      calls += 1;
      return handlers.get(procedure)?.(argument);
    },
  };
  const nodes = [1, 2].map((id) => ({ id, name: `node-${id}`, alive: id === 1 }));
  return new ConsoleService({
    cluster: {
      clock: new TestClock(),
      rpc,
      view: () => ({ nodes, tablets: [] }),
      backup: { health: { state: 'none', lastSeal: null, schedules: [] } },
    },
    doors: [],
    logger: silentLogger,
    dataFolder,
    disk: () => null,
    status: () => largeStatus(3, 6),
    checkup: async () => ({ vitals: [] }),
    postgresCheckups: async () => [],
    takeoverObstacles: async () => [],
    workings: () => IDLE_WORKINGS,
    moves: async () => [],
    redisDatabases: () => [],
    setDrained: async () => undefined,
    ...parts,
  } as unknown as ConsoleNode);
}

test('those who ask for the same history share an answer, and few different ones may wait', async () => {
  const service = serviceWith();
  await Promise.all(Array.from({ length: 50 }, () => service.history(60_000)));
  expect(calls).toBe(1);
  const outcomes = await Promise.allSettled(Array.from({ length: 50 }, (_, at) => service.history(60_000 * (at + 1))));
  expect(outcomes.at(-1)).toMatchObject({ reason: { code: 'OVERLOADED' } });
  expect((await service.history(60_000)).missing).toEqual(['node-2']);
});

test('a death is not hidden by hundreds of later refusals', async () => {
  const start_ms = Date.now() - 86_400_000;
  const events = Array.from({ length: 601 }, (_, at) =>
    JSON.stringify({ at_ms: start_ms + at * 20_000, kind: at === 0 ? 'node-down' : 'refused', subject: 'a', count: 1 }),
  );
  await mkdir(join(dataFolder, 'history'));
  const day = new Date(start_ms).toISOString().slice(0, 10);
  await writeFile(join(dataFolder, 'history', `events-${day}.jsonl`), `${events.join('\n')}\n`);
  const told = (await serviceWith().history(2 * 86_400_000)).events;
  expect([told.length, told[0]?.at_ms, told.at(-1)?.kind]).toEqual([500, start_ms + 600 * 20_000, 'node-down']);
});

test('what release 0.5 has stored is read, with a gap for what it did not record', async () => {
  const at_ms = Date.now() - 1_800_000;
  const doors = [{ door: 'redis', requests: 600, rejected: 0, failed: 0, durations: [] }];
  const stored = { at_ms, span_ms: 60_000, cpu_ms: 1, memory_bytes: 1, diskFree_bytes: null, doors };
  await mkdir(join(dataFolder, 'history'));
  const day = new Date(at_ms).toISOString().slice(0, 10);
  await writeFile(join(dataFolder, 'history', `samples-${day}.jsonl`), `${JSON.stringify(stored)}\n`);
  const [first] = (await serviceWith().history(3_600_000)).points;
  expect([first?.doors.redis?.requests_per_s, first?.workings]).toEqual([10, undefined]);
});

test('a standby shows what would keep it from taking over, until it is promoted', async () => {
  const obstacle = { problem: 'the standby has no --backup-to', cure: '', isBlocking: true };
  const codes = async (standby: object | undefined, takeoverObstacles = async () => [obstacle]): Promise<string[]> => {
    const status = () => ({ ...largeStatus(3, 6), standby });
    const service = serviceWith({ status, takeoverObstacles } as unknown as ConsoleNode);
    return JSON.parse(await service.live('', false)).findings.map(({ code }: { code: string }) => code);
  };
  const following = { phase: 'following', state: 'following', target: '/backups', point_ms: 1, lag_ms: 0, reason: '' };
  expect(await codes(following)).toContain('standby-unready');
  expect(await codes({ ...following, phase: 'primary' })).not.toContain('standby-unready');
  expect(await codes(following, () => Promise.reject(new Error('no quorum')))).not.toContain('standby-unready');
});

test.each([
  ['fails', () => Promise.reject(new Error('too many clients'))],
  ['hangs', () => new Promise<never>(() => undefined)],
])('a PostgreSQL that %s is named as missing', async (_how, queryPostgres) => {
  expect(await serviceWith({ queryPostgres }).causes()).toMatchObject({ missingPostgres: ['node-1'] });
});

test.each([
  ["ALTER ROLE a PASSWORD 'se''cret'", 'ALTER ROLE a PASSWORD ***'],
  ['create user a password /* new */ $x$secr', 'create user a password /* new */ ***'],
  ["SELECT dblink('host=a password=secret', '')", "SELECT dblink('host=a password***"],
  ["SELECT dblink('postgres://a:secret@b/c', '')", "SELECT dblink('postgres://a:***@b/c', '')"],
  ["SELECT 'plain', password FROM users", "SELECT 'plain', password FROM users"],
])('the statement %s is shown without passwords', async (statement, shown) => {
  const service = serviceWith({ queryPostgres: async () => [['1', 'a', 'b', 'active', '2000', statement]] });
  expect((await service.causes()).transactions[0]?.statement).toBe(shown);
});

test('clients are ranked by their recent requests, not by their connections or their past', async () => {
  const clientAt = (address: string, requests: number) => ({
    connection: {},
    address,
    library: '',
    user: '',
    requests,
  });
  const busy = clientAt('busy', 0);
  const clients = [clientAt('many', 1e6), clientAt('many', 1e6), busy];
  const door = { name: 'redis', state: 'closed', activity: () => ({ clients, slow: [], hotKeys: [] }) };
  const service = serviceWith({ doors: [door], queryPostgres: async () => [] } as unknown as ConsoleNode);
  const first = async () => {
    busy.requests += 100;
    return (await service.causes()).clients[0]?.address;
  };
  expect(await first()).toBe('many');
  await expect.poll(first, { timeout: 25_000 }).toBe('busy');
});

test('the rates of the overview say whose part is missing', async () => {
  expect(JSON.parse(await serviceWith().live('', false)).missing).toEqual(['node-2']);
});

test('a drain tells how many tablets the node still leads', async () => {
  expect(await serviceWith().setDrained(1, true)).toBe(2);
});

test("one user's commands leave room for another's", async () => {
  const sockets: Socket[] = [];
  const door = { name: 'postgres', state: 'serving', connect: (socket: Socket) => sockets.push(socket) };
  const queries = new DoorQueries({ doors: [door] } as unknown as ConsoleNode);
  const run = (user: string) => queries.run('postgres', { text: 'SELECT 1' }, user, '').catch(({ code }) => code);
  const outcomes = [...Array.from({ length: 16 }, () => run('anna')), run('bert')];
  for (const socket of sockets) socket.destroy();
  expect((await Promise.all(outcomes)).slice(-2)).toEqual(['OVERLOADED', 'UNAVAILABLE']);
});

test('a drain waits until the new leaders are heard of', async () => {
  const statuses = [largeStatus(3, 6)];
  const service = serviceWith({ status: () => statuses.pop() ?? largeStatus(3, 0) });
  expect(await service.setDrained(1, true)).toBe(0);
});

test('statements are added up and ranked for each door, and show no password', async () => {
  const costs = () => [
    { text: 'GET', calls: 9, total_ms: 1 },
    { text: 'EVAL', calls: 1, total_ms: 2 },
  ];
  const rows = [
    ['shop', "ALTER ROLE a PASSWORD 'first'", '1', '2'],
    ['shop', "ALTER ROLE a PASSWORD 'second'", '1', '3'],
    [null, null, null, null],
  ];
  const doors = [{ name: 'redis', state: 'closed', costs }] as unknown as ConsoleNode['doors'];
  expect(await serviceWith({ doors, queryPostgres: async () => rows }).statements()).toMatchObject({
    costs: [{ text: 'EVAL' }, { text: 'GET' }, { text: 'ALTER ROLE a PASSWORD ***', calls: 2, total_ms: 5 }],
    missing: ['node-2'],
    uncountedPostgres: ['node-1'],
  });
});

function serviceThatTimed(...durations_ms: number[]): ConsoleService {
  const monitor = new RequestMonitor();
  // Before the service's first reading, so it is in no span.
  monitor.took(4_900);
  const doors = [{ name: 'redis', state: 'serving', traffic: () => ({ requests: 1, connections: 1, monitor }) }];
  const service = serviceWith({ doors } as unknown as ConsoleNode);
  for (const duration_ms of durations_ms) monitor.took(duration_ms);
  return service;
}

test.each([
  [[1, 1, 2_100], 2_100],
  [[1_900, 2_100, 2_300], 2_200],
  [[60_000], 60_000],
])('the p99 of requests of %j ms is no more than the slowest', async (durations_ms, p99_ms) => {
  // The only sample lasts a millisecond, so a tick of the clock would put it after the span that is asked for.
  const still = vi.spyOn(TestClock.prototype, 'wall_ms').mockReturnValue(Date.now());
  onTestFinished(() => still.mockRestore());
  const { points } = await serviceThatTimed(...durations_ms).history(60_000);
  expect(points.at(-1)?.doors.redis?.p99_ms).toBe(p99_ms);
});

test('the overview has a latency also when no request was timed since its last look', async () => {
  const service = serviceThatTimed(3);
  await expect.poll(async () => JSON.parse(await service.live('', false)).doors.redis).toMatchObject({ p50_ms: 3 });
});

test('a forwarded command is not blamed on a client that has connected after it', async () => {
  const slow = [30, 10].map((at_ms) => ({
    at_ms,
    took_ms: 1,
    text: 'GET a',
    client: '',
    origin: { node: 1, lane: 7 },
  }));
  const door = {
    name: 'redis',
    state: 'closed',
    activity: () => ({ clients: [], hotKeys: [], slow }),
    clientsOfLanes: () => [{ lane: 7, client: '127.0.0.1:1', connectedAt_ms: 20 }],
  };
  const service = serviceWith({ doors: [door], queryPostgres: async () => [] } as unknown as ConsoleNode);
  expect((await service.causes()).slow).toMatchObject([
    { client: '127.0.0.1:1', via: 'node-1' },
    { client: '', via: 'node-1' },
  ]);
});

test('the shared overview hides the values of `pg set` from an ordinary user, and only from that user', async () => {
  const postgres = { servers: [], voters: [], overrides: [], settings: { 'app.jwt_secret': 'sesame' } };
  const service = serviceWith({ status: () => ({ ...largeStatus(3, 6), postgres }) } as unknown as ConsoleNode);
  expect(await service.live('', true)).not.toContain('sesame');
  expect(await service.live('', false)).toContain('sesame');
});

test('the overview finds what doctor finds, and says so when PostgreSQL has not answered', async () => {
  const group = { availability: 'serving', primary: 1, servers: [], voters: [], overrides: [], settings: {} };
  const status = { ...largeStatus(3, 6), postgres: group };
  const full = { database: 0, size_bytes: 9, limit_bytes: 8, hasOwnLimit: true, isFull: true, policy: 'noeviction' };
  const checkup = { now_ms: 0, status, vitals: [], lastSeal_ms: null, redisDatabases: [full] };
  const blocking = [{ pid: 7, user: 'anna', database: 'shop', age_s: 9, isIdle: true, waiting: 1 }];
  const servers = [{ node: 1, name: 'node-1', missing: [], unloaded: ['pg_cron'] }];
  const postgres = [{ group: 1, servers, unguarded: [], isCronStopped: false, blocking, unchecked: [] }];
  const codesOf = (findings: readonly { code: string }[]) => findings.map(({ code }) => code);
  const shown = async (postgresCheckups: () => Promise<unknown>) => {
    const node = { status: () => status, checkup: async () => checkup, postgresCheckups } as unknown as ConsoleNode;
    return codesOf(JSON.parse(await serviceWith(node).live('', false)).findings);
  };
  const found = codesOf(findingsOf({ ...checkup, postgres } as never));
  expect(found).toEqual(
    expect.arrayContaining(['postgres-transaction-blocks', 'postgres-library-unloaded', 'redis-full']),
  );
  expect(await shown(async () => postgres)).toEqual(found);
  expect(await shown(() => new Promise(() => undefined))).toContain('postgres-unchecked');
});
