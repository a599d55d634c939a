import { expect, test } from 'vitest';
import { makeReplica } from '../../raft/replica.test-support.ts';
import { EMPTY_METADATA } from '../metadata/metadata.ts';
import { ManualClock } from '../transport/world.test-support.ts';
import { NOBODY_YET } from './identity.ts';
import { IdentityCheck, type IdentityCheckOptions } from './identity-check.ts';

/** What a member with these replicas has answered after 1.9 s, while its link to the lost machine is still open. */
function answerOf(replicas: object[]) {
  const clock = new ManualClock();
  const check = new IdentityCheck({
    clock,
    transport: { link: () => ({ epoch: 1, process: 11 }) },
    calls: { call: () => undefined },
    lineage: { lastIncarnationOf: () => undefined },
    identity: () => ({ ...NOBODY_YET, clusterId: 'c', node: 2 }),
    metadata: () => EMPTY_METADATA,
    host: () => ({ all: () => replicas }),
  } as unknown as IdentityCheckOptions);
  const answer = check.answer({ type: 'identify', clusterId: 'c', node: 1, epoch: 2, process: 12 });
  clock.advance(1_900);
  return Promise.race([answer, new Promise<null>((resolve) => setImmediate(resolve, null))]);
}

test('a member whose link to the lost machine is still open says in time where its logs end, and nothing else', async () => {
  const raft = makeReplica({ terms: [2] });
  const given = await answerOf([{ id: 3, raft }]);
  expect(given?.logEnds).toEqual([{ tablet: 3, replica: 1, index: 2, term: 2 }]);
  expect(given?.seen).toBeUndefined();
});

test('a replica that knows of its removal is no witness, but a learner may have missed its promotion', async () => {
  const given = await answerOf([
    { id: 3, raft: makeReplica({ voters: [2, 3, 4] }) },
    { id: 4, raft: makeReplica({ voters: [2, 3], learners: [1] }) },
  ]);
  expect(given?.logEnds?.map(({ tablet }) => tablet)).toEqual([4]);
});
