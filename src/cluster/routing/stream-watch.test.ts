import { expect, test } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import type { Liveness } from '../liveness/liveness.ts';
import type { Transport } from '../transport/transport.ts';
import { StreamWatch } from './stream-watch.ts';

test.each([600, 10_000])('only a peer whose support of %i ms is renewed without TCP is ignored', (support_ms) => {
  const link = { node: 2, received_bytes: 0 };
  let ignored: number[] = [];
  const liveness: Partial<Liveness> = {
    supportFor: () => 1,
    isBusy: () => false,
    block: (_nodes, deafTo = []) => {
      ignored = [...deafTo];
    },
  };
  const transport = { stats: () => ({ links: [link] }), connected: () => false } as unknown as Transport;
  const watch = new StreamWatch(transport, liveness as Liveness, silentLogger, support_ms);
  // So far it may have been paused or killed just before a ping.
  watch.step(2_000 + support_ms);
  expect(ignored).toEqual([]);
  watch.step(2_000);
  expect(ignored).toEqual([2]);
  link.received_bytes += 1;
  watch.step(250);
  expect(ignored).toEqual([]);
});

test('a peer whose support is to end is still heard, and unsupported until that has run out', () => {
  let generation = 1;
  let ending: number[] = [];
  const liveness: Partial<Liveness> = {
    supportFor: () => generation,
    block: (_nodes, deafTo = [], unsupported = []) => {
      expect([...deafTo]).toEqual([]);
      ending = [...unsupported];
    },
  };
  const transport = { stats: () => ({ links: [] }) } as unknown as Transport;
  const watch = new StreamWatch(transport, liveness as Liveness, silentLogger, 600);
  watch.endSupport(2);
  watch.step(250);
  expect(ending).toEqual([2]);
  generation = 0;
  watch.step(250);
  expect(ending).toEqual([]);
});
