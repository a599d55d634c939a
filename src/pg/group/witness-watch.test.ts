import { expect, test } from 'vitest';
import { ManualClock } from '../../cluster/transport/world.test-support.ts';
import type { MemberReport } from './group-calls.ts';
import type { GroupRecord } from './group-record.ts';
import { WitnessWatch } from './witness-watch.ts';

const RECORD = { voters: [{ node: 1 }, { node: 2 }, { node: 3 }], k: 1 } as unknown as GroupRecord;
const REPORT: MemberReport = { role: 'standby', replayed: '0', note: '' };

function started() {
  const clock = new ManualClock();
  const present = new Set([2, 3]);
  const reports = new Map<number, MemberReport>();
  const watch = new WitnessWatch({ clock, reports, othersOf: () => [2, 3], isPresent: (node) => present.has(node) });
  return { clock, present, reports, suffice: () => watch.suffice(RECORD) };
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
