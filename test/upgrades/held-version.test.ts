import { cp } from 'node:fs/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { OPTIONS } from '../../src/base/options.ts';
import { NEWEST_VERSION } from '../../src/cluster/cluster-version.ts';
import { readIdentity } from '../../src/cluster/membership/identity.ts';
import { RealDisk } from '../../src/node/system/real-disk.ts';
import { hasPostgres } from '../support/probes.ts';
import { buildRelease, hasRelease, needsRelease } from '../support/released-build.ts';

import {
  check,
  command,
  doorsOf,
  finish,
  folder,
  formCluster,
  member,
  members,
  nodes,
  POLL,
  refusal,
  roll,
  spares,
  start,
  startAlone,
  statusOf,
  steps,
  THIS_BUILD,
  tlsOf,
  untilBackedUp,
  versionFindings,
  withNotes,
  write,
} from '../support/upgraded-cluster.ts';
import { withDoors } from '../support/with-doors.ts';

const HOLD = '--hold-cluster-version=6';

const holdToRedis = () => command(THIS_BUILD, member(1), 'user', 'doors', 'cache', 'redis');

let release: string;
/** A restore point that this build has made while the version was held. */
let heldSeal: { time_ms: number; steps: number };

test('by default no version is held, and the holds of earlier upgrades are still accepted', () => {
  expect(OPTIONS['hold-cluster-version']).toMatchObject({ default: NEWEST_VERSION, min: 3, max: NEWEST_VERSION });
});

describe.skipIf(!hasRelease)(`a cluster of 0.6${needsRelease}`, () => {
  beforeAll(async () => {
    release = await buildRelease();
    await formCluster(release);
  });

  afterAll(() => nodes.close());

  test('does not finish beside a node of 0.6, whichever node is asked', async () => {
    await untilBackedUp();
    await roll([0], THIS_BUILD, HOLD);
    await roll([1], THIS_BUILD);
    expect(await versionFindings(member(1))).toEqual({
      'mixed-versions': 'an older release runs on node-3',
      'version-held': 'the cluster version is held at 6 by node-1',
    });
    expect(await finish(member(1))).toMatchObject(refusal(/cannot be finished: node-3 runs Folkmoot 0\.6/));
    expect(await finish(member(2))).toMatchObject(refusal(/cannot be finished: .* runs an older release/));
  });

  test('runs this build at version 6, with the features of that version', async () => {
    await roll([2], THIS_BUILD, HOLD);
    const held = { clusterVersion: 6, clusterVersionHeld: true, clusterVersionHeldBy: ['node-1', 'node-3'] };
    for (const at of members) await expect.poll(() => statusOf(at), POLL).toMatchObject(held);
    await withNotes(member(1), 'checkScores');
    heldSeal = { time_ms: await untilBackedUp(), steps };
  });

  test('refuses to hold a user to a door, which 0.6 would not enforce', async () => {
    await withDoors(doorsOf(member(0)), 'admin', (redis) => redis.acl('SETUSER', 'cache', 'on', '>secret'));
    expect(await holdToRedis()).toMatchObject(refusal(/held at 6/));
  });

  test('refuses rules and limits for single Redis databases', async () => {
    await withDoors(doorsOf(member(0)), 'admin', async (redis) => {
      await expect(redis.acl('SETUSER', 'cache', 'db=2')).rejects.toThrow(/held at 6/);
      await expect(redis.config('SET', 'db2-maxmemory', '1gb')).rejects.toThrow(/held at 6/);
      expect(await redis.config('SET', 'slowlog-max-len', '64')).toBe('OK');
    });
  });

  test.runIf(hasPostgres)('refuses to restart the PostgreSQL servers', async () => {
    expect(await command(THIS_BUILD, member(1), 'pg', 'restart')).toMatchObject(refusal(/held at 6/));
  });

  test('returns to 0.6 with all data, and its backup goes on', async () => {
    await roll([0, 1, 2], release);
    await untilBackedUp();
  });

  test('rises to version 7 by itself when the last node runs this build without a hold', async () => {
    await nodes.stop(0, 1, 2);
    await cp(folder('backups'), folder('held-backups'), { recursive: true });
    await Promise.all(members.map((_, node) => start(node, THIS_BUILD).ready()));
    for (const at of members) await expect.poll(() => statusOf(at), POLL).toMatchObject({ clusterVersion: 7 });
    // Release 0.6 has kept what it does not know of the user.
    expect((await command(THIS_BUILD, member(0), 'user', 'list')).stdout).toMatch(/^cache .*only at the door redis/m);
    expect(await holdToRedis()).toMatchObject({ code: 0 });
    await write(member(0));
    for (const at of members) await check(at);
    await untilBackedUp();
  });

  test('then 0.6 stays out', async () => {
    await expect.poll(() => readIdentity(new RealDisk(), nodes.dataOf(0)), POLL).toMatchObject({ clusterVersion: 7 });
    await nodes.stop(0);
    expect(await start(0, release).ended).toMatchObject(refusal(/upgraded to a newer Folkmoot/));
    await nodes.start(5, spares[0], members, tlsOf(spares[0])).printed(/this cluster needs Folkmoot 0\.7/);
    await nodes.kill(1, 2, 5);
  });

  test('0.6 restores the backup that this build made at version 6, and refuses that of version 7', async () => {
    const [at] = spares;
    const time = `--time=${new Date(heldSeal.time_ms).toISOString()}`;
    await startAlone(3, at, release);
    expect(await command(release, at, 'restore', folder('backups'))).toMatchObject(
      refusal(/data of cluster version 7/),
    );
    expect(await command(release, at, 'restore', folder('held-backups'), time)).toMatchObject({ code: 0 });
    await check(at, heldSeal.steps);
  });
});
