import { expect, test } from 'vitest';
import type { Raft } from './raft.ts';
import { drain, makeReplica, message, noMembers, stepped } from './replica.test-support.ts';
import { MessageType } from './types.ts';

const LAST = 13;

function elect(raft: Raft): void {
  drain(raft);
  stepped(raft, message(MessageType.voteResponse, 2, raft.term));
  expect(raft.isLeader).toBe(true);
}

/** Replica 1 leads. Its term begins with entry 9, and replica 2 has the log up to `acknowledged`. */
function makeLeader(acknowledged: number): Raft {
  const confState = { ...noMembers, voters: [1, 2, 3] };
  const raft = makeReplica({ terms: Array(7).fill(1), snapshot: { index: 1, term: 1, confState } });
  raft.campaign();
  elect(raft);
  while (raft.lastIndex < LAST) raft.propose(Buffer.from('write'));
  drain(raft);
  stepped(raft, message(MessageType.appendResponse, 2, raft.term, { index: acknowledged }));
  return raft;
}

test('a leader begins its next term right behind what is committed', () => {
  const raft = makeLeader(11);
  const { term } = raft;
  raft.dropUncommitted();
  elect(raft);
  expect([raft.commitIndex, raft.lastIndex, raft.entryAt(12).term]).toEqual([11, 12, term + 1]);
});

test('it keeps its log when it wins only a later term, since another leader may have committed that log', () => {
  const raft = makeLeader(11);
  raft.dropUncommitted();
  drain(raft);
  raft.campaign();
  elect(raft);
  expect(raft.lastIndex).toBe(LAST + 1);
});

test('a leader that has committed nothing yet abdicates, and keeps what its predecessor may have committed', () => {
  const raft = makeLeader(5);
  const { term } = raft;
  raft.dropUncommitted();
  expect([raft.isLeader, raft.term]).toEqual([false, term]);
  raft.campaign();
  elect(raft);
  expect(raft.lastIndex).toBe(LAST + 1);
});

test('a leader gives no vote to a shorter log, not even to the target of its transfer', () => {
  const raft = makeLeader(11);
  const { term } = raft;
  raft.transferLeader(2);
  drain(raft);
  raft.step(message(MessageType.vote, 2, term + 1, { index: 11, logTerm: term, context: 1 }));
  const { messagesAfterAppend } = raft.ready();
  expect(messagesAfterAppend.find(({ type }) => type === MessageType.voteResponse)?.reject).toBe(true);
});
