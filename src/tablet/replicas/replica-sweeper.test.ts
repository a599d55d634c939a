import { expect, it } from 'vitest';
import { put, Rig, TABLET } from '../host-rig.test-support.ts';
import { readMetas } from '../tablet-meta.ts';

it('a replica is known not to be whole before the first of its keys is gone', async () => {
  const rig = new Rig(3, { retainedLogBytes: 1_024 });
  await rig.found([1, 2, 3]);
  const leader = await rig.elect(1);
  await rig.run(leader, put('a', 'old'));
  const { store } = rig.station(3);
  await rig.until(() => store.get('a') !== undefined);
  const wasMarked: unknown[] = [];
  const write = store.write.bind(store);
  store.write = (ranges, ...rest) => {
    if (ranges.length > 0) wasMarked.push(readMetas(store).metas.get(TABLET)?.installing);
    return write(ranges, ...rest);
  };
  rig.partition([1, 2], [3]);
  await rig.run(leader, put('b', 'v'.repeat(4_000)));
  await rig.until(() => leader.tablet.raft.firstIndex > rig.station(3).tablet.raft.lastIndex + 1);
  rig.heal();
  await rig.until(() => rig.appliedAt(3, 'b') !== undefined);
  expect(new Set(wasMarked)).toEqual(new Set([true]));
});
