import { expect, test } from 'vitest';
import type { StandbyRecord } from '../../cluster/catalog/standby-record.ts';
import { GOOD_STANDING } from '../../cluster/leadership/standing.ts';
import { defaultsOf } from '../../postgres-rules/defaults.ts';
import type { MemberReport } from '../group/group-calls.ts';
import type { GroupRecord } from '../group/group-record.ts';
import { changeGroup } from '../group/group-rules.ts';
import { type FedView, needsBase, nextFedStep } from './fed-step.ts';
import { feedChanges } from './feed-rules.ts';
import { type GroupPoint, losesCommits } from './sql-point.ts';

const voters = [1, 2, 3].map((node) => ({ node, name: `n${node}` }));
const OWN = changeGroup(null, { type: 'form', voters }, 0) as GroupRecord;
const POINT = { base: 4, mark: '100', timeline: 1, settings: {}, databases: [] };

function standbyAt(phase: StandbyRecord['phase'], point: Partial<GroupPoint> = {}): StandbyRecord {
  return { phase, step: null, point: { sql: { 1: { ...POINT, ...point } } } } as StandbyRecord;
}

/** `replayed`: by each node, with null for a dead one. */
function after(record: GroupRecord, standby: StandbyRecord, replayed: readonly (number | null)[] = []): GroupRecord {
  const reportOf = (node: number): MemberReport | null =>
    replayed[node - 1]
      ? { role: 'standby', note: '', replayed: String(replayed[node - 1]), fed: { base: 4, end: '' } }
      : null;
  return (new Map(feedChanges(new Map([['group', record]]), 1, standby, () => reportOf)).get('group') ??
    record) as GroupRecord;
}

const FED = after(OWN, standbyAt('following'));

test('a base is taken only once it is staged, and shares no epoch with the data before', () => {
  const step = (isStaged: boolean) =>
    ({ ...standbyAt('following'), step: { isStaged, to: standbyAt('following', { base: 9 }).point } }) as StandbyRecord;
  expect(after(FED, step(false))).toBe(FED);
  expect(after(FED, step(true))).toMatchObject({ lastBase: 9, feed: { since: 3 }, chain: [{ epoch: 3 }] });
});

test('the lead passes only to a voter that has replayed the point, and never by an election', () => {
  expect(after(FED, standbyAt('following'), [null, 99, null])).toBe(FED);
  expect(after(FED, standbyAt('following'), [null, 99, 100])).toMatchObject({ primary: 3, phase: 'serving' });
  expect(changeGroup(FED, { type: 'suspect', epoch: FED.epoch, node: 1, successor: 2 }, 0)).toBe(FED);
});

test('the feed ends when every election would find the point, and does not begin again', () => {
  expect(after(FED, standbyAt('promoting'), [100, 99, null])).toBe(FED);
  expect(after(FED, standbyAt('following'), [100, 100, 100])).toBe(FED);
  const promoted = after(FED, standbyAt('promoting'), [100, 100, null]);
  expect([promoted.phase, promoted.feed]).toEqual(['recruiting', undefined]);
  expect(after(promoted, standbyAt('promoting'))).toBe(promoted);
});

test("settings follow, apart from the standby's own", () => {
  const first = after(
    { ...FED, settings: { Own: '1' } },
    standbyAt('following', { settings: { own: '2', a: '2', b: '2' } }),
  );
  expect(after(first, standbyAt('following', { settings: { own: '3', a: '3' } })).settings).toEqual({
    Own: '1',
    a: '3',
  });
});

const set = (record: GroupRecord, name: string, value: string, isOnStandby: boolean) =>
  changeGroup(record, { type: 'set', name, value, isOnStandby }, 0) as GroupRecord;

test("a former primary takes the new one's settings, apart from those that it was given as a standby", () => {
  const settings = { work_mem: '8MB', statement_timeout: '50s', max_standby_streaming_delay: '5s' };
  const returned = set({ ...OWN, settings }, 'Shared_Buffers', '1GB', true);
  const followed = { work_mem: '32MB', shared_buffers: '8GB', shared_preload_libraries: 'pg_cron' };
  expect(after(returned, standbyAt('following', { settings: followed })).settings).toEqual({
    work_mem: '32MB',
    shared_preload_libraries: 'pg_cron',
    Shared_Buffers: '1GB',
    max_standby_streaming_delay: '5s',
  });
});

test("a standby's own settings outlast a time as the primary, unless they are set again in it", () => {
  const standby = set(set(FED, 'a', 'own', true), 'b', 'own', true);
  const primary = set(after(standby, standbyAt('promoting'), [100, 100, 100]), 'b', 'for all', false);
  const again = after(primary, standbyAt('following', { base: 9, settings: { a: 'own', b: 'for all' } }));
  const later = standbyAt('following', { base: 9, settings: { a: 'new', b: 'new' } });
  expect(after(again, later).settings).toEqual({ a: 'own', b: 'new' });
  expect(after(set(again, 'a', 'own', true), later).settings).toEqual({ a: 'new', b: 'new' });
});

test('the directory is that of the point, and a spare group goes only when no step can need it', () => {
  const records = new Map<string, unknown>(
    Object.entries({ group: FED, 'group.2': OWN, 'database.old': { group: 2 } }),
  );
  const changes = (phase: StandbyRecord['phase']) =>
    Object.fromEntries(feedChanges(records, 7, standbyAt(phase, { databases: ['shop'] }), () => () => null));
  expect(changes('following')).toEqual({ 'database.old': null, 'database.shop': { group: 1, stamp: 7 } });
  expect(changes('promoting')).toMatchObject({ 'group.2': null, abandoned: [2] });
});

test.each([{ wantsCopy: true }, { isMember: false }, { staged: 'nothing' }] as const)(
  'a server gives up its data only while another can be copied: %o',
  (reason) => {
    const view: FedView = {
      isMember: true,
      hasPeer: true,
      staged: 'all',
      hasAdopted: true,
      server: 'stopped',
      wantsCopy: false,
      ...reason,
    };
    expect(nextFedStep(view)).toMatch(/discard|copy-base/);
    expect(nextFedStep({ ...view, hasPeer: false })).toMatch(/start|wait/);
  },
);

test('a server that lacks log which no other has asks for a new base', () => {
  const behind = { staged: 'some', hasAdopted: true, wantsCopy: false } as FedView;
  expect([needsBase(behind, false), needsBase(behind, true)]).toEqual([true, false]);
  expect(needsBase({ ...behind, staged: 'all' }, false)).toBe(false);
});

test('an override lets the last server be promoted', () => {
  const reportOf = (node: number) => (node === 2 ? ({ role: 'standby' } as MemberReport) : null);
  const alone = changeGroup(FED, { type: 'override', epoch: FED.epoch }, 0, {
    reportOf,
    standingOf: () => GOOD_STANDING,
  });
  expect(after(alone as GroupRecord, standbyAt('promoting'), [null, 100])).toMatchObject({ phase: 'recruiting', k: 0 });
});

test('a former primary takes no commit while its promotion has a step to apply', () => {
  expect(losesCommits({ ...standbyAt('promoting'), step: { isStaged: true } } as StandbyRecord)).toBe(true);
  expect(losesCommits(standbyAt('promoting'))).toBe(false);
});

test('a new standby has the defaults of the cluster that it follows', () => {
  const { feed: _feed, ...formed } = { ...FED, settings: defaultsOf(7), lastBase: 0 };
  expect(after(formed, standbyAt('following', { settings: {} })).settings).toEqual({});
  const older = { ...formed, settings: {} };
  expect(after(older, standbyAt('following', { settings: defaultsOf(7) })).settings).toEqual(defaultsOf(7));
});
