/** What the cluster version does, for each mix of releases and holds. The watch under test runs on the metadata leader, n1. */
import { expect, test } from 'vitest';
import { NEWEST_VERSION } from '../cluster-version.ts';
import { MIGRATION_ROOM, type MigrationRoom, NOTHING_TO_MIGRATE } from './migration-room.ts';
import { VersionWatch, type VersionWatchOptions } from './version-watch.ts';

/** `speaks` is 0 for a dead member. Without the option, a release holds its own version. */
interface Member {
  readonly speaks: number;
  readonly holds?: number;
  readonly room?: MigrationRoom;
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
      call: async (node: number, procedure: { since: number }) => {
        const { speaks, holds = speaks, room = NOTHING_TO_MIGRATE } = memberOf(node);
        if (speaks < procedure.since) return null;
        return procedure === MIGRATION_ROOM ? room : holds;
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
  const stale = { ...NEW, holds: 3 };
  expect((await settle(4, stale, stale, NEW)).current).toBe(NEWEST_VERSION);
  expect((await settle(4, stale, { speaks: 4, holds: 3 })).pending).toMatchObject({ from: 4, heldBy: [] });
});

test('a node of the release before is waited for, and is not said to hold the version', async () => {
  const { pending } = await settle(4, NEW, { speaks: 4 });
  expect(pending).toEqual({ from: 4, waitsFor: ['n2'], older: ['n2'], heldBy: [] });
});

test('the version rises as far as the lowest hold, and stays there', async () => {
  expect((await settle(3, NEW, { ...NEW, holds: 4 })).pending).toMatchObject({ from: 4, heldBy: ['n2'] });
  expect((await settle(3, { ...NEW, holds: 4 }, { speaks: 4, holds: 3 })).pending).toMatchObject({
    from: 3,
    heldBy: ['n2'],
  });
});

test('the version rises no further than 4 while a member lacks the room to migrate its store', async () => {
  const watch = await settle(3, NEW, { ...NEW, room: { volume: 'a', needed_bytes: 10, free_bytes: 3 } });
  expect(watch.pending).toMatchObject({ from: 4, waitsFor: [], lackingRoom: [{ name: 'n2', missing_bytes: 7 }] });
  expect(watch.isAboutToRise()).toBe(false);
});

test('from version 5 on, the version rises whatever room a member has', async () => {
  const watch = await settle(5, NEW, { ...NEW, room: { volume: 'a', needed_bytes: 10, free_bytes: 3 } });
  expect(watch.current).toBe(NEWEST_VERSION);
});

test('a node of 0.5 lets the version rise to 5, and so does a hold at 5', async () => {
  expect((await settle(4, NEW, { speaks: 5 })).pending).toEqual({
    from: 5,
    waitsFor: ['n2'],
    older: ['n2'],
    heldBy: [],
  });
  expect((await settle(4, NEW, { ...NEW, holds: 5 })).pending).toMatchObject({ from: 5, heldBy: ['n2'] });
});

test('members that share a volume need room for all their stores', async () => {
  const on = (volume: string) => ({ ...NEW, room: { volume, needed_bytes: 10, free_bytes: 15 } });
  expect((await settle(4, on('a'), on('b'), on('c'))).current).toBe(NEWEST_VERSION);
  const lackingRoom = ['n2', 'n3'].map((name) => ({ name, missing_bytes: 5 }));
  expect((await settle(4, on('a'), on('b'), on('b'))).pending).toMatchObject({ from: 4, lackingRoom });
});

test('a dead member keeps the version where it is', async () => {
  expect((await settle(3, NEW, NEW, DEAD)).pending).toMatchObject({ from: 3, waitsFor: ['n3'] });
});

test.each([1, 2])('version %i rises to the floor without a dead member, and no further', async (version) => {
  const watch = await settle(version, NEW, NEW, DEAD);
  expect([watch.isBelowFloor, watch.pending]).toMatchObject([false, { from: 3, waitsFor: ['n3'] }]);
});

test('a hold is not overruled while a member is older than the version that is asked for', async () => {
  const watch = await settle(3, { ...NEW, holds: 3 }, { speaks: 4, holds: 3 });
  await watch.raisePastHolds(NEWEST_VERSION);
  expect(watch.current).toBe(3);
  await watch.raisePastHolds(4);
  expect(watch.current).toBe(4);
});
