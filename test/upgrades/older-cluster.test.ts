/** A node whose folder is below the version floor asks before it changes anything (src/migrations/older-cluster.ts). */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { FLOOR_VERSION, NEWEST_VERSION } from '../../src/cluster/cluster-version.ts';
import { freeAddresses, type NodeAddress } from '../../src/node/launch/addresses.ts';
import { adminOf } from '../support/asking.ts';
import type { RunningCommand } from '../support/command.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { buildRelease, hasRelease, needsRelease } from '../support/released-build.ts';
import { StartedNodes } from '../support/started-nodes.ts';
import { digestsOf } from '../support/store-files.ts';

const HOLD = '--hold-cluster-version=5';
const THIS_BUILD = undefined;
const POLL = { timeout: DEADLINE_MS, interval: 100 };
const CURES = /finish the upgrade to 0\.6 on all nodes first, or stop all nodes and start them with 0\.7/;

let nodes: StartedNodes;
let members: [NodeAddress, NodeAddress, NodeAddress];
let release: string;

function start(node: 0 | 1 | 2, script: string | undefined, ...flags: string[]): RunningCommand {
  nodes.script = script;
  return nodes.start(node, members[node], members, ...flags);
}

async function send({ host, ports }: NodeAddress, ...words: string[]): Promise<unknown> {
  const client = connectRedis({ host, port: ports.redisSingle }, DEADLINE_MS);
  return await client.send(...words).finally(() => client.close());
}

async function expectRefusal(cause: RegExp, ...flags: string[]): Promise<void> {
  const before = digestsOf(nodes.dataOf(0));
  const { code, stderr } = await start(0, THIS_BUILD, ...flags).ended;
  expect(code).toBe(1);
  expect(stderr).toMatch(cause);
  expect(stderr).toMatch(CURES);
  expect(digestsOf(nodes.dataOf(0))).toEqual(before);
}

describe.skipIf(!hasRelease)(`a cluster of 0.6 that is held at version 5${needsRelease}`, () => {
  beforeAll(async () => {
    release = await buildRelease();
    nodes = await StartedNodes.make('--postgres=off', '--tablets=2');
    members = (await freeAddresses(3)).slice(0, 3) as typeof members;
    await Promise.all(([0, 1, 2] as const).map((node) => start(node, release, HOLD).ready(DEADLINE_MS)));
    expect(await send(members[0], 'SET', 'key', 'value')).toBe('OK');
    await nodes.stop(0);
  });

  afterAll(() => nodes.close());

  test.each([[[]], [['--processes=2']]])(
    'takes no node of this build with %j beside its living members',
    async (flags) => {
      await expectRefusal(/has cluster version 5, and the member at \S+ runs Folkmoot 0\.6/, ...flags);
      expect(await adminOf(members[1]).status()).toMatchObject({ clusterVersion: 5 });
    },
  );

  test('does not come up with this build under its hold', async () => {
    await nodes.kill(1, 2);
    await expectRefusal(/--hold-cluster-version=5 asks for a way back/, HOLD);
  });

  test('comes up without one member, where a hold is left over from an earlier upgrade', async () => {
    const started = [start(0, THIS_BUILD, '--hold-cluster-version=3'), start(1, THIS_BUILD)];
    await Promise.all(started.map((node) => node.ready(DEADLINE_MS)));
    expect(await send(members[0], 'GET', 'key')).toBe('value');
    expect(await adminOf(members[0]).status()).toMatchObject({ clusterVersion: FLOOR_VERSION });
  });

  test('takes that member back, and ignores the hold from version 6 on', async () => {
    await start(2, THIS_BUILD).ready(DEADLINE_MS);
    await expect.poll(() => adminOf(members[0]).status(), POLL).toMatchObject({ clusterVersion: NEWEST_VERSION });
    await nodes.stop(0);
    await start(0, THIS_BUILD, HOLD).ready(DEADLINE_MS);
    expect(await send(members[0], 'GET', 'key')).toBe('value');
  });
});
