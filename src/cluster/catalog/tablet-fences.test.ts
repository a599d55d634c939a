import { expect, test, vi } from 'vitest';
import { put, Rig, TABLET } from '../../tablet/host-rig.test-support.ts';
import { NEWEST_VERSION } from '../cluster-version.ts';
import { EMPTY_METADATA, type TabletRecord } from '../metadata/metadata.ts';
import { Rpc } from '../transport/rpc.ts';
import { ManualClock } from '../transport/world.test-support.ts';
import { RAISE_FENCES, TabletFences } from './tablet-fences.ts';

test('a request is not relayed to a node that is connected but silent, whose timeout every change would wait for', () => {
  const clock = new ManualClock();
  const [self, alive, paused] = [1, 2, 3];
  const called: number[] = [];
  const rpc = new Rpc({
    clock,
    self: () => self,
    versionOf: () => NEWEST_VERSION,
    calls: { serve: () => undefined, call: (node) => called.push(node) },
  });
  new TabletFences({
    clock,
    rpc,
    host: () => null,
    metadata: () => EMPTY_METADATA,
    isReachable: (node) => node !== paused,
  });
  const absent = [alive, paused];
  void rpc.call(self, RAISE_FENCES, { version: 1, tablets: [1], silent: absent, relayTo: absent }, 5_000);
  expect(called).toEqual([alive]);
});

test('sleeping tablets grant without reading their fence again, but never without their Raft lease', async () => {
  const rig = new Rig(3);
  await rig.found([1, 2, 3]);
  const leader = await rig.elect(1);
  const fences = new TabletFences({
    clock: rig.clock,
    rpc: { serve: () => undefined } as unknown as Rpc,
    host: () => leader.host,
    metadata: () => ({ ...EMPTY_METADATA, tablets: new Map([[TABLET, { slotFirst: 0 } as TabletRecord]]) }),
    isReachable: () => true,
  });
  const read = vi.spyOn(leader.tablet, 'readLocal');
  const readsOfThreeGrants = (): number => {
    read.mockClear();
    for (const node of [1, 2, 3]) expect(fences.grant(node, false)).not.toBeNull();
    return read.mock.calls.length;
  };
  for (const asksWhileAwake of [false, false, true]) {
    await rig.run(leader, put('key', 'value'));
    if (asksWhileAwake) expect(readsOfThreeGrants()).toBe(3);
    await rig.until(() => leader.host.asleepSince !== null);
    expect(readsOfThreeGrants()).toBe(1);
  }
  for (const giver of [2, 3]) rig.endSupport(giver, 1);
  expect(fences.grant(1, false)).toBeNull();
});
