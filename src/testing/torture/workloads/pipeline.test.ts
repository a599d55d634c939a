import { expect, test } from 'vitest';
import type { Operation } from '../../linearizability/history.ts';
import { judge } from '../judge.ts';
import { workloadNamed } from './all.ts';

const key = '{pipeline:0}';

/** A pipeline from 0 to 10, a read within that time, and the last read. */
function judged(sides: number[], told: unknown[], meanwhile: string[][], last: string[][]) {
  const shared = { key, process: 1, outcome: 'ok' } as const;
  const operations: Operation[] = [
    { ...shared, call: 0, return: 10, input: ['push', 't', sides], output: told },
    { ...shared, call: 4, return: 6, input: ['read'], output: meanwhile },
    { ...shared, call: 11, return: 12, input: ['read'], output: last },
  ];
  const { anomalies, findings } = judge({ operations, models: new Map([[key, 'list']]) }, workloadNamed, {
    maxSteps: 10_000,
  });
  return [...anomalies, ...findings.map(({ verdict }) => verdict)];
}

test('a push that overtakes another in one list is found', () => {
  expect(judged([0, 0], [{ reply: 2 }, { reply: 1 }], [[], []], [['t.1', 't.0'], []])).toEqual([
    `${key}: order: t.1 has overtaken t.0`,
  ]);
});

test('so is one that is read while an earlier one is missing from the other list', () => {
  expect(judged([0, 1], [{ reply: 1 }, { reply: 1 }], [[], ['t.1']], [['t.0'], ['t.1']])).toEqual([
    `${key}: order: t.1 was read before t.0 was there`,
  ]);
});

test('a push that was refused and is there has no explanation', () => {
  expect(judged([0, 0], ['failed', { reply: 2 }], [[], []], [['t.0', 't.1'], []])).toEqual(['violation']);
});

test('a long pipeline of unknown outcomes is explained in few steps', () => {
  const items = Array.from({ length: 12 }, (_, index) => `t.${index}`);
  const told = [{ reply: 1 }, ...items.slice(1).map(() => 'unknown')];
  expect(
    judged(
      items.map(() => 0),
      told,
      [[], []],
      [items, []],
    ),
  ).toEqual([]);
});
