/** The one cluster of a test of upgrades: three nodes with TLS, users, all doors, two SQL groups and a running backup. */
import { readFileSync } from 'node:fs';
import { chmod } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { expect, vi } from 'vitest';
import { AdminClient } from '../../src/admin/admin-client.ts';
import type { DoctorReport } from '../../src/admin/doctor/checkup.ts';
import { openRepository } from '../../src/backup/repository/repository.ts';
import { freeAddresses, type NodeAddress } from '../../src/node/launch/addresses.ts';
import { makeCertificates } from '../../src/node/tls/make-certificates.ts';
import { RunningCommand } from './command.ts';
import { DEADLINE_MS } from './deadline.ts';
import { hasPostgres } from './probes.ts';
import { SearchedNotes } from './searched-notes.ts';
import { StartedNodes } from './started-nodes.ts';
import { withDoors } from './with-doors.ts';

export const POLL = { timeout: DEADLINE_MS, interval: 200 };
export const THIS_BUILD = undefined;
export const KEYS = [0, 1, 2, 3, 4, 5, 6, 7];

const notes = new SearchedNotes();
export let nodes: StartedNodes;
export let members: NodeAddress[];
export let spares: [NodeAddress, NodeAddress];
export let steps = 0;

export const member = (node: number) => members[node] as NodeAddress;
export const folder = (name: string) => join(dirname(nodes.dataOf(0)), name);
const caFile = () => folder('certificates/ca.crt');
export const doorsOf = (at: NodeAddress, database = 'postgres') => ({ ...at, ca: readFileSync(caFile()), database });
export const statusOf = ({ host, ports }: NodeAddress) =>
  new AdminClient({ host, port: ports.admin, ca: readFileSync(caFile()) }, DEADLINE_MS).status();
export const command = (script: string | undefined, { host, ports }: NodeAddress, ...args: string[]) =>
  new RunningCommand([...args, `--host=${host}:${ports.admin}`, `--ca=${caFile()}`], {}, undefined, script).ended;
export const withNotes = (at: NodeAddress, action: keyof SearchedNotes) =>
  withDoors(doorsOf(at), 'admin', (redis) => notes[action](redis));
export const finish = (at: NodeAddress) => command(THIS_BUILD, at, 'upgrade', 'finish');
export const tlsOf = ({ host }: NodeAddress) => `--tls-dir=${folder(`certificates/${host}`)}`;
export const refusal = (text: RegExp) => ({ code: 1, stderr: expect.stringMatching(text) });

/** In the database of the second group; resolves with the number of rows. */
function inShop(at: NodeAddress, statement: string): Promise<number | null | undefined> {
  return withDoors(doorsOf(at, 'shop'), 'admin', (_redis, _cql, sql) =>
    vi.waitFor(async () => (await sql?.query(statement))?.rowCount, POLL),
  );
}

/** What each step adds to a large hash, set and sorted set. They get pages at version 7, while they are written. */
function membersOf(step: number): string[] {
  return Array.from({ length: 150 }, (_, at) => `${step}:${at}`);
}

/** A new user writes through every door. */
export async function write(at: NodeAddress): Promise<void> {
  const step = ++steps;
  const user = `user${step}`;
  await withDoors(doorsOf(at), 'admin', (_redis, cql) =>
    cql.execute(`CREATE ROLE ${user} WITH LOGIN = true AND SUPERUSER = true AND PASSWORD = '${user}-secret'`),
  );
  const inFirstGroup = withDoors(doorsOf(at), user, async (redis, cql, sql) => {
    await Promise.all(
      KEYS.flatMap((id) => [
        redis.incr(`count:${id}`),
        redis.hset(`hash:${id}`, user, 'x'.repeat(1_000)),
        redis.eval("return redis.call('RPUSH', KEYS[1], 'x')", 1, `list:${id}`),
        redis.xadd(`stream:${id}`, '*', 'by', user),
        cql.execute(`INSERT INTO k.t (id, price, step, tags) VALUES (${id}, 1.50, ${step}, ['a']) USING TTL 9999`),
      ]),
    );
    const added = membersOf(step);
    await Promise.all([
      redis.hset('large:hash', ...added.flatMap((name) => [name, name])),
      redis.sadd('large:set', ...added),
      redis.zadd('large:zset', ...added.flatMap((name, place) => [place * 1_000 + step, name])),
    ]);
    await vi.waitFor(async () => sql?.query(`INSERT INTO t VALUES (${step}) ON CONFLICT DO NOTHING`), POLL);
  });
  await Promise.all([inFirstGroup, inShop(at, `INSERT INTO t VALUES (${step}) ON CONFLICT DO NOTHING`)]);
}

export async function check(at: NodeAddress, count = steps): Promise<void> {
  const inFirstGroup = withDoors(doorsOf(at), `user${count}`, async (redis, cql, sql) => {
    const checkKey = async (id: number): Promise<void> => {
      const sizes = [
        redis.get(`count:${id}`),
        redis.hlen(`hash:${id}`),
        redis.llen(`list:${id}`),
        redis.xlen(`stream:${id}`),
      ];
      expect((await Promise.all(sizes)).map(Number)).toEqual(sizes.map(() => count));
      const { rows } = await cql.execute(`SELECT price, tags FROM k.t WHERE id = ${id} AND price = 1.5`);
      expect(rows.map((row) => row.values().join())).toEqual(Array(count).fill('1.50,a'));
    };
    await Promise.all(KEYS.map(checkKey));
    const bySteps = Array.from({ length: count }, (_, before) => membersOf(before + 1));
    const byScore = membersOf(1).flatMap((_, place) => bySteps.map((added) => added[place] as string));
    expect(await redis.zrange('large:zset', 0, '-1')).toEqual(byScore);
    expect(await redis.hmget('large:hash', ...byScore)).toEqual(byScore);
    expect((await redis.smembers('large:set')).sort()).toEqual(byScore.toSorted());
    expect(byScore).toContain(await redis.srandmember('large:set'));
    if (sql) await vi.waitFor(async () => expect((await sql.query('SELECT * FROM t')).rowCount).toBe(count), POLL);
  });
  const [rows] = await Promise.all([inShop(at, 'SELECT * FROM t'), inFirstGroup]);
  if (hasPostgres) expect(rows).toBe(count);
}

export function start(node: number, script: string | undefined, ...flags: string[]): RunningCommand {
  const pace = ['--seal-every-ms=3000', '--max-pause-ms=2000'];
  nodes.script = script;
  return nodes.start(
    node,
    member(node),
    members,
    tlsOf(member(node)),
    `--backup-to=${folder('backups')}`,
    ...pace,
    ...flags,
  );
}

export function startAlone(
  node: number,
  at: NodeAddress,
  script: string | undefined,
  ...flags: string[]
): Promise<void> {
  nodes.script = script;
  return nodes.start(node, at, [at], tlsOf(at), ...flags).ready(DEADLINE_MS);
}

/** One after the other, and each is written through. The next node reads all that was written so far, and searches. */
export async function roll(some: readonly number[], script: string | undefined, ...flags: string[]): Promise<void> {
  for (const node of some) {
    await nodes.stop(node);
    await start(node, script, ...flags).ready(DEADLINE_MS);
    await write(member(node));
    await withNotes(member(node), 'edit');
    const next = member((node + 1) % 3);
    await Promise.all([check(next), withNotes(next, 'check')]);
  }
}

/** Until the running backup has all that was written so far; resolves with the time of that restore point. */
export function untilBackedUp(): Promise<number> {
  const now_ms = Date.now();
  return vi.waitFor(async () => {
    const repository = await openRepository({ target: folder('backups') }, { create: false });
    const seal = (await repository.seals()).find(({ time_ms }) => time_ms > now_ms);
    if (seal === undefined) throw new Error('no new restore point');
    return seal.time_ms;
  }, POLL);
}

/** The problems by code. */
export async function versionFindings(at: NodeAddress): Promise<Record<string, string>> {
  const { findings } = JSON.parse((await command(THIS_BUILD, at, 'doctor', '--json')).stdout) as DoctorReport;
  return Object.fromEntries(findings.filter(({ code }) => code.includes('version')).map((f) => [f.code, f.problem]));
}

/** `release`: its `folkmoot` command. */
export async function formCluster(release: string): Promise<void> {
  const access = ['--auth=on', '--superuser=admin', '--superuser-password=admin-secret'];
  nodes = await StartedNodes.make(`--postgres=${hasPostgres ? 'on' : 'off'}`, '--tablets=3', ...access);
  // PostgreSQL may run under another account.
  await chmod(folder(''), 0o755);
  const addresses = await freeAddresses(5);
  members = addresses.slice(0, 3);
  spares = addresses.slice(3) as typeof spares;
  await makeCertificates({
    folder: folder('certificates'),
    hosts: addresses.map(({ host }) => host),
    days: 90,
  });
  await Promise.all(members.map((_, node) => start(node, release).ready(DEADLINE_MS)));
  await withDoors(doorsOf(member(0)), 'admin', async (_redis, cql, sql) => {
    await cql.execute("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}");
    await cql.execute(
      'CREATE TABLE k.t (id int, price decimal, step int, tags list<text>, PRIMARY KEY (id, price, step))',
    );
    await vi.waitFor(async () => sql?.query('CREATE TABLE IF NOT EXISTS t (step int PRIMARY KEY)'), POLL);
    await sql?.query('CREATE DATABASE shop');
  });
  await inShop(member(0), 'CREATE TABLE IF NOT EXISTS t (step int PRIMARY KEY)');
  if (hasPostgres) expect(await command(release, member(0), 'pg', 'move', 'shop')).toMatchObject({ code: 0 });
  await write(member(0));
  await withNotes(member(0), 'create');
}
