import { expect, test } from 'vitest';
import type { MemberReport } from '../group-calls.ts';
import type { GroupRecord, Voter } from '../group-record.ts';
import { changeGroup } from '../group-rules.ts';
import { planMembers } from '../members/membership-plan.ts';
import { planInput } from '../plan-input.test-support.ts';
import { recoveredGroup } from '../recovery.ts';
import { readerLimit } from './reader-limit.ts';

const members = (...nodes: number[]): Voter[] => nodes.map((node) => ({ node, name: `node-${node}` }));
const RECORD: GroupRecord = {
  ...(changeGroup(null, { type: 'form', voters: members(1, 2, 3) }, 0) as GroupRecord),
  phase: 'serving',
  hasServed: true,
  readers: members(4),
  readersWanted: 1,
};

function plan(staying: readonly number[], dead: readonly number[] = []) {
  const report = (node: number): MemberReport | null => {
    const role = node === 1 ? 'primary' : node <= 4 ? 'standby' : 'down';
    return dead.includes(node) ? null : { role, replayed: '0', note: '', mayJoin: true };
  };
  return planMembers({ ...planInput(RECORD, staying), report });
}

test('a dead reader keeps its place until another node can take it', () => {
  expect(plan([1, 2, 3, 4], [4])).toBeNull();
  expect(plan([1, 2, 3, 4, 5], [4])).toMatchObject({ type: 'set-learners', readers: members(5) });
});

test('a reader takes the place of a voter that is removed, without becoming a learner', () => {
  expect(plan([1, 2, 4])).toMatchObject({ type: 'begin-change', voters: [1, 2, 4] });
});

test('readers get what a voter of this epoch has, but not one that is on its way out', () => {
  const standbys = Object.entries({ 'n2.e1': 5n, 'n3.e1': 7n, 'n2.e0': 9n, 'n4.e1': 9n }).map(([name, flushed]) => ({
    name,
    flushed,
  }));
  expect(readerLimit(RECORD, standbys)).toBe(7n);
  expect(readerLimit({ ...RECORD, change: { epoch: 1, voters: [1, 2] } }, standbys)).toBe(5n);
  expect(readerLimit({ ...RECORD, phase: 'opening' }, standbys)).toBe(0n);
});

test('a cluster is recovered from a reader when no voter is left', () => {
  expect(recoveredGroup(RECORD, [4], 0)).toMatchObject({ voters: members(4), readers: [] });
  expect(recoveredGroup(RECORD, [3, 4], 0)).toMatchObject({ voters: members(3), readers: [] });
  const lowReaders = { ...RECORD, voters: members(4, 5, 6), readers: members(1, 2, 3) };
  expect(recoveredGroup(lowReaders, [1, 2, 3, 6], 0)).toMatchObject({ voters: members(6) });
});
