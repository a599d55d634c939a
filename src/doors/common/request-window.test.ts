import { setImmediate as turn } from 'node:timers/promises';
import { beforeEach, expect, test } from 'vitest';
import { ManualClock } from '../../cluster/transport/world.test-support.ts';
import { PROGRESS_CHECK_MS, RequestWindow, WindowShare } from './request-window.ts';

const MB = 1_000_000;
let clock: ManualClock;
let window: RequestWindow;
let woken: string;
let isShort: boolean;

beforeEach(() => {
  clock = new ManualClock();
  window = new RequestWindow(clock, 8 * MB, () => isShort);
  woken = '';
  isShort = false;
});

function announce(name: string, bytes: number): WindowShare {
  const share = new WindowShare(() => {
    woken += name;
  });
  window.mayRead(share, 0, 100, bytes - 100);
  return share;
}

test('large requests wait in order for earlier answers, and small ones pass', async () => {
  const first = announce('a', 3 * MB);
  const later = [announce('b', 3 * MB), announce('c', 3 * MB), announce('d', MB), announce('e', 1_000)];
  expect(later.map(({ state }) => state)).toEqual(['reading', 'waiting', 'waiting', 'free']);
  expect(window.mayRead(first, 3 * MB, 0, 0)).toBe(false);
  await turn();
  expect(woken).toBe('');
  expect(window.mayRead(first, 0, 0, 0)).toBe(true);
  await turn();
  expect(woken).toBe('cd');
  for (const share of later) window.leave(share);
  expect([window.used_bytes, window.waitingCount]).toEqual([0, 0]);
});

test('requests that outgrow the window go one after the other, and before new ones', async () => {
  const [first, second] = [announce('a', 20 * MB), announce('b', 20 * MB), announce('c', MB)];
  expect(window.mayRead(first, 0, 5 * MB, 15 * MB)).toBe(false);
  await turn();
  expect(window.mayRead(second, 0, 19 * MB, MB)).toBe(true);
  window.leave(second);
  await turn();
  expect(woken).toBe('ac');
});

test('a sender that stalls loses its turn, and one that goes on keeps it', () => {
  const [stalled, busy] = [announce('a', 4 * MB), announce('b', 4 * MB), announce('c', 4 * MB)];
  clock.advance(PROGRESS_CHECK_MS);
  window.mayRead(busy, 0, MB, 3 * MB);
  clock.advance(PROGRESS_CHECK_MS);
  expect([woken, busy.state]).toEqual(['c', 'reading']);
  expect(window.mayRead(stalled, 0, MB, 3 * MB)).toBe(false);
});

test('a stalled sender for whom nobody waits loses its turn when memory is short, and can then be closed', () => {
  const stalled = announce('a', 4 * MB);
  clock.advance(4 * PROGRESS_CHECK_MS);
  expect(stalled.hasTurn).toBe(true);
  isShort = true;
  clock.advance(2 * PROGRESS_CHECK_MS);
  expect(stalled.hasTurn).toBe(false);
});

test('fewer are read while the node is short of memory', () => {
  isShort = true;
  expect([announce('a', 3 * MB).state, announce('b', 3 * MB).state]).toEqual(['reading', 'waiting']);
  isShort = false;
  clock.advance(PROGRESS_CHECK_MS);
  expect(woken).toBe('b');
});

test('of the requests that have outgrown their turns, the largest goes on', async () => {
  const [small, large, other] = [announce('a', MB), announce('b', MB), announce('c', 4 * MB)];
  window.mayRead(small, 0, 5 * MB, 0);
  window.mayRead(large, 0, 6 * MB, 0);
  window.leave(other);
  await turn();
  expect(woken).toBe('b');
});

test('a slow sender takes little of the window until its request is whole', () => {
  const [slow, ...others] = [announce('a', 4 * MB), announce('b', 4 * MB), announce('c', 4 * MB)];
  clock.advance(2 * PROGRESS_CHECK_MS);
  for (const share of others) window.leave(share);
  expect([window.mayRead(slow, 0, MB, 3 * MB), window.used_bytes]).toEqual([true, 65_536]);
  window.mayRead(slow, 4 * MB, MB, MB);
  expect(window.used_bytes).toBe(6 * MB);
});

test('after a second, small requests pass those without an answer, and large ones do not', () => {
  const stuck = announce('a', 9 * MB);
  window.mayRead(stuck, 9 * MB, 0, 0);
  announce('b', MB);
  const pipeline = announce('c', 200);
  window.mayRead(pipeline, 100_000, 100, 100);
  clock.advance(3 * PROGRESS_CHECK_MS);
  expect([woken, window.waitingCount]).toEqual(['', 2]);
  clock.advance(PROGRESS_CHECK_MS);
  expect(woken).toBe('ac');
  isShort = true;
  window.mayRead(pipeline, 200_000, 100, 100);
  clock.advance(8 * PROGRESS_CHECK_MS);
  expect(woken).toBe('ac');
});

test('a pipeline that is answered again is stuck no more, although it is never empty', () => {
  const pipeline = announce('a', 200);
  window.mayRead(pipeline, 5 * MB, 0, 0);
  announce('b', 4 * MB);
  clock.advance(4 * PROGRESS_CHECK_MS);
  expect(pipeline.stuck_bytes).toBe(5 * MB);
  for (let answered = 0; answered < 5; answered += 1)
    for (const bytes of [6, 5]) window.mayRead(pipeline, bytes * MB, 0, 0);
  expect(pipeline.stuck_bytes).toBe(0);
});
