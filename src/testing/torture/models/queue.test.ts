import { expect, test } from 'vitest';
import { Prng } from '../../../base/prng.ts';
import { checkKey } from '../../linearizability/checker.ts';
import type { Operation } from '../../linearizability/history.ts';
import { applyToQueue, type QueueInput, type QueueOutput, queue } from './queue.ts';

/** Overlapping operations, a third of them of unknown outcome. `lost`: how many are acknowledged without effect. */
function historyOf(seed: number, length: number, lost: number): Operation<QueueInput, QueueOutput>[] {
  const prng = new Prng(seed);
  const asked = new Set<string>();
  let state = queue.init();
  const operations = Array.from({ length }, (_, at): Operation<QueueInput, QueueOutput> => {
    const ack = state.pending.find((value) => !asked.has(value));
    const writes: QueueInput[] = [['push', `v${at}`], ['take'], ack === undefined ? ['push', `v${at}`] : ['ack', ack]];
    const input = prng.pick<QueueInput>(prng.chance(0.8) ? writes : [['pending'], ['read']]);
    if (input[0] === 'ack') asked.add(input[1]);
    const [next, told] = applyToQueue(state, input);
    const isUnknown = prng.chance(0.33);
    if (!prng.chance(isUnknown ? 0.5 : lost)) state = next;
    const called = { process: at, key: 'k', call: at - prng.below(4), input };
    if (isUnknown) return { ...called, return: Number.POSITIVE_INFINITY, output: undefined, outcome: 'unknown' };
    const output = input[0] === 'push' && seed % 2 === 0 ? undefined : told;
    return { ...called, return: at + prng.below(4), output, outcome: 'ok' };
  }).sort((a, b) => a.call - b.call);
  const end = length + 9;
  return [
    ...operations,
    { process: 0, key: 'k', call: end, return: end, input: ['read'], output: state, outcome: 'ok' },
  ];
}

test('the shortcuts of the model change no verdict, with a last read or without', () => {
  const { prepare: _, ...plain } = queue;
  const counts = { linearizable: 0, violation: 0, unknown: 0 };
  for (let seed = 0; seed < 600; seed += 1) {
    const history = historyOf(seed, 9, 0.25).slice(0, seed % 3 === 0 ? -1 : undefined);
    const { verdict } = checkKey(queue, history);
    expect(verdict, `seed ${seed}`).toBe(checkKey(plain, history).verdict);
    counts[verdict] += 1;
  }
  expect(Math.min(counts.linearizable, counts.violation)).toBeGreaterThan(150);
});

test('the history of a key is cheap to check, however many outcomes are unknown', () => {
  for (let seed = 0; seed < 10; seed += 1) {
    expect(checkKey(queue, historyOf(seed, 150, 0), { maxSteps: 100_000 }).verdict).toBe('linearizable');
  }
});
