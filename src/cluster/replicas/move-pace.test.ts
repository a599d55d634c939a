import { expect, test } from 'vitest';
import type { Clock } from '../../base/clock.ts';
import { replicaId } from '../../tablet/replica-id.ts';
import { EMPTY_METADATA, type NodeRecord, type TabletRecord } from '../metadata/metadata.ts';
import { onNodes } from '../metadata/tablet-record.ts';
import { MovePace } from './move-pace.ts';

const [first, second, third, newcomer] = [replicaId(1, 1), replicaId(2, 1), replicaId(3, 1), replicaId(4, 1)];
const replicas = [first, second, third];
const whole: TabletRecord = {
  id: 1,
  slotFirst: 0,
  slotLast: 9,
  founders: [],
  replicas,
  confirmed: replicas,
  generations: {},
};
const moving = onNodes({ ...whole, id: 2 }, [1, 2, 4]);

function paceOf(tablets: readonly TabletRecord[], unsound = 0) {
  const time = { now_ms: 0, worked_ms: 0 };
  const nodes = new Map([1, 2, 3, 4].map((id) => [id, { id } as NodeRecord]));
  const pace = new MovePace({
    clock: { monotonic_ms: () => time.now_ms } as Clock,
    worked_ms: () => time.worked_ms,
    metadata: () => ({ ...EMPTY_METADATA, nodes, tablets: new Map(tablets.map((each) => [each.id, each])) }),
    isSound: (node) => node !== unsound,
  });
  return { time, pace };
}

test('only a new replica may wait, and only while nothing is to be repaired', () => {
  expect(paceOf([whole, moving]).pace.mayWait(2, newcomer)).toBe(true);
  expect(paceOf([whole, moving]).pace.mayWait(2, second)).toBe(false);
  expect(paceOf([whole, moving], 3).pace.mayWait(2, newcomer)).toBe(false);
  expect(paceOf([{ ...whole, confirmed: [first, second] }, moving]).pace.mayWait(2, newcomer)).toBe(false);
  expect(paceOf([{ ...whole, rebuilding: { 3: 2 } }, moving]).pace.mayWait(2, newcomer)).toBe(false);
});

test('it rests while the node is busy with other work than the copying', () => {
  const { time, pace } = paceOf([moving]);
  const restAfterSecond = (worked_ms: number, copying_ms: number): number => {
    time.now_ms += 1_000;
    time.worked_ms += worked_ms;
    return pace.rest_ms(copying_ms);
  };
  expect(restAfterSecond(900, 800)).toBe(0);
  expect(restAfterSecond(900, 100)).toBeGreaterThan(0);
  expect(restAfterSecond(100, 0)).toBe(0);
});

test.each([0.2, 1, 5])(
  'beside clients, chunks of %s ms take a sixth of the time, however many they are',
  (chunk_ms) => {
    const { time, pace } = paceOf([moving]);
    let copied_ms = 0;
    while (time.now_ms < 60_000) {
      const spent_ms = chunk_ms + (time.now_ms < 1_000 ? 1_000 : 0);
      time.now_ms += spent_ms;
      time.worked_ms += spent_ms;
      copied_ms += chunk_ms;
      const rest_ms = pace.rest_ms(chunk_ms);
      time.now_ms += rest_ms;
      time.worked_ms += rest_ms;
    }
    expect(copied_ms / time.now_ms).toBeCloseTo(1 / 6, 1);
  },
);
