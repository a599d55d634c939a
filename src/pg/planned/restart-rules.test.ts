import { expect, test } from 'vitest';
import { nextRestartStep, type RestartServer, type RestartView } from './restart-rules.ts';

const LIMIT = ['max_connections'];
const DUE = { pending: { names: LIMIT, held: [] } };
const HELD = { pending: { names: LIMIT, held: LIMIT } };

/** The first server is the primary. */
function next(given: readonly Partial<RestartServer>[], view: Partial<RestartView> = {}): string {
  const usual = { isVoter: true, isAlive: true, pending: { names: [], held: [] }, note: '' };
  const servers = given.map((server, at) => ({ node: at + 1, name: `n${at + 1}`, ...usual, ...server }));
  const step = nextRestartStep({ primary: 1, isFed: false, servers, taken: [], ...view });
  return 'server' in step ? `${step.do} ${step.server.name}` : step.do;
}

test('readers come first, then standbys, and the primary hands over', () => {
  expect(next([DUE, DUE, DUE, { ...DUE, isVoter: false }])).toBe('restart n4');
  expect(next([DUE, {}, DUE])).toBe('restart n3');
  expect(next([DUE, {}, {}])).toBe('switchover n1');
  expect(next([{}, {}, {}])).toBe('finish');
});

test('the only voter restarts in place', () => {
  expect(next([DUE, { isVoter: false }])).toBe('restart n1');
});

test('a lower limit begins with the switchover, and is waited for unless another cluster holds it', () => {
  expect(next([DUE, HELD, HELD])).toBe('switchover n1');
  expect(next([{}, HELD, HELD])).toBe('wait');
  expect(next([HELD, HELD, HELD], { isFed: true })).toBe('finish');
});

test('nothing is restarted while a server is away, unless that is a dead reader', () => {
  const dead = { isAlive: false, pending: null };
  expect(next([DUE, { pending: null }, DUE])).toBe('wait');
  expect(next([DUE, dead, DUE])).toBe('refuse');
  expect(next([{}, dead, {}])).toBe('finish');
  expect(next([DUE, DUE, DUE, { ...dead, isVoter: false }])).toBe('restart n2');
});

test('a step that has not helped twice is not taken again', () => {
  const twice = (key: string) => ({ taken: [key, key] });
  expect(next([DUE, DUE, DUE], twice('2 max_connections'))).toBe('refuse');
  expect(next([DUE, {}, {}], twice('switchover max_connections'))).toBe('refuse');
});
