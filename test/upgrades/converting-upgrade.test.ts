import { cp } from 'node:fs/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { readIdentity, saveIdentity } from '../../src/cluster/membership/identity.ts';
import { RealDisk } from '../../src/node/real-disk.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { buildRelease, hasRelease, needsRelease } from '../support/released-build.ts';
import { isConverted } from '../support/store-files.ts';
import {
  check,
  command,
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

const HOLD = '--hold-cluster-version=4';

let release: string;
/** A restore point that this build has made while the version was held. */
let heldSeal: { time_ms: number; steps: number };

describe.skipIf(!hasRelease)(`a cluster of 0.4${needsRelease}`, () => {
  beforeAll(async () => {
    release = await buildRelease('0.4');
    await formCluster(release);
  });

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
    for (const node of [0, 1, 2]) {
      expect(isConverted(nodes.dataOf(node))).toBe(true);
      await nodes.stop(node);
      expect(await start(node, release).ended).toMatchObject(refusal(/upgraded to a newer Folkmoot/));
      await nodes.downgrade(node);
      await roll([node], release);
    }
    await untilBackedUp();
  });

  test('finishes by one command and without a restart, once all nodes answer', async () => {
    await nodes.stop(0, 1, 2);
    await cp(folder('backups'), folder('held-backups'), { recursive: true });
    await Promise.all([0, 1].map((node) => start(node, THIS_BUILD, HOLD).ready(DEADLINE_MS)));
    expect(await finish(member(0))).toMatchObject(refusal(/cannot be finished: node-3 does not answer/));
    await start(2, THIS_BUILD, HOLD).ready(DEADLINE_MS);

    expect(await finish(member(1))).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/is finished.*no way back/s),
    });
    for (const [node, at] of members.entries()) {
      expect(await readIdentity(new RealDisk(), nodes.dataOf(node))).toMatchObject({ clusterVersion: 7 });
      expect(await statusOf(at)).not.toHaveProperty('clusterVersionHeld');
    }
    expect(await versionFindings(member(0))).toEqual({});
    expect(await finish(member(0))).toMatchObject({ code: 0, stdout: expect.stringContaining('was finished already') });
    await write(member(0));
    for (const at of members) await check(at);
    for (const action of ['edit', 'check', 'checkScores'] as const) await withNotes(member(1), action);
  });

  test('then 0.4 stays out, and a node that still has the option just works', async () => {
    await nodes.stop(0);
    const [old, unconfirmed] = await Promise.all([
      start(0, release).ended,
      finish(member(1)),
      nodes.start(5, spares[0], members, tlsOf(spares[0])).printed(/this cluster needs Folkmoot 0\.7/),
    ]);
    expect(old).toMatchObject(refusal(/upgraded to a newer Folkmoot/));
    expect(unconfirmed).toMatchObject({ code: 3, stdout: expect.stringContaining('NOT CONFIRMED by node-1') });
    // As if it had been stopped, to be rolled back, just before it stored the new version.
    const [disk, data] = [new RealDisk(), nodes.dataOf(0)];
    await saveIdentity(disk, data, { ...(await readIdentity(disk, data)), clusterVersion: 4, hasSortedFiles: true });
    await nodes.downgrade(0);
    await start(0, release).printed(/this cluster needs Folkmoot 0\.7/);
    await nodes.kill(0, 5);
    const late = start(0, THIS_BUILD, HOLD);
    await late.ready(DEADLINE_MS);
    await late.printed(/--hold-cluster-version can be left out/);
    expect(late.stderr).not.toMatch(/warn.*version/i);
    await write(member(0));
    await check(member(0));
  });

  test('its backup goes on', async () => {
    await untilBackedUp();
    // The restores are long, and six idle PostgreSQL servers with a running backup are not free.
    await nodes.kill(0, 1, 2);
  });

  test('its backup at version 4 is restored by 0.4, and refused by 0.3', async () => {
    const [at] = spares;
    const time = `--time=${new Date(heldSeal.time_ms).toISOString()}`;
    const restore = (script: string) => command(script, at, 'restore', folder('held-backups'), time);
    await startAlone(3, at, release);
    expect(await restore(await buildRelease('0.3'))).toMatchObject(refusal(/newer version/));
    expect(await restore(release)).toMatchObject({ code: 0 });
    await check(at, heldSeal.steps);
  });

  test('its backup at version 7 stays away from version 4', async () => {
    const [, at] = spares;
    const restore = (script: string | undefined) => command(script, at, 'restore', folder('backups'));
    await startAlone(4, at, THIS_BUILD, HOLD);
    for (const script of [release, THIS_BUILD])
      expect(await restore(script)).toMatchObject(refusal(/data of cluster version 7/));
    expect(await finish(at)).toMatchObject({ code: 0 });
    expect(await restore(THIS_BUILD)).toMatchObject({ code: 0 });
    await check(at);
  });
});
