import { expect, test } from 'vitest';
import { MemoryDisk } from '../../../storage/memory-disk.test-support.ts';
import type { Metadata } from '../../metadata/metadata.ts';
import { type Identity, NOBODY_YET, type Recovery } from '../identity.ts';
import type { Inventory } from './inventory.ts';
import { markSurvivor } from './mark-folder.ts';

const MEMBER: Identity = { ...NOBODY_YET, clusterId: 'old', node: 1 };

async function mark(identity: Identity, survivors: number[], members: number[]): Promise<Identity> {
  const disk = new MemoryDisk();
  await disk.makeFolder('/data');
  const cluster = { recoveries: identity.recovery?.isDone ? [identity.recovery] : [] };
  const metadata = { cluster, nodes: new Map(members.map((id) => [id, {}])) } as unknown as Metadata;
  return await markSurvivor(disk, '/data', identity, { survivors, inventory: {} as Inventory, at_ms: 0 }, metadata);
}

const done = (identity: Identity): Identity => ({
  ...identity,
  recovery: { ...(identity.recovery as Recovery), isDone: true },
});

test.each([[[1, 2]], [[1, 2, 3]]])('survivors %j get one cluster id, however far each had got', async (survivors) => {
  const marked = await mark(MEMBER, [1, 2, 3], [1, 2, 3, 4, 5, 6, 7]);
  const again = await Promise.all([MEMBER, marked, done(marked)].map((each) => mark(each, survivors, [1, 2, 3])));
  expect(new Set(again.map(({ clusterId }) => clusterId)).size).toBe(1);
  for (const { clusterId, recovery } of again) expect(recovery?.origin).not.toBe(clusterId);
});

test('the same survivors of a cluster that has grown since leave it', async () => {
  const grown = done(await mark(MEMBER, [1, 2], [1, 2, 3, 4, 5]));
  const { clusterId, recovery } = await mark(grown, [1, 2], [1, 2, 6, 7, 8]);
  expect(clusterId).not.toBe(grown.clusterId);
  expect(recovery?.origin).toBe(grown.clusterId);
});
