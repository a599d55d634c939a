/** What the cluster version does, for each mix of releases and holds. The watch under test runs on the metadata leader, n1. */
import { expect, test } from 'vitest';
import { NEWEST_VERSION } from '../cluster-version.ts';
import { VersionWatch, type VersionWatchOptions } from './version-watch.ts';

/** `speaks` is 0 for a dead member. Without the option, a release holds its own version. */
interface Member {
  readonly speaks: number;
  readonly holds?: number;
}

const NEW = { speaks: NEWEST_VERSION };
const DEAD = { speaks: 0 };

async function settle(version: number, ...members: [Member, ...Member[]]): Promise<VersionWatch> {
  const memberOf = (node: number) => members[node - 1] as Member;
  const state = {
    cluster: { version },
    nodes: new Map(members.map((_, at) => [at + 1, { id: at + 1, name: `n${at + 1}` }])),
  };
  const transaction = {
    put: (_key: unknown, value: Buffer) => {
      state.cluster = JSON.parse(value.toString());
    },
  };
  const watch = new VersionWatch({
    clock: { monotonic_ms: () => 0 },
    logger: { info: () => undefined },
    rpc: {
      serve: () => undefined,
      call: async (node: number) => {
        const { speaks, holds = speaks } = memberOf(node);
        return speaks === 0 ? null : holds;
      },
    },
    metadata: {
      state,
      leading: true,
      write: async (change: (...args: unknown[]) => unknown) => change(transaction, state),
    },
    identity: () => ({ node: 1 }),
    heldVersion: members[0].holds,
    versionOf: (node: number) => memberOf(node).speaks,
    epochOf: () => 1,
    changed: () => undefined,
  } as unknown as VersionWatchOptions);
  for (let round = 0; round < 4; round += 1) {
    watch.step();
    await new Promise(setImmediate);
  }
  return watch;
}

test('a hold below the version of the cluster is ignored', async () => {
  expect((await settle(6, NEW, { ...NEW, holds: 3 })).current).toBe(NEWEST_VERSION);
  expect((await settle(6, NEW, { speaks: 6, holds: 5 })).pending).toMatchObject({ from: 6, heldBy: [] });
});

test('a node of the release before is waited for, and is not said to hold the version', async () => {
  const { pending } = await settle(6, NEW, { speaks: 6 });
  expect(pending).toEqual({ from: 6, waitsFor: ['n2'], older: ['n2'], heldBy: [] });
});

test.each([3, 6])('version %i rises as far as the lowest hold, and stays there', async (version) => {
  expect((await settle(version, NEW, { ...NEW, holds: 6 })).pending).toMatchObject({ from: 6, heldBy: ['n2'] });
});

test.each([1, 2, 3, 4, 5, 6])(
  'version %i rises to the floor without a dead member, and no further',
  async (version) => {
    const watch = await settle(version, NEW, NEW, DEAD);
    expect([watch.isBelowFloor, watch.pending]).toMatchObject([false, { from: 6, waitsFor: ['n3'] }]);
    expect(watch.requiredOfPeers).toBe(6);
  },
);

test('a hold is overruled only when all members speak the version that is asked for', async () => {
  const mixed = await settle(6, { ...NEW, holds: 6 }, { speaks: 6 });
  await mixed.raisePastHolds(NEWEST_VERSION);
  expect(mixed.current).toBe(6);
  const upgraded = await settle(6, { ...NEW, holds: 6 }, NEW);
  await upgraded.raisePastHolds(NEWEST_VERSION);
  expect(upgraded.current).toBe(NEWEST_VERSION);
});
