import { expect, test } from 'vitest';
import { ManualClock } from '../../../cluster/transport/world.test-support.ts';
import type { MemberReport } from '../group-calls.ts';
import type { GroupRecord } from '../group-record.ts';
import { WitnessWatch } from './witness-watch.ts';

const RECORD = {
  voters: [{ node: 1 }, { node: 2 }, { node: 3 }],
  k: 1,
  epoch: 4,
  primary: 2,
} as unknown as GroupRecord;
const REPORT: MemberReport = { role: 'standby', replayed: '0', note: '' };

function started() {
  const clock = new ManualClock();
  const present = new Set([2, 3]);
  const reports = new Map<number, MemberReport>();
  const lossy = new Set<number>();
  const watch = new WitnessWatch({
    clock,
    reports,
    cluster: { health: { isHardToReach: (node) => lossy.has(node) } },
    othersOf: () => [2, 3],
    isPresent: (node) => present.has(node),
  });
  return { watch, lossy, clock, present, reports, suffice: () => watch.suffice(RECORD) };
}

test('a voter is a witness until it reports that it is none', () => {
  const { reports, suffice } = started();
  expect(suffice()).toBe(true);
  reports.set(2, { ...REPORT, isWitness: true });
  expect(suffice()).toBe(true);
  reports.set(3, REPORT);
  expect(suffice()).toBe(false);
});

test('a witness is given up after a second of silence, and not for a lapse', () => {
  const { clock, present, suffice } = started();
  clock.advance(5_000);
  expect(suffice()).toBe(true);
  present.delete(2);
  clock.advance(900);
  expect(suffice()).toBe(true);
  clock.advance(100);
  expect(suffice()).toBe(false);
});

test('a voter that has stalled or is hard to reach is not waited for', () => {
  const { reports, lossy, suffice } = started();
  reports.set(2, { ...REPORT, isWitness: true, isStalled: true });
  expect(suffice()).toBe(false);
  reports.clear();
  lossy.add(3);
  expect(suffice()).toBe(false);
});

test('a standby has caught up when it has what the primary first reported, however far that is by now', () => {
  const { watch, reports } = started();
  expect(watch.hasCaughtUp(RECORD, 900n)).toBe(false);
  reports.set(2, { ...REPORT, role: 'primary', replayed: '1000' });
  expect(watch.hasCaughtUp(RECORD, 900n)).toBe(false);
  reports.set(2, { ...REPORT, role: 'primary', replayed: '2000' });
  expect(watch.hasCaughtUp(RECORD, 1_000n)).toBe(true);
});

test('a primary whose log was replaced by a shorter one is caught up with', () => {
  const { watch, reports } = started();
  reports.set(2, { ...REPORT, role: 'primary', replayed: '2000' });
  expect(watch.hasCaughtUp(RECORD, 1_000n)).toBe(false);
  reports.set(2, { ...REPORT, role: 'primary', replayed: '1000' });
  expect(watch.hasCaughtUp(RECORD, 1_000n)).toBe(true);
});
