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
let newcomer: NodeAddress;
let release: string;

function start(node: 0 | 1 | 2, script: string | undefined, ...flags: string[]): RunningCommand {
  nodes.script = script;
  return nodes.start(node, members[node], members, ...flags);
}

function startNewcomer(): RunningCommand {
  nodes.script = THIS_BUILD;
  return nodes.start(3, newcomer, members);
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
    [newcomer, ...members] = (await freeAddresses(4)).slice(0, 4) as [NodeAddress, ...typeof members];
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

  test('tells a new node of this build why it cannot join', async () => {
    const { code, stderr } = await startNewcomer().ended;
    expect(code).toBe(1);
    expect(stderr).toMatch(/the cluster has version 5, and runs Folkmoot 0\.6/);
    expect(stderr).toMatch(/Start this node with 0\.6 .*, or stop all nodes and start them with 0\.7/);
  });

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

  test('takes that member back with 0.6 and its hold', async () => {
    await start(2, release, HOLD).ready(DEADLINE_MS);
    expect(await send(members[2], 'GET', 'key')).toBe('value');
    expect(await adminOf(members[2]).status()).toMatchObject({ clusterVersion: FLOOR_VERSION });
    await nodes.stop(2);
  });

  test('rises once all run this build, and ignores the hold from version 6 on', async () => {
    await Promise.all([start(2, THIS_BUILD), startNewcomer()].map((node) => node.ready(DEADLINE_MS)));
    await expect.poll(() => adminOf(members[0]).status(), POLL).toMatchObject({ clusterVersion: NEWEST_VERSION });
    await nodes.stop(0);
    await start(0, THIS_BUILD, HOLD).ready(DEADLINE_MS);
    expect(await send(members[0], 'GET', 'key')).toBe('value');
  });
});
