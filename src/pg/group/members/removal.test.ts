import { expect, it } from 'vitest';
import type { GroupRecord } from '../group-record.ts';
import { changeGroup } from '../group-rules.ts';
import { changeMembers, seenOf } from './membership-rules.ts';
import { needsNode, refuseRemoval } from './removal.ts';

function groupOf(...nodes: number[]): GroupRecord {
  const voters = nodes.map((node) => ({ node, name: `node-${node}` }));
  return changeGroup(null, { type: 'form', voters }, 0) as GroupRecord;
}

function removal(record: GroupRecord | null, node: number, dead: number[] = [], leaving: number[] = []): () => void {
  return () =>
    refuseRemoval(record, node, {
      stays: (other) => !leaving.includes(other),
      isAlive: (other) => !dead.includes(other),
    });
}

it('lets a group shrink to one server, and keeps that one', () => {
  expect(removal(groupOf(1, 2, 3), 1)).not.toThrow();
  expect(removal(groupOf(1, 2, 3), 2, [], [1])).not.toThrow();
  expect(removal(groupOf(1, 2, 3), 3, [], [1, 2])).toThrow('node 3 has the last server of the PostgreSQL group');
  expect(removal(groupOf(1), 1)).toThrow('node 1 has the last server of the PostgreSQL group');
});

it('lets a dead server go, and no living one that the majority needs', () => {
  const group = groupOf(1, 2, 3);
  expect(removal(group, 1, [1])).not.toThrow();
  expect(removal(group, 2, [1])).toThrow('without node 2 1 of 3 PostgreSQL servers would be left, and 2 have to be');
  expect(removal(groupOf(1, 2), 2, [2])).not.toThrow();
  expect(removal(groupOf(1, 2), 2, [1])).toThrow(/0 of 2/);
});

it('keeps a dead server that may have the only copy of a commit', () => {
  expect(removal(groupOf(1, 2, 3), 2, [1, 2], [1])).toThrow(/1 of 3/);
});

it('does not count on a server that is still on its way in', () => {
  expect(removal({ ...groupOf(1, 2), k: 0 }, 1)).toThrow('node 1 has the last server');
});

const GROWING: GroupRecord = {
  ...groupOf(1),
  phase: 'serving',
  hasServed: true,
  learners: [{ node: 2, name: 'node-2' }],
};

it('keeps a learner as long as a late request can make it a voter', () => {
  const seen = seenOf(GROWING);
  const late = { type: 'begin-change', seen, voters: [1, 2] } as const;
  expect(needsNode(GROWING, 2)).toBe(true);
  expect(needsNode(changeMembers(GROWING, late), 2)).toBe(true);
  const dropped = changeMembers(GROWING, { type: 'set-learners', seen, learners: [] });
  expect(needsNode(dropped, 2)).toBe(false);
  expect(changeMembers(dropped, late)).toBe(dropped);
});

it('lets a learner go while there is no primary', () => {
  const electing = changeGroup(GROWING, { type: 'suspect', epoch: 1, node: 1, successor: 0 }, 0) as GroupRecord;
  expect(needsNode(electing, 2)).toBe(false);
});

it('has no say about other nodes', () => {
  expect(removal(groupOf(1, 2, 3), 4, [1, 2])).not.toThrow();
  expect(removal(null, 1)).not.toThrow();
});
