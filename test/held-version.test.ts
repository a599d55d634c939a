/** From release 0.3 to this build with the cluster version held, back to 0.3, and on to version 4; with users, all doors and backups. */
import { chmod } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { AdminClient } from '../src/admin/admin-client.ts';
import { OPTIONS } from '../src/base/options.ts';
import { NEWEST_VERSION } from '../src/cluster/cluster-version.ts';
import { freeAddresses, type NodeAddress } from '../src/node/launch/addresses.ts';
import { RunningCommand } from './support/command.ts';
import { hasPostgres } from './support/probes.ts';
import { buildRelease, hasRelease, needsRelease } from './support/released-build.ts';
import { StartedNodes } from './support/started-nodes.ts';
import { withDoors } from './support/with-doors.ts';

const WAIT_MS = 120_000;
const POLL = { timeout: WAIT_MS, interval: 200 };
const HOLD = '--hold-cluster-version=3';
const THIS_BUILD = undefined;
const KEYS = [0, 1, 2, 3, 4, 5, 6, 7];

let nodes: StartedNodes;
let members: NodeAddress[];
let spare: NodeAddress;
let release: string;
let steps = 0;

const member = (node: number) => members[node] as NodeAddress;
const statusOf = ({ host, ports }: NodeAddress) => new AdminClient({ host, port: ports.admin }, WAIT_MS).status();
const folder = (name: string) => join(dirname(nodes.dataOf(0)), name);
const command = (script: string | undefined, { host, ports }: NodeAddress, ...args: string[]) =>
  new RunningCommand([...args, `--host=${host}:${ports.admin}`], {}, undefined, script).ended;
const backUp = (script: string | undefined, name: string) =>
  command(script, member(0), 'backup', folder(name), '--max-pause-ms=2000');
const refusal = (text: RegExp) => ({ code: 1, stderr: expect.stringMatching(text) });

/** A new user writes through every door. */
async function write(at: NodeAddress): Promise<void> {
  const step = ++steps;
  const user = `user${step}`;
  await withDoors(at, 'admin', (_redis, cql) =>
    cql.execute(`CREATE ROLE ${user} WITH LOGIN = true AND SUPERUSER = true AND PASSWORD = '${user}-secret'`),
  );
  await withDoors(at, user, async (redis, cql, sql) => {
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
}

function check(at: NodeAddress): Promise<void> {
  return withDoors(at, `user${steps}`, async (redis, cql, sql) => {
    for (const id of KEYS) {
      const sizes = [
        redis.get(`count:${id}`),
        redis.hlen(`hash:${id}`),
        redis.llen(`list:${id}`),
        redis.xlen(`stream:${id}`),
      ];
      expect((await Promise.all(sizes)).map(Number)).toEqual(sizes.map(() => steps));
      const { rows } = await cql.execute(`SELECT price, tags FROM k.t WHERE id = ${id} AND price = 1.5`);
      expect(rows.map((row) => row.values().join())).toEqual(Array(steps).fill('1.50,a'));
    }
    if (sql) await expect.poll(async () => (await sql.query('SELECT * FROM t')).rowCount, POLL).toBe(steps);
  });
}

async function roll(script: string | undefined, ...flags: string[]): Promise<void> {
  nodes.script = script;
  for (const node of [0, 1, 2]) {
    await nodes.stop(node);
    await nodes.start(node, member(node), members, ...flags).ready(WAIT_MS);
    await write(member(node));
    await check(member((node + 1) % 3));
  }
}

test('by default no version is held', () => {
  expect(OPTIONS['hold-cluster-version']).toMatchObject({ default: NEWEST_VERSION, max: NEWEST_VERSION });
});

describe.skipIf(!hasRelease)(`a cluster of 0.3${needsRelease}`, () => {
  beforeAll(async () => {
    release = await buildRelease('0.3');
    const access = ['--auth=on', '--superuser=admin', '--superuser-password=admin-secret'];
    nodes = await StartedNodes.make(`--postgres=${hasPostgres ? 'on' : 'off'}`, '--tablets=3', ...access);
    // PostgreSQL may run under another account.
    await chmod(folder(''), 0o755);
    [spare, ...members] = (await freeAddresses(4)).slice(0, 4) as [NodeAddress, ...NodeAddress[]];
    nodes.script = release;
    await nodes.startAll(members, WAIT_MS);
    await withDoors(member(0), 'admin', async (_redis, cql, sql) => {
      await cql.execute("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}");
      await cql.execute(
        'CREATE TABLE k.t (id int, price decimal, step int, tags list<text>, PRIMARY KEY (id, price, step))',
      );
      await vi.waitFor(async () => sql?.query('CREATE TABLE IF NOT EXISTS t (step int PRIMARY KEY)'), POLL);
    });
    await write(member(0));
  }, 3 * WAIT_MS);

  afterAll(() => nodes.close());

  test('runs this build at version 3', async () => {
    await roll(THIS_BUILD, HOLD);
    expect(await statusOf(member(0))).toMatchObject({ clusterVersion: 3, clusterVersionHeld: true });
    expect((await command(THIS_BUILD, member(0), 'status')).stdout).toContain('cluster version 3 is held');
  });

  test('its backup is restored by 0.3, and refused by 0.2', async () => {
    expect(await backUp(THIS_BUILD, 'held')).toMatchObject({ code: 0 });
    nodes.script = release;
    await nodes.start(3, spare, [spare]).ready(WAIT_MS);
    expect(await command(await buildRelease('0.2'), spare, 'restore', folder('held'))).toMatchObject(
      refusal(/newer version/),
    );
    expect(await command(release, spare, 'restore', folder('held'))).toMatchObject({ code: 0 });
    await check(spare);
    await nodes.stop(3);
  });

  test('returns to 0.3 with all data', async () => {
    await roll(release);
    expect(await backUp(release, 'old')).toMatchObject({ code: 0 });
  });

  test('a new cluster can be held, too, and takes a backup of 0.3', async () => {
    nodes.script = THIS_BUILD;
    await nodes.start(4, spare, [spare], HOLD).ready(WAIT_MS);
    expect(await statusOf(spare)).toMatchObject({ clusterVersion: 3 });
    expect(await command(THIS_BUILD, spare, 'restore', folder('old'))).toMatchObject({ code: 0 });
    await check(spare);
  });

  test('without the hold the version rises, and its data stays away from version 3', async () => {
    await roll(THIS_BUILD);
    await expect.poll(() => statusOf(member(0)), POLL).toMatchObject({ clusterVersion: 4 });
    expect(await backUp(release, 'refused')).toMatchObject(refusal(/command is older than the cluster/));
    expect(await backUp(THIS_BUILD, 'new')).toMatchObject({ code: 0 });
    expect(await command(release, spare, 'restore', folder('new'))).toMatchObject(refusal(/newer version/));
    expect(await command(THIS_BUILD, spare, 'restore', folder('new'))).toMatchObject(
      refusal(/data of cluster version 4/),
    );
  });

  test('then 0.3 stays out, and a hold comes too late', async () => {
    await nodes.stop(0);
    nodes.script = release;
    expect(await nodes.start(0, member(0), members).ended).toMatchObject(refusal(/upgraded to a newer Folkmoot/));
    nodes.script = THIS_BUILD;
    const late = nodes.start(0, member(0), members, HOLD);
    await late.ready(WAIT_MS);
    await late.printed(/--hold-cluster-version has no effect/);
    await check(member(0));
  });
});
