import { expect, test } from 'vitest';
import type { Transaction } from '../../../../tablet/operation.ts';
import { InTurns } from './in-turns.ts';

/** How often each section runs in 30 pieces, when the first `busy` always have more to do. */
function runsOf(sections: number, busy: number): number[] {
  const ran: number[] = [];
  const all = Array.from({ length: sections }, (_, at) => at);
  const turns = new InTurns(all.map((at) => ({ run: () => void ran.push(at), settle: () => at < busy })));
  for (let piece = 0; piece < 30; piece += 1) {
    turns.run({} as Transaction);
    expect(turns.settle(true)).toBe(true);
  }
  return all.map((at) => ran.filter((each) => each === at).length);
}

test('a section that has work goes on with it among many that have none, and those get their turn', () => {
  const runs = runsOf(40, 1);
  expect(runs[0]).toBe(30);
  expect(Math.min(...runs)).toBeGreaterThan(0);
});

test('more busy sections than a piece takes do not keep the others waiting', () => {
  expect(Math.min(...runsOf(12, 6))).toBeGreaterThan(1);
});
