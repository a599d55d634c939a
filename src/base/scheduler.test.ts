import { expect, test } from 'vitest';
import type { Metrics, Sample } from './metrics.ts';
import { type Job, Scheduler } from './scheduler.ts';

function rig() {
  const time = { now_ms: 0 };
  const turns: (() => void)[] = [];
  const timers = new Map<() => void, number>();
  const scheduler = new Scheduler({
    monotonic_ms: () => time.now_ms,
    endOfTurn: (callback) => void turns.push(callback),
    after: (delay_ms, callback) => {
      timers.set(callback, delay_ms);
      return { cancel: () => void timers.delete(callback) };
    },
  });
  return { time, timers, scheduler, turn: () => turns.shift()?.() };
}

test.each([
  [0, ['abc', 'abc']],
  [0.6, ['ab', 'ca']],
  [5, ['a', 'b']],
])('endless jobs with pieces of %d ms take turns, and each turn ends', (piece_ms, expected) => {
  const { time, scheduler, turn } = rig();
  const ran: string[] = [];
  for (const name of 'abc') {
    const job: Job = {
      name,
      run: () => {
        ran.push(name);
        time.now_ms += piece_ms;
        scheduler.plan(job);
      },
    };
    scheduler.plan(job);
  }
  for (const names of expected) {
    turn();
    expect(ran.splice(0).join('')).toBe(names);
  }
});

test('a job has one timer, for the soonest of its plans, and none after it has run', () => {
  const { timers, scheduler, turn } = rig();
  const job = { name: 'a', run: () => undefined };
  for (const delay_ms of [500, 100, 300, Number.POSITIVE_INFINITY]) scheduler.plan(job, delay_ms);
  expect([...timers.values()]).toEqual([100]);
  for (const fire of timers.keys()) fire();
  turn();
  expect([timers.size, scheduler.plannedCount]).toEqual([0, 0]);
});

test('the job and the metrics are told for how long it has been behind', () => {
  const { time, scheduler, turn } = rig();
  let read = (): Iterable<Sample> => [];
  const gauges: Metrics['gauges'] = (_name, _help, _labels, reader) => {
    read = reader;
  };
  scheduler.registerMetrics({ gauges, counters: () => undefined } as unknown as Metrics);
  const told: number[] = [];
  const job: Job = { name: 'a', run: (backlog_ms) => void told.push(backlog_ms) };
  for (const isBehind of [true, true, false]) {
    scheduler.setBehind(job, isBehind);
    time.now_ms += 1_000;
    scheduler.plan(job);
    turn();
    expect(read()).toEqual([{ labels: { job: 'a' }, value: (told.at(-1) as number) / 1_000 }]);
  }
  expect(told).toEqual([1_000, 2_000, 0]);
});
