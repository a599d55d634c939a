/** Servers that the failover test may kill: three Folkmoot nodes, or those of a Redis Cluster. */
import type { Endpoint } from '../load/client.ts';
import type { Victimizable } from '../measure/failover.ts';
import { waitUntil } from './deployment.ts';
import { FolkmootCluster } from './folkmoot.ts';
import { RedisCluster, type RedisClusterSetup } from './redis-cluster.ts';

const HEAL_TIMEOUT_MS = 60_000;
export interface VictimSet extends Victimizable {
  stop(): Promise<void>;
}

export async function folkmootVictims(root: string, folder: string): Promise<VictimSet> {
  const cluster = await FolkmootCluster.create({ root, folder, nodeCount: 3 });
  return {
    nodes: cluster.nodes,
    slots: () => cluster.slots(),
    kill: (index) => cluster.processOf(index).kill(),
    async heal(index) {
      await cluster.startNode(index);
      await cluster.untilBalanced();
    },
    stop: () => cluster.stop(),
  };
}

/**
 * Nodes that are stopped instead of killed: no connection is closed. The victim's own clients would measure their time-out, so the
 * writers use the single-endpoint port of the next node, which follows its cluster port.
 */
export async function silentFolkmootVictims(root: string, folder: string): Promise<VictimSet> {
  const cluster = await FolkmootCluster.create({ root, folder, nodeCount: 3 });
  const { nodes } = cluster;
  return {
    nodes,
    slots: () => cluster.slots(),
    entrance(victim) {
      const { host, port } = nodes[(victim + 1) % nodes.length] as Endpoint;
      return { host, port: port + 1 };
    },
    async kill(index) {
      cluster.processOf(index).child.kill('SIGSTOP');
    },
    async heal(index) {
      cluster.processOf(index).child.kill('SIGCONT');
      await cluster.untilBalanced();
    },
    stop: () => cluster.stop(),
  };
}

export async function redisVictims(setup: RedisClusterSetup): Promise<VictimSet> {
  const cluster = await RedisCluster.prepare(setup);
  await cluster.start(true);
  const whole = (): Promise<void> => waitUntil('a whole Redis Cluster', HEAL_TIMEOUT_MS, () => cluster.healthy());
  await whole();
  return {
    nodes: cluster.nodes,
    slots: () => cluster.slots(),
    kill: (index) => cluster.processOf(index).kill(),
    async heal(index) {
      cluster.startNode(index);
      await whole();
    },
    stop: () => cluster.stop(),
  };
}
