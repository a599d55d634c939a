/** The commands against the record's own rules, with SQL that loses its data at a chosen moment. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import type { Asker } from '../../cluster/backup/messages.ts';
import type { StandbyRecord } from '../../cluster/catalog/standby-record.ts';
import { type Change, changed, FIRST_PRIMARY } from '../../cluster/standby/transitions.ts';
import { damaged } from '../repository/envelope.ts';
import { PostgresRole } from '../sql/role.ts';
import { Follower } from './follower.ts';
import { promote, switchOver } from './promotion.ts';
import { StandbyLink } from './standby-link.ts';
import { findStep } from './step-plan.ts';

const PACING = { sleep: async () => {}, report: () => {} };
const PLAN = { isTargetNamed: true, checkAgain: async () => {} };
const NOTE = { backupTo: 'west', failure: null, time_ms: 0, progress: '' };
const POINT = { clusterId: 'east', metadataIndex: 1, time_ms: 0 };
const FOLLOWING = { ...FIRST_PRIMARY, phase: 'following', primaryId: 'east', point: POINT };

function clusterAt(clusterId: string, record: object, isLost = () => false) {
  const state = { record: record as StandbyRecord, note: NOTE, now_ms: 0, metadataIndex: 1, clusterVersion: 6 };
  const change = (request: Change) => Object.assign(state, { record: changed(state.record, request) }).record;
  const answers: Record<string, (args: never) => unknown> = {
    'standby-state': () => ({ ...state }),
    'standby-command': change,
    'standby-change': change,
    'sql-lost': isLost,
  };
  const ask = async (name: string, args: never) => ({ result: answers[name]?.(args) ?? '' });
  const asker = { clusterId, ask } as unknown as Asker & { clusterId: string };
  const sql = new PostgresRole({ link: asker, signal: new AbortController().signal, report: PACING.report });
  return { state, link: new StandbyLink(asker, sql) };
}

test.each([null, { isStaged: false }])('a standby that has lost its SQL is not promoted, at step %j', async (step) => {
  const west = clusterAt('west', { ...FOLLOWING, step }, () => true);
  await expect(promote(west.link, { catchesUp: false, marks: true }, PACING)).rejects.toThrow('usable data');
  expect(west.state.record.phase).toBe('following');
});

test('a switch is taken back when the standby loses its SQL in the last step', async () => {
  const east = clusterAt('east', FIRST_PRIMARY);
  const west = clusterAt('west', FOLLOWING, () => east.state.record.phase !== 'primary');
  await expect(switchOver(west.link, east.link, PLAN, PACING)).rejects.toThrow('usable data');
  expect([east.state.record.phase, west.state.record.phase]).toEqual(['primary', 'following']);
});

test('a switch is taken back when the read-only primary has a new obstacle', async () => {
  const [east, west] = [clusterAt('east', FIRST_PRIMARY), clusterAt('west', FOLLOWING)];
  const checkAgain = () => Promise.reject(new Error(east.state.record.phase));
  await expect(switchOver(west.link, east.link, { ...PLAN, checkAgain }, PACING)).rejects.toThrow('demoted');
  expect([east.state.record.phase, west.state.record.phase]).toEqual(['primary', 'following']);
});

const ALL_OR_NOTHING = { catchesUp: true, marks: true, isAllOrNothing: true };

test('without a follower, all or nothing is withdrawn after a minute, and a late copy of its request does nothing', async () => {
  const west = clusterAt('west', FOLLOWING);
  const sleep = async (delay_ms: number) => void Object.assign(west.state, { now_ms: west.state.now_ms + delay_ms });
  await expect(promote(west.link, ALL_OR_NOTHING, { ...PACING, sleep })).rejects.toThrow(
    /stays a standby.*no follower/,
  );
  expect(west.state.now_ms).toBeGreaterThanOrEqual(60_000);
  await west.link.change({ type: 'request-promotion', steps: 0, request: { ...ALL_OR_NOTHING, time_ms: 0 } });
  expect(west.state.record).toMatchObject({ phase: 'following', promotion: undefined });
});

test('a promotion marks the target anew, since the mark of a withdrawn one may have been deleted', async () => {
  const west = clusterAt('west', FOLLOWING);
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  let marks = 0;
  let isSilent = false;
  const answer = async () => (isSilent ? Promise.reject(new Error('no answer')) : null);
  const markPromoted = async () => {
    marks += 1;
    isSilent = marks === 1;
  };
  const feed = { next: answer, promotion: answer, claim: async () => {}, markPromoted };
  const pacing = { ...PACING, sleep: () => nextTurn() };
  const open = async () => ({ feed: feed as never });
  const place = { target: 'east', delay_ms: 0, backupTo: null };
  void new Follower({ ...pacing, ...place, signal: stop.signal, standby: west.link, open }).run();
  await expect(promote(west.link, { ...ALL_OR_NOTHING, failsFast: true }, pacing)).rejects.toMatchObject({
    cure: expect.stringContaining('old primary refuses writes'),
  });
  isSilent = false;
  west.state.now_ms += 1;
  await promote(west.link, ALL_OR_NOTHING, pacing);
  expect(marks).toBe(2);
});

test('a standby that is held at version 6 takes no restore point of version 7', async () => {
  const { state } = clusterAt('west', FOLLOWING);
  const feed = { next: async () => ({ isCopy: false, seals: [{ clusterId: 'east', clusterVersion: 7 }] }) };
  const step = findStep(feed as never, state as never, 'west', 0, false);
  await expect(step).rejects.toThrow('the backup is of cluster version 7, and this standby has version 6');
});

test.each([
  [1, ''],
  [Number.POSITIVE_INFINITY, expect.stringContaining('is missing')],
])('a file that is missing %d times ends a promotion with the shortfall %j', async (times, shortfall) => {
  const west = clusterAt('west', FOLLOWING);
  await west.link.change({
    type: 'request-promotion',
    steps: 0,
    request: { catchesUp: true, marks: false, time_ms: 0 },
  });
  let attempts = 0;
  const feed = {
    next: async () => (++attempts > times ? null : Promise.reject(damaged('a seal', 'is missing'))),
    promotion: async () => null,
    claim: async () => {},
  };
  const stop = new AbortController();
  await new Follower({
    ...PACING,
    target: 'east',
    delay_ms: 0,
    backupTo: null,
    standby: west.link,
    open: async () => ({ feed: feed as never }),
    sleep: () =>
      new Promise((woken) => setImmediate(woken)).then(
        () => void (west.state.record.phase !== 'following' && stop.abort()),
      ),
    signal: stop.signal,
  }).run();
  expect(west.state.record.promotion).toMatchObject({ shortfall });
});
