import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { Point, StandbyRecord } from '../catalog/standby-record.ts';
import { standbyHealth } from './standby-health.ts';
import { type Change, changed, FIRST_PRIMARY, newStandby, recovered, successorOf } from './transitions.ts';

const point = (time_ms: number): Point => ({
  seal: `s${time_ms}`,
  time_ms,
  clusterId: 'east',
  generation: 0,
  metadataIndex: 1,
  term: 1,
  sql: null,
});
const begin = (time_ms: number, isCopy = false) => ({ type: 'begin', step: { to: point(time_ms), isCopy } });
const ask = (catchesUp: boolean) => ({ type: 'request-promotion', request: { catchesUp, marks: true, time_ms: 0 } });
const FOLLOW = { type: 'follow', target: '/west', primaryId: 'west', generation: 1 };

function after(first: StandbyRecord, ...changes: (string | object)[]): StandbyRecord {
  return changes.reduce<StandbyRecord>((record, change) => {
    const steps = change === 'finish' ? record.step?.number : record.steps;
    return changed(record, { steps, ...(typeof change === 'string' ? { type: change } : change) } as Change);
  }, first);
}

const FOLLOWING = after(newStandby('/east'), begin(1, true), 'staged', 'finish');

test('a promotion includes a staged step, and gives up any other', () => {
  const staged = after(FOLLOWING, begin(2), 'staged', ask(false), 'promoted');
  expect(staged.phase).toBe('promoting');
  expect(after(staged, 'finish', 'promoted')).toMatchObject({
    phase: 'primary',
    point: { time_ms: 2 },
    generation: 1,
    owesMark: true,
  });
  expect(after(FOLLOWING, begin(2), ask(false), { type: 'staged', steps: 2 }, 'promoted').point?.time_ms).toBe(1);
  expect(() => after(newStandby('/east'), ask(false))).toThrow('still copying');
});

test('a switch can be taken back until the primary has handed over', () => {
  const demoted = after(FIRST_PRIMARY, 'demoting', 'demoted');
  expect(after(demoted, 'take-back', 'promoted')).toMatchObject({ phase: 'primary', generation: 0 });
  expect(after(demoted, 'take-back', { ...FOLLOW, steps: demoted.steps }).phase).toBe('promoting');
  expect(successorOf(after(demoted, FOLLOW, 'take-back'))).toBe('west');
});

test('a copy that discards the tablets records the new ones, and replaces them once', () => {
  const tablets = [{ slotFirst: 0, slotLast: 16_383 }];
  const discard = { type: 'begin', step: { to: point(2), isCopy: true, tablets } };
  const begun = after(FOLLOWING, discard);
  expect(begun).toMatchObject({ phase: 'copying', point: null, step: { tablets } });
  expect(after(begun, { type: 'replace-tablets', steps: FOLLOWING.steps })).toBe(begun);
  const replaced = after(begun, 'replace-tablets');
  expect([replaced.step?.to, replaced.step?.tablets]).toEqual([point(2), undefined]);
  expect(after(replaced, 'replace-tablets')).toBe(replaced);
  expect(() => after(FOLLOWING, ask(true), discard)).toThrow('keeps its data');
});

test('no change takes effect again when it arrives late', async () => {
  const kinds = [
    begin(2),
    'staged',
    'finish',
    'give-up',
    ask(true),
    ask(false),
    'promoting',
    'promoted',
    'demoting',
    'demoted',
    'take-back',
    FOLLOW,
  ];
  await fc.assert(
    fc.property(fc.array(fc.constantFrom<string | object>(...kinds), { minLength: 80, maxLength: 80 }), (wishes) => {
      const done: object[] = [];
      let record = FOLLOWING;
      for (const wish of wishes) {
        const change = {
          steps: record.step?.number ?? record.steps,
          ...(typeof wish === 'string' ? { type: wish } : wish),
        };
        const next = after(record, change);
        if (next === record) continue;
        done.push(change);
        record = next;
        const { phase, steps, step, promotion } = record;
        for (const late of done.map((each) => after(next, each)))
          expect([late.phase, late.steps, late.step, !late.promotion]).toEqual([phase, steps, step, !promotion]);
      }
    }),
    { numRuns: 40 },
  );
});

test('a recovered standby is at no single moment until it has copied anew', () => {
  const mixed = after(recovered(after(FOLLOWING, begin(2, true), 'staged')), 'finish');
  expect(recovered(after(FOLLOWING, ask(true))).promotion).toBeUndefined();
  expect(mixed.isMixed).toBe(true);
  expect(after(mixed, begin(3, true), 'staged', 'finish').isMixed).toBe(false);
});

test('health allows for the delay, and tells a quiet primary from a follower that fails or is silent', () => {
  const now_ms = 3_600_000;
  const note = {
    target: '/east',
    delay_ms: now_ms,
    backupTo: null,
    progress: '',
    isIdle: true,
    failure: null,
    failing_ms: null,
    time_ms: now_ms,
  };
  const failure = { code: 'UNAVAILABLE', text: 'no answer', cure: '', isLasting: false };
  const health = (changes: object) => standbyHealth(FOLLOWING, { ...note, ...changes }, now_ms);
  expect(health({})).toMatchObject({ state: 'ok', lag_ms: now_ms - 1 });
  expect(health({ delay_ms: 0 })).toMatchObject({ state: 'behind', reason: 'the target has no newer restore point' });
  expect(health({ failure, failing_ms: now_ms }).state).toBe('ok');
  expect(health({ failure, failing_ms: 0 })).toMatchObject({ state: 'stopped', reason: 'no answer' });
  expect(health({ time_ms: 0 }).state).toBe('stopped');
});

test('the generation of a rehearsal is not used again', () => {
  const rehearsed = after(FOLLOWING, ask(false), 'promoted');
  const again = after(rehearsed, 'demoting', 'demoted', FOLLOW, begin(2, true), 'staged', 'finish');
  expect([rehearsed, again, after(again, ask(false), 'promoted')].map(({ generation }) => generation)).toEqual([
    1, 0, 2,
  ]);
});

test('a replaced primary says so for as long as it has its own data, and never speaks of a switch', () => {
  const mark = { clusterId: 'west', generation: 1, file: 'the-mark' };
  const demoted = after(FIRST_PRIMARY, { type: 'demoting', isSelfDemoted: true }, 'demoted');
  expect(standbyHealth(FIRST_PRIMARY, undefined, 0, mark)).toMatchObject({ state: 'ok', replacedBy: mark });
  expect(standbyHealth(demoted, undefined, 0, mark)).toMatchObject({
    state: 'stopped',
    cure: expect.stringContaining('delete the-mark and run "folkmoot standby promote"'),
  });
  expect(standbyHealth(demoted, undefined, 0).reason).toContain('was promoted in place of this cluster');
  expect(standbyHealth(after(demoted, FOLLOW), undefined, 0, mark).replacedBy).toBeUndefined();
  const switching = after(demoted, 'take-back', 'promoted', 'demoting');
  expect(standbyHealth(switching, undefined, 0).reason).toContain('for a switch');
});
