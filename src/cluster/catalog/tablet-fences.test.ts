import { expect, test } from 'vitest';
import { NEWEST_VERSION } from '../cluster-version.ts';
import { EMPTY_METADATA } from '../metadata/metadata.ts';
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
