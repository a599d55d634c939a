import { expect, test } from 'vitest';
import type { PostgresServers, ServerView } from '../servers.ts';
import { Routes } from './routes.ts';

/** As seen from the primary's node. */
function routesTo(others: readonly Partial<ServerView>[]): Routes {
  const servers = [{ role: 'primary' } as const, ...others].map(
    (server, at): ServerView => ({ node: at + 1, name: '', role: 'reader', isAlive: true, replayedLsn: 0n, ...server }),
  );
  const view = { availability: 'serving', reason: '', epoch: 1, primary: 1, upcoming: 0, servers } as const;
  return new Routes({ view: () => view } as unknown as PostgresServers, () => 1);
}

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
