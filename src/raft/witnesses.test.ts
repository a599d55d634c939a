import { expect, test } from 'vitest';
import { encodeConfChange } from './conf-change.ts';
import { drain, FakeSupport, makeEntry, makeReplica, message, stepped } from './replica.test-support.ts';
import { type ConfChange, ConfChangeType, EntryType, MessageType } from './types.ts';

const ELECTION_TICKS = 10;

/** Its log ends at index 2; that of replica 2 ended at 3 when it started. */
function restarted(options = {}) {
  const support = new FakeSupport();
  support.given.set(2, 1);
  const raft = makeReplica({ terms: [2], preVote: true, support, ...options });
  raft.noteWitness({ replica: 2, index: 3, term: 2 });
  const grants = (from: number, index: number, logTerm = 2, type: MessageType = MessageType.preVote) => {
    const answers = stepped(raft, message(type, from, raft.term + 1, { index, logTerm }));
    return answers.find(({ to }) => to === from)?.reject === false;
  };
  const pass = (ticks: number) => {
    for (let tick = 0; tick < ticks; tick++) raft.tick();
    drain(raft);
  };
  return { raft, support, grants, pass };
}

test.each([MessageType.preVote, MessageType.vote])('a candidate behind a witness gets no vote (message %i)', (type) => {
  const { grants } = restarted();
  expect([grants(3, 2, 2, type), grants(3, 3, 2, type), grants(3, 2, 3, type)]).toEqual([false, true, true]);
});

test('a replica behind a witness campaigns only when it has caught up', () => {
  const { raft } = restarted();
  expect(raft.campaign()).toBe(false);
  const { raft: level } = restarted({ terms: [2, 2] });
  expect(level.campaign()).toBe(true);
});

test('a witness that has lost the end of its log is not held to it', () => {
  expect(restarted().grants(2, 2)).toBe(true);
});

test('a learner is no witness, as it cannot be elected', () => {
  expect(restarted({ voters: [1, 3], learners: [2] }).grants(3, 2)).toBe(true);
});

/** Entry 2 changes the role of this replica, and is committed but not applied. Entry 3 is of the next term. */
function changing(type: ConfChangeType, transition: ConfChange['transition'], members = {}) {
  const change = { transition, changes: [{ type, replica: 1 }] };
  const raft = makeReplica({
    entries: [{ ...makeEntry(2, 1), type: EntryType.confChange, data: encodeConfChange(change) }, makeEntry(3, 2)],
    hardState: { term: 2, vote: 0, commit: 2 },
    ...members,
  });
  const apply = () => {
    raft.ready();
    raft.applyConfChange(change);
    raft.appliedTo(2);
  };
  return { raft, apply };
}

test.each([
  ['a removed replica', ConfChangeType.remove, 'auto', { index: 2, term: 1 }],
  ['a demoted replica', ConfChangeType.addLearner, 'auto', { index: 2, term: 1 }],
  ['an outgoing voter', ConfChangeType.remove, 'jointExplicit', { index: 3, term: 2 }],
] as const)('%s vouches for uncommitted entries only if it can campaign', (_, type, transition, end) => {
  const { raft, apply } = changing(type, transition);
  apply();
  expect(raft.logEnd).toMatchObject(end);
});

test('a learner that has yet to apply its promotion vouches for all its entries', () => {
  const { raft } = changing(ConfChangeType.addVoter, 'auto', { voters: [2, 3], learners: [1] });
  expect(raft.logEnd).toMatchObject({ index: 3, term: 2 });
});

test('a witness that is not heard is given up soon, but not at once', () => {
  const { support, grants, pass } = restarted();
  support.given.clear();
  pass(3 * ELECTION_TICKS);
  expect(grants(3, 2)).toBe(false);
  pass(ELECTION_TICKS);
  expect(grants(3, 2)).toBe(true);
});

test('a witness that lives and is not elected is given up in the end', () => {
  const { grants, pass } = restarted();
  pass(63 * ELECTION_TICKS);
  expect(grants(3, 2)).toBe(false);
  pass(ELECTION_TICKS);
  expect(grants(3, 2)).toBe(true);
});

test('a candidate tells what is committed to a replica that waits for a witness, which may have been removed there', () => {
  const { raft } = restarted();
  expect(raft.commitIndex).toBeLessThan(2);
  stepped(raft, message(MessageType.preVote, 3, raft.term + 1, { index: 2, logTerm: 2, commit: 2, rejectHint: 2 }));
  expect(raft.commitIndex).toBe(2);
});
