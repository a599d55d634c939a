import { expect, test } from 'vitest';
import { type GroupRecord, type Pledge, pledgesAwaited } from './group-record.ts';

const awaited = (...pledges: Partial<Pledge>[]) =>
  pledgesAwaited({ voters: [{ node: 1 }, { node: 2 }, { node: 3 }], k: 1, pledges } as unknown as GroupRecord);
const CLONED = { dataEpoch: 4, needsAll: true };

test('the first election of a clone waits for all voters, also when one has lost its data', () => {
  expect(awaited(CLONED, CLONED)).toBe(3);
  expect(awaited(CLONED, { dataEpoch: 0 })).toBe(3);
});

test('a voter that never saw its clone serve does not hold up a later election', () => {
  expect(awaited(CLONED, { dataEpoch: 5 })).toBe(2);
});
