import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { listenForStop } from './stop-signals.ts';

const streams = [process.stdin, process.stdout, process.stderr];
const terminals = streams.map(({ isTTY }) => isTTY);
const listeners = process.listeners('SIGHUP');

function setTerminals(are: readonly boolean[]): void {
  for (const [index, stream] of streams.entries()) stream.isTTY = are[index] as boolean;
}

afterEach(() => {
  setTerminals(terminals);
  for (const listener of process.listeners('SIGHUP')) {
    if (!listeners.includes(listener)) process.off('SIGHUP', listener);
  }
});

test.each([
  ['in front of a terminal', [true, true, true], true],
  ['in the background of a script, which has no input', [false, true, true], true],
  ['with the output in a file', [true, false, false], true],
  ['under nohup, or without a terminal', [false, false, false], false],
])('a hang-up %s', (_where, are, isHeard) => {
  setTerminals(are);
  const stop = listenForStop(['SIGHUP']);
  for (const listener of process.listeners('SIGHUP')) if (!listeners.includes(listener)) listener('SIGHUP');
  expect(stop.asked).toBe(isHeard);
});

test('SIGTERM never cuts the handover short, however often it comes; a later Ctrl-C does', async () => {
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const stop = listenForStop(['SIGHUP']);
  const hear = process.listeners('SIGHUP').at(-1) as NodeJS.SignalsListener | undefined;
  for (const signal of ['SIGTERM', 'SIGTERM', 'SIGTERM', 'SIGINT'] as const) {
    hear?.(signal);
    vi.advanceTimersByTime(2_000);
  }
  expect([await stop.first, await stop.second]).toEqual(['SIGTERM', 'SIGINT']);
});
