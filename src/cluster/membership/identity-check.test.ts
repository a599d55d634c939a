import { expect, test } from 'vitest';
import { EMPTY_METADATA } from '../metadata/metadata.ts';
import { ManualClock } from '../transport/world.test-support.ts';
import { NOBODY_YET } from './identity.ts';
import { IdentityCheck, type IdentityCheckOptions } from './identity-check.ts';

test('a member whose link to the lost machine is still open says in time where its logs end, and nothing else', async () => {
  const clock = new ManualClock();
  const logEnd = { replica: 7, index: 9, term: 2 };
  const check = new IdentityCheck({
    clock,
    transport: { link: () => ({ epoch: 1, process: 11 }) },
    calls: { call: () => undefined },
    lineage: { lastIncarnationOf: () => undefined },
    identity: () => ({ ...NOBODY_YET, clusterId: 'c', node: 2 }),
    metadata: () => EMPTY_METADATA,
    host: () => ({ all: () => [{ id: 3, raft: { logEnd } }] }),
  } as unknown as IdentityCheckOptions);
  const answer = check.answer({ type: 'identify', clusterId: 'c', node: 1, epoch: 2, process: 12 });
  clock.advance(1_900);
  const given = await Promise.race([answer, new Promise<null>((resolve) => setImmediate(resolve, null))]);
  expect(given?.logEnds).toEqual([{ tablet: 3, ...logEnd }]);
  expect(given?.seen).toBeUndefined();
});
