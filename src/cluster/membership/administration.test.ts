import { expect, test } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { encodeAnswer, Verdict } from '../transport/handshake.ts';
import { Station } from '../transport/rig.test-support.ts';
import { ManualClock, MemoryNetwork } from '../transport/world.test-support.ts';
import { Administration, type AdministrationOptions } from './administration.ts';
import type { ClusterRequest } from './cluster-messages.ts';

test('a node that wants to join a cluster below the version floor learns why it cannot', async () => {
  const clock = new ManualClock();
  const network = new MemoryNetwork(clock);
  const seed = { host: '127.0.0.2', port: 7071 };
  // What releases before 0.6 answer.
  const reason = 'no common protocol version: offered 6 to 7';
  await network.listen(seed.host, seed.port, (connection) => {
    connection.onData = () =>
      connection.write(encodeAnswer({ verdict: Verdict.version, version: 0, node: 1, epoch: 1, reason }));
  });
  const { transport } = new Station({ network, clock }, { host: '127.0.0.9', seed: 9 });
  const options = { logger: silentLogger, calls: { serve: () => undefined } } as unknown as AdministrationOptions;
  const answer = new Administration(options).ask(transport, seed, { type: 'join' } as ClusterRequest);
  clock.advance(100);
  expect((await answer)?.error).toMatch(/the release on 127\.0\.0\.2 cannot run beside 0\.\d+: finish the upgrade/);
});
