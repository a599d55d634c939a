import { expect, test } from 'vitest';
import type { MemberReport } from '../group-calls.ts';
import { SilenceWatch } from './silence-watch.ts';

const newReport = () => ({ role: 'primary' }) as MemberReport;

test('a primary is silent only while both its reports and its heartbeats are missing', () => {
  const watch = new SilenceWatch();
  expect([1, 2, 3].map(() => watch.look(newReport(), true))).toEqual([false, false, false]);
  const last = newReport();
  expect([1, 2, 3].map(() => watch.look(last, true))).toEqual([false, false, true]);
  expect(watch.look(last, false)).toBe(false);
  expect(watch.look(newReport(), true)).toBe(false);
});

test('a silent primary that is not replaced is followed again', () => {
  const watch = new SilenceWatch();
  const last = newReport();
  const looks = Array.from({ length: 30 }, () => watch.look(last, true));
  expect(looks).toContain(true);
  expect(looks.at(-1)).toBe(false);
});
