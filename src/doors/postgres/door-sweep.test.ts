import { Socket } from 'node:net';
import { duplexPair } from 'node:stream';
import { expect, onTestFinished, test, vi } from 'vitest';
import { ManualClock } from '../../cluster/transport/world.test-support.ts';
import { startGateway } from './gateway.test-support.ts';
import type { PostgresView } from './servers.ts';

/** The gateway of node 1, which has had no client for a while. */
async function unused(primary: number) {
  const clock = new ManualClock();
  const view: PostgresView = { availability: 'serving', reason: '', epoch: 1, primary, upcoming: 0, servers: [] };
  const listeners: (() => void)[] = [];
  const watch = (listener: () => void) => {
    listeners.push(listener);
    return () => undefined;
  };
  const door = await startGateway({ view: () => view, watch, connect: () => duplexPair()[0] }, { clock });
  onTestFinished(() => door.stop());
  const sweep = vi.spyOn(door.first, 'sweep');
  const sweepsInASecond = (): number => {
    sweep.mockClear();
    clock.advance(1_000);
    return sweep.mock.calls.length;
  };
  clock.advance(6_000);
  return { door, listeners, sweepsInASecond };
}

test('a gateway sweeps once a second until a client comes', async () => {
  const { door, sweepsInASecond } = await unused(2);
  expect(sweepsInASecond()).toBe(1);
  door.connect(new Socket());
  expect(sweepsInASecond()).toBe(10);
});

test('a change of the servers wakes it', async () => {
  const { listeners, sweepsInASecond } = await unused(2);
  for (const listener of listeners) listener();
  expect(sweepsInASecond()).toBe(10);
});

test('that of the primary never rests', async () => {
  expect((await unused(1)).sweepsInASecond()).toBe(10);
});
