/** What a connection costs while it is idle. */
import { join } from 'node:path';
import { RespConnection } from '#built/clients/redis/resp-connection';
import { shortInSmoke } from '../all/record.ts';
import type { Endpoint } from '../load/client.ts';
import { dial } from '../load/dial.ts';
import { pause } from '../load/run.ts';
import { memoryOf } from '../measure/processes.ts';
import { ask } from '../servers/ask-redis.ts';
import { ONE_NODE, type Subject, startRedisPrimary, startTree } from '../speed/subjects.ts';
import type { LatencyRow } from './row.ts';

/** The first ones also pay for compiled code and a grown heap. Both together stay below the default limit of clients. */
const UNCOUNTED = 2_000;
const COUNTED = 4_000;
const AT_ONCE = 50;
const REST_MS = 5_000;
const TIMEOUT_MS = 300_000;

export const CONNECTIONS: LatencyRow = {
  name: 'connections',
  method:
    'One new node, or one Redis, gets 2,000 connections and then 4,000 more, each of which sends one GET. A figure is the growth of resident memory by the second lot, read after five idle seconds, for one connection.',
  async measure({ root, folder, scale }) {
    const figures: Record<string, number> = {};
    for (const hasTls of [false, true]) {
      const layout = { ...ONE_NODE, hasTls };
      const kind = hasTls ? 'with TLS' : 'plain';
      const node = await startTree(root, join(folder, `tree-${hasTls}`), '', layout);
      figures[`${kind}, KB`] = await costOfOne_kb(node, scale).finally(node.kill);
      const redis = await startRedisPrimary(join(folder, `redis-${hasTls}`), layout);
      figures[`${kind}, of Redis, KB`] = await costOfOne_kb(redis, scale).finally(redis.kill);
    }
    return figures;
  },
};

async function costOfOne_kb({ nodes, pids }: Subject, scale: number): Promise<number> {
  const connections: RespConnection[] = [];
  const closeAll = (): void => {
    for (const connection of connections) connection.close();
  };
  // A timer for each connection would keep a core busy.
  const timeout = setTimeout(closeAll, TIMEOUT_MS);
  const open = async (node: Endpoint): Promise<void> => {
    const { socket, opened } = dial(node);
    const connection = new RespConnection(node.host, node.port, { socket });
    connections.push(connection);
    await opened;
    await ask(connection, 'GET', 'key');
  };
  const grow = async (count: number): Promise<{ count: number; rss_bytes: number }> => {
    for (let done = 0; done < count * scale; done += AT_ONCE)
      await Promise.all(Array.from({ length: AT_ONCE }, () => open(nodes[0] as Endpoint)));
    await pause(shortInSmoke(REST_MS));
    return { count: connections.length, rss_bytes: memoryOf(pids[0] as number).rss_bytes };
  };
  try {
    const before = await grow(UNCOUNTED);
    const after = await grow(COUNTED);
    // A server that had closed idle connections would look frugal.
    await Promise.all(connections.map((connection) => ask(connection, 'PING')));
    return (after.rss_bytes - before.rss_bytes) / (after.count - before.count) / 1_000;
  } finally {
    clearTimeout(timeout);
    closeAll();
  }
}
