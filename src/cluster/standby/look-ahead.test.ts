import { expect, test } from 'vitest';
import { type Ahead, type ClusterFacts, lookAhead, REPLACED_TEXT, wayBack } from './look-ahead.ts';
import type { LackingFile, NodeTargets, SqlSurvey, TargetReport } from './survey.ts';
import { FIRST_PRIMARY } from './transitions.ts';

const report = (more: Partial<TargetReport> = {}): TargetReport => ({
  target: '/west',
  failure: null,
  owner: null,
  mark: null,
  token: 'of west',
  ...more,
});
const owner = (clusterId: string, more = {}) => ({ clusterId, generation: 0, time_ms: 0, clusterVersion: 6, ...more });
const REFUSED = report({ failure: { text: 'access denied', cure: 'Check the keys.' }, token: null });
const TRIGRAMS: LackingFile = { node: 'w-1', kind: 'library', name: 'pg_trgm', described: 'the library pg_trgm' };

function facts(clusterId: string, nodes: Partial<NodeTargets>[], sql: Partial<SqlSurvey> = {}): ClusterFacts {
  const none = { own: report(), named: report(), configured: null, followedMark: null, delay_ms: 0 };
  const following = { phase: 'following', primaryId: 'east', point: {} as never } as const;
  return {
    clusterId,
    clusterVersion: 6,
    now_ms: 0,
    record: { ...FIRST_PRIMARY, ...(clusterId === 'west' && following) },
    note: undefined,
    survey: {
      nodes: nodes.map((node, at) => ({ name: `${clusterId[0]}-${at + 1}`, ...none, ...node })),
      silent: [],
      sql: { obstacles: [], lacking: [], isPartial: false, ...sql },
    },
  };
}
const [EAST, WEST] = [facts('east', [{}]), facts('west', [{}])];
const verdicts = (ahead: Ahead): string =>
  lookAhead(ahead)
    .map(({ problem, isBlocking }) => `${isBlocking ? 'refuses' : 'warns'}: ${problem}`)
    .join('\n');
const ofSwitch = (standby = WEST, primary = EAST) => verdicts({ step: 'switch', standby, primary });
const ofPromotion = (standby: ClusterFacts, isRehearsal = false) => verdicts({ step: 'promote', standby, isRehearsal });

test('nothing stands in the way of a sound pair', () => {
  expect([ofSwitch(), ofPromotion(WEST), verdicts({ step: 'doctor', standby: WEST })]).toEqual(['', '', '']);
});

test.each([
  [REFUSED, 'access denied'],
  [null, 'no --backup-to'],
  [report({ owner: owner('lost') }), 'another cluster (lost)'],
  [report({ mark: { clusterId: 'north', generation: 2 } }), 'marked as replaced'],
])('a target that one node cannot use stops a switch, and no promotion (%#)', (own, problem) => {
  const standby = facts('west', [{}, { own }]);
  expect(ofSwitch(standby)).toContain(problem);
  expect(ofSwitch(standby)).toMatch(/^refuses: on w-2, /);
  expect(verdicts({ step: 'doctor', standby })).toBe(ofSwitch(standby));
  expect(ofPromotion(standby)).toBe(ofSwitch(standby).replace('refuses', 'warns'));
});

test('a library stops a switch, unless the primary lacks it too', () => {
  const standby = facts('west', [{}], { lacking: [TRIGRAMS] });
  expect(ofSwitch(standby)).toBe('refuses: PostgreSQL on w-1 of the standby lacks the library pg_trgm');
  expect(ofPromotion(standby)).toMatch(/^warns/);
  expect(ofSwitch(standby, facts('east', [{}], { lacking: [TRIGRAMS] }))).toBe('');
  expect(ofSwitch(facts('west', [{}], { lacking: [{ ...TRIGRAMS, kind: 'extension' }] }))).toMatch(/^warns/);
});

test('a primary whose SQL is silent, or whose version is lower, stops a switch', () => {
  expect(ofSwitch(WEST, facts('east', [{}], { isPartial: true }))).toMatch(/^refuses: .*did not tell/);
  expect(ofSwitch(WEST, { ...EAST, clusterVersion: 5 })).toMatch(/^refuses: .*version 5/);
});

test("the old primary's own --standby-of counts only where it leads to the new primary's target", () => {
  const [elsewhere, same] = [report({ token: 'of north' }), report({ target: '/mounted/west' })];
  const ways = [
    { configured: elsewhere },
    { named: report({ token: null }), configured: same },
    { named: REFUSED, configured: elsewhere },
  ].map((node) => facts('east', [node]));
  expect(ways.map((primary) => wayBack(WEST, primary))).toEqual(['named', 'configured', 'none']);
  expect(ways.map((primary) => ofSwitch(WEST, primary))).toEqual([
    '',
    '',
    'refuses: the old primary could not follow /west: access denied',
  ]);
});

test('a second standby is promoted only by force, also while the target is silent', () => {
  const marked = (clusterId: string, generation = 1) => facts('west', [{ followedMark: { clusterId, generation } }]);
  expect(ofPromotion(marked('north'))).toMatch(/^refuses: the cluster north has been promoted/);
  const note = { failure: { text: `the cluster north ${REPLACED_TEXT}` } } as ClusterFacts['note'];
  expect(ofPromotion({ ...WEST, note })).toBe(ofPromotion(marked('north')));
  expect([ofPromotion(marked('north'), true), ofPromotion(marked('west')), ofPromotion(marked('east', 0))]).toEqual([
    '',
    '',
    '',
  ]);
});

test('a demoted primary that cannot look for a mark in its target is promoted only by force', () => {
  const demoted = (...reports: (TargetReport | null)[]) => {
    const nodes = reports.map((own) => ({ own }));
    return ofPromotion({ ...facts('east', nodes), record: { ...FIRST_PRIMARY, phase: 'demoted' } });
  };
  expect(demoted(REFUSED)).toMatch(/^refuses: .*two clusters might take writes.*access denied/);
  expect(demoted()).toMatch(/^refuses: .*two clusters might take writes/);
  expect([demoted(report()), demoted(REFUSED, report()), demoted(null)]).toEqual(['', '', '']);
});

test.each([
  [report({ owner: owner('west') }), /^$/],
  [REFUSED, /^refuses: .*access denied/],
  [report(), /^refuses: there is no backup/],
  [report({ mark: { clusterId: 'west', generation: 1 } }), /^warns: the first backup/],
  [report({ owner: owner('east') }), /^refuses: .*own backups/],
  [report({ owner: owner('west'), mark: { clusterId: 'north', generation: 1 } }), /^refuses: .*have ended/],
  [report({ owner: owner('west', { clusterVersion: 7 }) }), /^refuses: .*version 7/],
  [report({ owner: owner('west', { time_ms: -3_600_000 }) }), /^warns: the newest restore point/],
])('a target is looked at before it is followed (%#)', (named, verdict) => {
  expect(verdicts({ step: 'follow', cluster: facts('east', [{ named }]) })).toMatch(verdict);
});
