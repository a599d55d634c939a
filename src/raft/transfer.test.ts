/** Giving up entries that cannot commit (`yieldEntry` in transfer.ts). */
import { expect, test } from 'vitest';
import type { Raft } from './raft.ts';
import { drain, makeReplica, message, noMembers, stepped } from './replica.test-support.ts';
import { type ConfState, MessageType, type ReplicaId } from './types.ts';

const FIVE = { voters: [1, 2, 3, 4, 5] };
const JOINT = { voters: [1, 2, 3], votersOutgoing: [1, 4, 5] };
const LAST_WRITE = 9;

/** Replica 1 leads, and has heard where these logs end. */
function makeLeader(members: Partial<ConfState>, ends: Record<ReplicaId, number>): Raft {
  const confState = { ...noMembers, ...members };
  const raft = makeReplica({ terms: Array(LAST_WRITE - 1).fill(1), snapshot: { index: 1, term: 1, confState } });
  raft.campaign();
  drain(raft);
  for (const from of [2, 3, 4, 5]) stepped(raft, message(MessageType.voteResponse, from, raft.term));
  for (const [from, index] of Object.entries(ends)) {
    stepped(raft, message(MessageType.appendResponse, Number(from), raft.term, { index }));
  }
  expect(raft.isLeader).toBe(true);
  return raft;
}

test.each<[string, Partial<ConfState>, Record<ReplicaId, number>, ReplicaId[], ReplicaId[]]>([
  ['the shortest log that three of five would elect', FIVE, { 2: 8, 3: 3, 4: 6, 5: 4 }, [], [4]],
  ['a longer log when a voter is down', FIVE, { 2: 8, 3: 3, 4: 6, 5: 4 }, [3], [2]],
  ['nobody when a majority has the entry', FIVE, { 2: 9, 3: 9, 4: 6, 5: 4 }, [], []],
  ['nobody when too few are alive', FIVE, { 2: 9, 3: 3, 4: 6, 5: 4 }, [3], []],
  ['nobody while too few have told where their logs end', FIVE, { 4: 6, 5: 4 }, [], []],
  ['no learner', { voters: [1, 2, 3], learners: [4] }, { 2: 3, 3: 9, 4: 4 }, [], []],
  ['one that both halves of a joint configuration would elect', JOINT, { 2: 3, 3: 4, 4: 7, 5: 5 }, [], [4]],
  ['nobody when only one half would', JOINT, { 2: 3, 3: 4, 4: 9, 5: 5 }, [], []],
])('a leader that gives up an entry makes way for %s', (_, members, ends, down, heirs) => {
  const raft = makeLeader(members, ends);
  expect(raft.yieldEntry(LAST_WRITE, (voter) => !down.includes(voter))).toBe(heirs.length > 0);
  const told = drain(raft).messages.filter(({ type }) => type === MessageType.timeoutNow);
  expect([told.map(({ to }) => to), raft.transferee]).toEqual([heirs, heirs[0] ?? 0]);
});

test.each([
  ['has all that is committed', 2, 1, 11, true],
  ['lacks a committed entry', 2, 1, 10, false],
  ['is not the target', 3, 1, 11, false],
  ['asks for a later term, before which others may have committed', 2, 2, 11, false],
])(
  'a leader that has given up an entry votes for a shorter log? The candidate %s',
  (_, from, terms, index, isGranted) => {
    const raft = makeLeader({ voters: [1, 2, 3] }, {});
    const { term } = raft;
    while (raft.lastIndex < 13) raft.propose(Buffer.from('write'));
    drain(raft);
    stepped(raft, message(MessageType.appendResponse, 2, term, { index: 11 }));
    expect([raft.commitIndex, raft.yieldEntry(13, (voter) => voter !== 3)]).toEqual([11, true]);
    raft.step(message(MessageType.vote, from, term + terms, { index, logTerm: term, context: 1 }));
    const { messages, messagesAfterAppend } = raft.ready();
    const answer = [...messages, ...messagesAfterAppend].find(({ type }) => type === MessageType.voteResponse);
    expect(answer?.reject).toBe(!isGranted);
  },
);

test('a leader that has committed nothing yet refuses a shorter log: its predecessor may have committed the rest', () => {
  const raft = makeLeader({ voters: [1, 2, 3] }, {});
  const { term, commitIndex } = raft;
  expect([commitIndex < raft.lastIndex, raft.transferLeader(2)]).toEqual([true, true]);
  drain(raft);
  raft.step(message(MessageType.vote, 2, term + 1, { index: commitIndex, logTerm: term - 1, context: 1 }));
  const { messagesAfterAppend } = raft.ready();
  expect(messagesAfterAppend.find(({ type }) => type === MessageType.voteResponse)?.reject).toBe(true);
});
