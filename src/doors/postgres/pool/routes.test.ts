import { expect, test } from 'vitest';
import { routesTo } from './routes.test-support.ts';
import type { Routes } from './routes.ts';

/** Whom reads go to that come one after the other, over `turns` tenths of a second. */
function chosen(routes: Routes, turns: number): number[] {
  return Array.from({ length: turns }, () => {
    routes.rotate();
    return routes.standbyWith(0n);
  }).sort();
}

test('standbys and readers take turns, and learners get no reads', () => {
  expect(chosen(routesTo([{ role: 'standby' }, {}, {}, { role: 'learner' }]), 6)).toEqual([2, 2, 3, 3, 4, 4]);
});

test('another zone is read only when this one is busy', () => {
  const routes = routesTo([{ isNear: false }, { isNear: true }]);
  expect(chosen(routes, 2)).toEqual([3, 3]);
  for (let count = 0; count < 9; count += 1) routes.readBegins(3);
  expect(chosen(routes, 2)).toEqual([2, 2]);
});

test('a server that was late is passed over for a second', () => {
  const routes = routesTo([{}, {}]);
  routes.noteLate(2);
  expect(chosen(routes, 9)).not.toContain(2);
  expect(chosen(routes, 2)).toEqual([2, 3]);
});

/** Where the reads of one session go within a turn. */
function readsOfSession(routes: Routes, count: number): number[] {
  let last = 0;
  return Array.from({ length: count }, () => {
    last = routes.standbyWith(0n, last);
    routes.noteChosen(last);
    return last;
  });
}

test.each([2, 4, 6])('%i standbys share the reads within a turn, and a session seldom changes its server', (count) => {
  const nodes = readsOfSession(routesTo(Array.from({ length: count }, () => ({}))), count * 300);
  for (let node = 2; node <= count + 1; node += 1)
    expect(Math.abs(nodes.filter((each) => each === node).length - 300)).toBeLessThan(60);
  expect(nodes.filter((node, at) => node !== nodes[at - 1]).length).toBeLessThan(nodes.length / 20);
});

test('a slow server and a far one get no reads, however many they have missed', () => {
  const routes = routesTo([{}, { isNear: false }, {}]);
  for (let count = 0; count < 2; count += 1) routes.readBegins(2);
  expect(new Set(readsOfSession(routes, 1_000))).toEqual(new Set([4]));
});

test("the node's own server is preferred only while nothing else is read", () => {
  const routes = routesTo([{}, {}, {}], 3);
  expect(new Set(readsOfSession(routes, 1_000))).toEqual(new Set([3]));
  routes.readBegins(2);
  expect(routes.standbyWith(0n)).toBe(4);
});
