/** How long a crowd of idle workers takes to get a burst of jobs. */
import { join } from 'node:path';
import type { RespConnection } from '#built/clients/redis/resp-connection';
import type { Endpoint } from '../load/client.ts';
import { slotOfKey } from '../load/slots.ts';
import { ask, connectRedis } from '../servers/ask-redis.ts';
import { waitUntil } from '../servers/deployment.ts';
import { FolkmootCluster } from '../servers/folkmoot.ts';
import { spreadOf } from '../statistics.ts';
import type { LatencyRow } from './row.ts';

const WORKERS = 1_000;
const AT_ONCE = 50;
const WARM_UP_BURSTS = 2;
const BURSTS = 5;
const TIMEOUT_MS = 120_000;
const KEY = 'jobs';

export const BLOCKED_WORKERS: LatencyRow = {
  name: 'blocked-workers',
  method:
    "On three nodes, 1,000 clients of one single-endpoint port send BRPOP, and one LPUSH at the leader's node brings a job for each. " +
    "A figure is the time until all have theirs: the median of five bursts after two that warm up. The workers of the leader's node and those of another take turns.",
  async measure({ root, folder, scale }) {
    const cluster = await FolkmootCluster.create({ root, folder: join(folder, 'tree'), nodeCount: 3 });
    const connections: RespConnection[] = [];
    const connect = async (node: number): Promise<RespConnection> => {
      const endpoint = cluster.nodes[node] as Endpoint;
      const connection = connectRedis({ ...endpoint, port: endpoint.port + 1 }, TIMEOUT_MS);
      connections.push(connection);
      await ask(connection, 'PING');
      return connection;
    };
    const crowdOn = async (node: number): Promise<Crowd> => {
      const workers: RespConnection[] = [];
      for (let left = Math.ceil(WORKERS * scale); left > 0; left -= AT_ONCE)
        workers.push(...(await Promise.all(Array.from({ length: Math.min(left, AT_ONCE) }, () => connect(node)))));
      return { workers, observer: await connect(node), times_ms: [] };
    };
    try {
      const slot = slotOfKey(KEY);
      const leader = (await cluster.slots()).find(({ first, last }) => first <= slot && slot <= last)?.node as number;
      const producer = await connect(leader);
      const crowds = [await crowdOn(leader), await crowdOn((leader + 1) % 3)];
      for (let burst = 0; burst < WARM_UP_BURSTS + BURSTS; burst++)
        for (const crowd of crowds) crowd.times_ms.push(await timeOfBurst_ms(producer, crowd));
      const [here_ms = 0, elsewhere_ms = 0] = crowds.map(
        ({ times_ms }) => spreadOf(times_ms.slice(WARM_UP_BURSTS)).median,
      );
      return {
        "on the leader's node, ms": here_ms,
        'on another node, ms': elsewhere_ms,
        "on another node / on the leader's": elsewhere_ms / here_ms,
      };
    } finally {
      for (const connection of connections) connection.close();
      await cluster.kill();
    }
  },
};

interface Crowd {
  readonly workers: readonly RespConnection[];
  /** A further client of their node. */
  readonly observer: RespConnection;
  readonly times_ms: number[];
}

async function timeOfBurst_ms(producer: RespConnection, { workers, observer }: Crowd): Promise<number> {
  const replies = Promise.all(workers.map((worker) => ask(worker, 'BRPOP', KEY, '0')));
  const blocked = waitUntil('blocked workers', TIMEOUT_MS, async () =>
    String(await ask(observer, 'INFO', 'clients')).includes(`blocked_clients:${workers.length}\r`),
  );
  // A worker's error ends the wait too.
  await Promise.race([blocked, replies]);
  const begin_ms = performance.now();
  const [jobs] = await Promise.all([replies, ask(producer, 'LPUSH', KEY, ...workers.map((_, index) => `job${index}`))]);
  const took_ms = performance.now() - begin_ms;
  if (new Set(jobs.map(String)).size !== workers.length) throw new Error('two workers have got the same job');
  return took_ms;
}
