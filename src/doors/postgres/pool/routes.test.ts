import { expect, test } from 'vitest';
import { routesTo } from './routes.test-support.ts';
import { OWN_LOAD, type Routes } from './routes.ts';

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

/** Where reads go that all run at once. */
function runTogether(routes: Routes, count: number, last = 0): number[] {
  return Array.from({ length: count }, () => {
    const node = routes.standbyWith(0n, last);
    routes.readBegins(node);
    return node;
  });
}

test.each([2, 4, 6])('%i standbys share the reads that run at once', (count) => {
  const nodes = runTogether(routesTo(Array.from({ length: count }, () => ({}))), count * 3);
  for (let node = 2; node <= count + 1; node += 1) expect(nodes.filter((each) => each === node)).toHaveLength(3);
});

test('a session leaves its server only for one that runs two transactions fewer', () => {
  expect(runTogether(routesTo([{}, {}]), 3, 3)).toEqual([3, 3, 2]);
});

test("the node's own server is read until it is busy", () => {
  const routes = routesTo([{}, {}], 3);
  expect(new Set(runTogether(routes, -OWN_LOAD))).toEqual(new Set([3]));
  expect(runTogether(routes, 2).sort()).toEqual([2, 3]);
});

test("no read queues for the node's own server while another has room", () => {
  const routes = routesTo([{}, {}], 3);
  routes.readBegins(3);
  expect(routes.standbyWith(0n, 3, 1)).toBe(2);
});
