import { expect, test } from 'vitest';
import { makeEntry } from '../../raft/replica.test-support.ts';
import { slicePart } from './backlog.ts';

test('a slice of a chunk names the term of the entry before it, or the follower would refuse it for ever', () => {
  const part = { previousTerm: 1, entries: [makeEntry(5, 2), makeEntry(6, 3)] };
  expect([5, 6].map((from) => slicePart(part, from, 1_000).previousTerm)).toEqual([1, 2]);
});
