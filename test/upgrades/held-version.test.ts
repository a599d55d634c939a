/** From release 0.4 to this build with the cluster version held, back to 0.4, and on to version 5; with TLS, users, two SQL groups and a running backup. */
import { readFileSync } from 'node:fs';
import { chmod, cp } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { AdminClient } from '../../src/admin/admin-client.ts';
import type { DoctorReport } from '../../src/admin/doctor/checkup.ts';
import { openRepository } from '../../src/backup/repository/repository.ts';
import { OPTIONS } from '../../src/base/options.ts';
import { NEWEST_VERSION } from '../../src/cluster/cluster-version.ts';
import { readIdentity, saveIdentity } from '../../src/cluster/membership/identity.ts';
import { freeAddresses, type NodeAddress } from '../../src/node/launch/addresses.ts';
import { RealDisk } from '../../src/node/real-disk.ts';
import { makeCertificates } from '../../src/node/tls/make-certificates.ts';
import { CALM } from '../support/calm.ts';
import { RunningCommand } from '../support/command.ts';
import { stalledAt, untilMigrated } from '../support/migration.ts';
import { hasPostgres } from '../support/probes.ts';
import { buildRelease, hasRelease, needsRelease } from '../support/released-build.ts';
import { SearchedNotes } from '../support/searched-notes.ts';
import { StartedNodes } from '../support/started-nodes.ts';
import { withDoors } from '../support/with-doors.ts';

const WAIT_MS = 120_000;
const POLL = { timeout: WAIT_MS, interval: 200 };
const HOLD = '--hold-cluster-version=4';
const THIS_BUILD = undefined;
const KEYS = [0, 1, 2, 3, 4, 5, 6, 7];
/** So much in each of these keys takes a migration more than one step. */
const BALLAST = 'b'.repeat(700_000);

const notes = new SearchedNotes();
let nodes: StartedNodes;
let members: NodeAddress[];
let spares: [NodeAddress, NodeAddress];
let release: string;
let steps = 0;
/** A restore point that this build has made at version 4. */
let heldSeal: { time_ms: number; steps: number };

const member = (node: number) => members[node] as NodeAddress;
const folder = (name: string) => join(dirname(nodes.dataOf(0)), name);
const caFile = () => folder('certificates/ca.crt');
const doorsOf = (at: NodeAddress, database = 'postgres') => ({ ...at, ca: readFileSync(caFile()), database });
const statusOf = ({ host, ports }: NodeAddress) =>
  new AdminClient({ host, port: ports.admin, ca: readFileSync(caFile()) }, WAIT_MS).status();
const command = (script: string | undefined, { host, ports }: NodeAddress, ...args: string[]) =>
  new RunningCommand([...args, `--host=${host}:${ports.admin}`, `--ca=${caFile()}`], {}, undefined, script).ended;
const withNotes = (at: NodeAddress, action: keyof SearchedNotes) =>
  withDoors(doorsOf(at), 'admin', (redis) => notes[action](redis));
const finish = (at: NodeAddress) => command(THIS_BUILD, at, 'upgrade', 'finish');
const tlsOf = ({ host }: NodeAddress) => `--tls-dir=${folder(`certificates/${host}`)}`;
const refusal = (text: RegExp) => ({ code: 1, stderr: expect.stringMatching(text) });

/** In the database of the second group; resolves with the number of rows. */
function inShop(at: NodeAddress, statement: string): Promise<number | null | undefined> {
  return withDoors(doorsOf(at, 'shop'), 'admin', (_redis, _cql, sql) =>
    vi.waitFor(async () => (await sql?.query(statement))?.rowCount, POLL),
  );
}

/** A new user writes through every door. */
async function write(at: NodeAddress): Promise<void> {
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
    await vi.waitFor(async () => sql?.query(`INSERT INTO t VALUES (${step}) ON CONFLICT DO NOTHING`), POLL);
  });
  await Promise.all([inFirstGroup, inShop(at, `INSERT INTO t VALUES (${step}) ON CONFLICT DO NOTHING`)]);
}

async function check(at: NodeAddress, count = steps): Promise<void> {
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
    if (sql) await vi.waitFor(async () => expect((await sql.query('SELECT * FROM t')).rowCount).toBe(count), POLL);
  });
  const [rows] = await Promise.all([inShop(at, 'SELECT * FROM t'), inFirstGroup]);
  if (hasPostgres) expect(rows).toBe(count);
}

function start(node: number, script: string | undefined, ...flags: string[]): RunningCommand {
  // On a crowded machine every node looks busy, and a full backup would rest nine tenths of the time.
  const pace = ['--seal-every-ms=3000', '--max-pause-ms=2000', '--copy-percent=100'];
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

function startStalled(node: number, where: 'start' | 'middle'): Promise<void> {
  nodes.env = stalledAt(where);
  const started = start(node, THIS_BUILD, HOLD);
  nodes.env = {};
  return started.ready(WAIT_MS);
}

function startAlone(node: number, at: NodeAddress, script: string | undefined, ...flags: string[]): Promise<void> {
  nodes.script = script;
  return nodes.start(node, at, [at], tlsOf(at), ...flags).ready(WAIT_MS);
}

/** One after the other, and each is written through. The next node reads all that was written so far, and searches. */
async function roll(some: readonly number[], script: string | undefined, ...flags: string[]): Promise<void> {
  for (const node of some) {
    await nodes.stop(node);
    await start(node, script, ...flags).ready(WAIT_MS);
    await write(member(node));
    await withNotes(member(node), 'edit');
    const next = member((node + 1) % 3);
    await Promise.all([check(next), withNotes(next, 'check')]);
  }
}

/** Until the running backup has all that was written so far; resolves with the time of that restore point. */
function untilBackedUp(): Promise<number> {
  const now_ms = Date.now();
  return vi.waitFor(async () => {
    const repository = await openRepository({ target: folder('backups') }, { create: false });
    const seal = (await repository.seals()).find(({ time_ms }) => time_ms > now_ms);
    if (seal === undefined) throw new Error('no new restore point');
    return seal.time_ms;
  }, POLL);
}

/** The problems by code. */
async function versionFindings(at: NodeAddress): Promise<Record<string, string>> {
  const { findings } = JSON.parse((await command(THIS_BUILD, at, 'doctor', '--json')).stdout) as DoctorReport;
  return Object.fromEntries(findings.filter(({ code }) => code.includes('version')).map((f) => [f.code, f.problem]));
}

test('by default no version is held', () => {
  expect(OPTIONS['hold-cluster-version']).toMatchObject({ default: NEWEST_VERSION, max: NEWEST_VERSION });
});

describe.skipIf(!hasRelease)(`a cluster of 0.4${needsRelease}`, () => {
  beforeAll(async () => {
    release = await buildRelease('0.4');
    const access = ['--auth=on', '--superuser=admin', '--superuser-password=admin-secret'];
    const calm = Object.entries(CALM).map(([name, value]) => `--${name}=${value}`);
    nodes = await StartedNodes.make(`--postgres=${hasPostgres ? 'on' : 'off'}`, '--tablets=3', ...access, ...calm);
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
    await Promise.all(members.map((_, node) => start(node, release).ready(WAIT_MS)));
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
  }, 3 * WAIT_MS);

  afterAll(() => nodes.close());

  test('tells a hold from an old node, whichever node is asked, and does not finish beside one', async () => {
    await untilBackedUp();
    await roll([0], THIS_BUILD, HOLD);
    await roll([1], THIS_BUILD);
    for (const findings of await Promise.all([member(0), member(1)].map(versionFindings))) {
      expect(findings).toEqual({
        'mixed-versions': 'an older release runs on node-3',
        'version-held': 'the cluster version is held at 4 by node-1',
      });
    }
    expect(await finish(member(1))).toMatchObject(refusal(/cannot be finished: node-3 runs Folkmoot 0\.4/));
    expect(await finish(member(2))).toMatchObject(refusal(/cannot be finished: .* runs an older release/));
  });

  test('runs this build at version 4', async () => {
    await roll([2], THIS_BUILD, HOLD);
    const sealed = untilBackedUp();
    const held = { clusterVersion: 4, clusterVersionHeld: true, clusterVersionHeldBy: ['node-1', 'node-3'] };
    for (const at of members) await expect.poll(() => statusOf(at), POLL).toMatchObject(held);
    expect((await command(THIS_BUILD, member(1), 'status')).stdout).toContain('cluster version 4 is held by node-1');
    expect(Object.keys(await versionFindings(member(1)))).toEqual(['version-held']);
    await expect(withNotes(member(1), 'checkScores')).rejects.toThrow(/WITHSCORES.*held at 4/);
    heldSeal = { time_ms: await sealed, steps };
  });

  test('returns to 0.4 with all data, and its backup goes on', async () => {
    await roll([0, 1, 2], release);
    await untilBackedUp();
  });

  test('finishes by one command and without a restart, once all nodes answer', async () => {
    await withDoors(doorsOf(member(0)), 'admin', async (redis) => {
      for (const id of KEYS) await redis.set(`ballast:${id}`, BALLAST);
    });
    await nodes.stop(0, 1, 2);
    await cp(folder('backups'), folder('held-backups'), { recursive: true });
    await Promise.all([startStalled(0, 'start'), start(1, THIS_BUILD, HOLD).ready(WAIT_MS)]);
    expect(await finish(member(0))).toMatchObject(refusal(/cannot be finished: node-3 does not answer/));
    await startStalled(2, 'middle');

    expect(await finish(member(1))).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/is finished.*no way back/s),
    });
    for (const [node, at] of members.entries()) {
      expect(await readIdentity(new RealDisk(), nodes.dataOf(node))).toMatchObject({ clusterVersion: 5 });
      expect(await statusOf(at)).not.toHaveProperty('clusterVersionHeld');
    }
    expect(await versionFindings(member(0))).toEqual({});
    expect(await finish(member(0))).toMatchObject({ code: 0, stdout: expect.stringContaining('was finished already') });
    await write(member(0));
    for (const at of members) await check(at);
    for (const action of ['edit', 'check', 'checkScores'] as const) await withNotes(member(1), action);
  });

  test('goes on with a migration in whose middle a node was killed', async () => {
    const status = async (node: number) => (await command(THIS_BUILD, member(node), 'status')).stdout;
    expect(await status(0)).toContain('node-1 is migrating its store: 0 % done; it waits, as the disk has no room');
    expect(await status(2)).toMatch(/node-3 is migrating its store: \d+ % done\n/);
    const { findings } = JSON.parse((await command(THIS_BUILD, member(1), 'doctor', '--json')).stdout) as DoctorReport;
    expect(findings).toContainEqual(expect.objectContaining({ code: 'store-migrating', severity: 'warning' }));
    await nodes.kill(2);
    await start(2, THIS_BUILD, HOLD).ready(WAIT_MS);
    await untilMigrated(nodes.dataOf(1), nodes.dataOf(2));
    await withDoors(doorsOf(member(2)), 'admin', async (redis) => {
      for (const id of KEYS) expect((await redis.get(`ballast:${id}`)) === BALLAST).toBe(true);
    });
  });

  test('then 0.4 stays out, and a node that still has the option just works', async () => {
    await nodes.stop(0);
    const [old, unconfirmed] = await Promise.all([
      start(0, release).ended,
      finish(member(1)),
      nodes.start(5, spares[0], members, tlsOf(spares[0])).printed(/this cluster needs Folkmoot 0\.5/),
    ]);
    expect(old).toMatchObject(refusal(/upgraded to a newer Folkmoot/));
    expect(unconfirmed).toMatchObject({ code: 3, stdout: expect.stringContaining('NOT CONFIRMED by node-1') });
    // As if it had been stopped, to be rolled back, just before it stored the new version.
    const [disk, data] = [new RealDisk(), nodes.dataOf(0)];
    await saveIdentity(disk, data, { ...(await readIdentity(disk, data)), clusterVersion: 4 });
    await start(0, release).printed(/this cluster needs Folkmoot 0\.5/);
    await nodes.kill(0, 5);
    const late = start(0, THIS_BUILD, HOLD);
    await late.ready(WAIT_MS);
    await late.printed(/--hold-cluster-version can be left out/);
    await untilMigrated(data);
    expect(late.stderr).not.toMatch(/warn.*version/i);
    await write(member(0));
    await check(member(0));
  });

  test('its backup goes on', async () => {
    await untilBackedUp();
    // The restores are long, and six idle PostgreSQL servers with a running backup are not free.
    await nodes.kill(0, 1, 2);
  });

  test.concurrent('its backup at version 4 is restored by 0.4, and refused by 0.3', async () => {
    const [at] = spares;
    const time = `--time=${new Date(heldSeal.time_ms).toISOString()}`;
    const restore = (script: string) => command(script, at, 'restore', folder('held-backups'), time);
    await startAlone(3, at, release);
    expect(await restore(await buildRelease('0.3'))).toMatchObject(refusal(/newer version/));
    expect(await restore(release)).toMatchObject({ code: 0 });
    await check(at, heldSeal.steps);
  });

  test.concurrent('its backup at version 5 stays away from version 4', async () => {
    const [, at] = spares;
    const restore = (script: string | undefined) => command(script, at, 'restore', folder('backups'));
    await startAlone(4, at, THIS_BUILD, HOLD);
    for (const script of [release, THIS_BUILD])
      expect(await restore(script)).toMatchObject(refusal(/data of cluster version 5/));
    expect(await finish(at)).toMatchObject({ code: 0 });
    expect(await restore(THIS_BUILD)).toMatchObject({ code: 0 });
    await check(at);
  });
});
