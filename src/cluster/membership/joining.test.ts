import { expect, onTestFinished, test, vi } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { NO_PORTS } from '../../base/ports.ts';
import { Prng } from '../../base/prng.ts';
import { TestClock } from '../../base/test-clock.test-support.ts';
import { ClusterSecret } from '../transport/cluster-secret.ts';
import { reply } from './cluster-messages.ts';
import { NOBODY_YET } from './identity.ts';
import { Joining, type JoiningOptions, type Membership } from './joining.ts';
import { SecretWatch, type SecretWatchOptions } from './secret-watch.ts';

test('a node that takes plain connections does not join a strict cluster by its certificate alone', async () => {
  const secret = new ClusterSecret();
  const outcomes: (Membership | object)[] = [];
  const joining = new Joining({
    clock: new TestClock(),
    prng: new Prng(1),
    logger: { ...silentLogger, warn: (fields: object) => outcomes.push(fields) },
    join: [{ host: 'db-1', port: 1 }],
    identity: () => NOBODY_YET,
    self: () => ({ host: 'db-2', ports: NO_PORTS }),
    ask: async () => reply({ clusterId: 'one', node: 2, isStrict: true }),
    secrets: new SecretWatch({ secret } as SecretWatchOptions),
    becomeMember: async (membership: Membership) => outcomes.push(membership),
  } as unknown as JoiningOptions);
  onTestFinished(() => joining.stop());
  const nextOutcome = (): Promise<unknown> => {
    joining.lookForCluster();
    return vi.waitUntil(() => outcomes.shift(), 60_000);
  };
  expect(await nextOutcome()).toMatchObject({ error: expect.stringContaining('peer-secret') });
  secret.take('x'.repeat(32));
  secret.use();
  expect(await nextOutcome()).toMatchObject({ node: 2, isStrict: true });
});
