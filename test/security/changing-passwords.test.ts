/** A password is changed while programs log in, with real nodes and drivers. */
import cassandra from 'cassandra-driver';
import { Redis } from 'ioredis';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { AdminClient } from '../../src/admin/admin-client.ts';
import { makeVerifier, verifierText } from '../../src/cluster/access/scram.ts';
import type { Cluster, ClusterNode } from '../../src/testing/index.ts';
import { createCalmCluster } from '../support/calm.ts';
import { type Result, RunningCommand, until } from '../support/command.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { hasPostgres } from '../support/probes.ts';

/** Logs in on a new connection, asks something, and hangs up. Rejects with the driver's error. */
type LogIn = (node: ClusterNode, user: string, password: string) => Promise<unknown>;

async function redis({ host, ports }: ClusterNode, username: string, password: string, ...command: string[]) {
  const client = new Redis({ host, port: ports.redisSingle, username, password, retryStrategy: () => null });
  client.on('error', () => undefined);
  const [name = 'PING', ...words] = command;
  return await client.call(name, words).finally(() => client.disconnect());
}

async function cql(node: ClusterNode, username: string, password: string, text = 'SELECT key FROM system.local') {
  const client = new cassandra.Client({
    contactPoints: [`${node.host}:${node.ports.cql}`],
    credentials: { username, password },
    policies: { loadBalancing: new cassandra.policies.loadBalancing.RoundRobinPolicy() },
    isMetadataSyncEnabled: false,
    socketOptions: { connectTimeout: DEADLINE_MS, readTimeout: DEADLINE_MS },
  });
  return await client.execute(text).finally(() => client.shutdown());
}

async function sql({ host, ports }: ClusterNode, user: string, password: string, text = 'SELECT 1') {
  const client = new pg.Client({ host, port: ports.postgres, user, password, database: 'postgres' });
  try {
    await client.connect();
    return (await client.query(text)).rows;
  } finally {
    await client.end();
  }
}

/** This path asks for a login on the node's machine too. */
async function admin({ host, ports }: ClusterNode, user: string, password: string) {
  const headers = { authorization: `Basic ${btoa(`${user}:${password}`)}`, 'content-type': 'application/json' };
  const response = await fetch(`http://${host}:${ports.admin}/api/login`, { method: 'POST', headers, body: '{}' });
  const text = await response.text();
  if (!response.ok) throw new Error(`${response.status} ${text}`);
}

const DOORS: Readonly<Record<string, LogIn>> = { redis, cql, sql, admin };
const ALL = Object.keys(DOORS);

describe.skipIf(!hasPostgres)('a cluster of three nodes', () => {
  let cluster: Cluster;
  let first: ClusterNode;

  beforeAll(async () => {
    cluster = await createCalmCluster({ nodes: 3, options: { postgres: 'on' } });
    first = cluster.nodes[0] as ClusterNode;
    for (const node of cluster.nodes) await vi.waitFor(() => sql(node, 'postgres', 'postgres'), DEADLINE_MS);
  });
  afterAll(() => cluster?.close());

  const asRoot = (text: string) => sql(first, 'postgres', 'postgres', text);
  const setUser = (...words: string[]) => redis(first, 'folkmoot', 'folkmoot', 'ACL', 'SETUSER', ...words);

  /** `folkmoot user`, with a password on its standard input. */
  function user(password: string, ...words: string[]): Promise<Result> {
    const piped = ['sh', '-c', 'echo "$NEW_PASSWORD" | "$@"', 'sh', process.execPath] as const;
    const args = ['user', ...words, `--host=${first.host}:${first.ports.admin}`];
    return new RunningCommand(args, { NEW_PASSWORD: password }, piped).ended;
  }

  async function succeeds(command: Promise<Result>): Promise<void> {
    expect(await command).toMatchObject({ code: 0, stderr: '' });
  }

  async function doorsOpenTo(name: string, password: string): Promise<string[]> {
    const open: string[] = [];
    for (const [door, logIn] of Object.entries(DOORS))
      await logIn(first, name, password).then(
        () => open.push(door),
        () => undefined,
      );
    return open;
  }

  /** Runs `step` again and again. Returns what ends that. */
  function repeat(step: () => Promise<unknown>): () => Promise<void> {
    let isOver = false;
    const ended = (async () => {
      while (!isOver) await step();
    })();
    const end = (): Promise<void> => {
      isOver = true;
      return ended;
    };
    onTestFinished(end);
    return end;
  }

  /** A program at each door of each node, which logs in again and again. */
  function startPrograms(name: string, password: string) {
    const failures: string[] = [];
    const programs = cluster.nodes.flatMap((node) =>
      Object.entries(DOORS).map(([door, logIn]) => {
        const program = { password, logins: 0 };
        const end = repeat(async () => {
          await logIn(node, name, program.password).catch((error) => failures.push(`${door}: ${error}`));
          program.logins += 1;
        });
        return Object.assign(program, { end });
      }),
    );
    /** Each has then begun and finished a login. */
    async function round(): Promise<void> {
      const before = programs.map(({ logins }) => logins);
      await until('all have logged in', () => programs.every(({ logins }, at) => logins >= (before[at] ?? 0) + 2));
    }
    return { programs, failures, round };
  }

  test.each([
    {
      way: 'the command line',
      name: 'by_command',
      begin: (name: string) => succeeds(user('new', 'passwd', name, '--overlap')),
      end: (name: string) => succeeds(user('', 'end-overlap', name)),
    },
    {
      way: 'ACL SETUSER',
      name: 'by_redis',
      begin: (name: string) => setUser(name, '>new'),
      end: (name: string) => setUser(name, '<old'),
    },
    {
      way: 'ACL SETUSER with whole lists',
      name: 'by_list',
      begin: (name: string) => setUser(name, 'resetpass', '>old', '>new'),
      end: (name: string) => setUser(name, 'resetpass', '>new'),
    },
  ])('changes a password by $way without one failed login', async ({ name, begin, end }) => {
    // PostgreSQL chooses the salt that the new password has to share.
    await asRoot(`CREATE ROLE ${name} LOGIN SUPERUSER PASSWORD 'old'`);
    const { programs, failures, round } = startPrograms(name, 'old');
    await round();
    await begin(name);
    for (const half of [programs.slice(0, 6), programs.slice(6)]) {
      await round();
      for (const program of half) program.password = 'new';
    }
    await round();
    await end(name);
    await round();
    await Promise.all(programs.map((program) => program.end()));
    expect([...new Set(failures)]).toEqual([]);
    expect([await doorsOpenTo(name, 'old'), await doorsOpenTo(name, 'new')]).toEqual([[], ALL]);
  });

  test.each([
    { name: 'sql', change: () => asRoot("ALTER ROLE sql PASSWORD 'third'") },
    { name: 'cql', change: () => cql(first, 'cassandra', 'cassandra', "ALTER ROLE cql WITH PASSWORD = 'third'") },
    { name: 'passwd', change: () => succeeds(user('third', 'passwd', 'passwd')) },
  ])('an ordinary change by $name ends both passwords at once', async ({ name, change }) => {
    await asRoot(`CREATE ROLE ${name} LOGIN SUPERUSER PASSWORD 'old'`);
    await setUser(name, '>new');
    expect(await doorsOpenTo(name, 'old')).toEqual(ALL);
    await change();
    const open = [await doorsOpenTo(name, 'old'), await doorsOpenTo(name, 'new'), await doorsOpenTo(name, 'third')];
    expect(open).toEqual([[], [], ALL]);
  });

  test('the admin port overlaps a password, and both it and Redis refuse a ready-made verifier', async () => {
    await asRoot("CREATE ROLE ready LOGIN SUPERUSER PASSWORD 'old'; CREATE ROLE donor LOGIN PASSWORD 'new'");
    const client = new AdminClient({ host: first.host, port: first.ports.admin }, DEADLINE_MS);
    const overlap = (fields: object) => client.call('POST', '/api/users', { do: 'overlap', name: 'ready', ...fields });
    await expect(overlap({ verifier: verifierText(await makeVerifier('new')) })).rejects.toThrow('only one salt');
    const listed = (await redis(first, 'folkmoot', 'folkmoot', 'ACL', 'LIST')) as string[];
    const [reference = ''] = /#\w+/.exec(listed.find((line) => line.startsWith('user donor ')) ?? '') ?? [];
    await expect(setUser('ready', reference)).rejects.toThrow('only one salt');
    expect(await doorsOpenTo('ready', 'new')).toEqual([]);
    await overlap({ password: 'new' });
    expect([await doorsOpenTo('ready', 'old'), await doorsOpenTo('ready', 'new')]).toEqual([ALL, ALL]);
    // Another change by SQL is no change of the password.
    await asRoot('ALTER ROLE ready CONNECTION LIMIT 50');
    expect((await user('', 'list')).stdout).toMatch(/ready +yes, 2 passwords overlap/);
  });

  test('SQL clients that go on with an old password lock out no right one', async () => {
    await asRoot("CREATE ROLE stale LOGIN SUPERUSER PASSWORD 'old'");
    await sql(first, 'stale', 'old');
    await asRoot("ALTER ROLE stale PASSWORD 'new'");
    let refusals = 0;
    for (let count = 0; count < 4; count += 1) repeat(() => sql(first, 'stale', 'old').catch(() => (refusals += 1)));
    await until('the allowance of the address is used up', () => refusals > 150);
    for (let count = 0; count < 5; count += 1) expect(await doorsOpenTo('stale', 'new')).toEqual(ALL);
  });
});
