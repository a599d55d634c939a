/**
 * What a cluster could take if each node had a core of its own: operations for each CPU second of the busiest one, at equal load for
 * each node. Throughput says nothing while the nodes share cores.
 */
import { fill, measurePoint, POINTS, type Point } from '../measure/points.ts';
import type { Deployment } from '../servers/deployment.ts';
import { FolkmootCluster } from '../servers/folkmoot.ts';
import { RedisCluster } from '../servers/redis-cluster.ts';
import { sum } from '../statistics.ts';

const CLIENTS_A_NODE = 32;
const KEYS_A_NODE = 10_000;
const REPLICAS = 2;

export const WORKLOADS = ['set-50', 'set-50-p16', 'get-50'] as const;
export type Capacities = Record<(typeof WORKLOADS)[number], number>;

export async function folkmootCapacity(
  root: string,
  folder: string,
  nodes: number,
  window_ms: number,
): Promise<Capacities> {
  const flags = [`--tablets=${4 * nodes}`, '--postgres=off', '--split-bytes=0'];
  const cluster = await FolkmootCluster.create({ root, folder, nodeCount: nodes, flags });
  try {
    return await measure(cluster, nodes, window_ms, (cpu_us) => Math.max(...cpu_us));
  } finally {
    await cluster.kill();
  }
}

/** A node is a master and two replicas of other masters. Writes wait for one replica. */
export async function redisCapacity(folder: string, nodes: number, window_ms: number): Promise<Capacities> {
  const cluster = await RedisCluster.prepare({
    folder,
    nodeTimeout_ms: 15_000,
    replicasPerMaster: REPLICAS,
    masters: nodes,
  });
  try {
    await cluster.start(true);
    await cluster.untilHealthy();
    const deployment: Deployment = {
      side: 'redis',
      nodes: cluster.nodes.slice(0, nodes),
      pids: cluster.nodes.map((_, index) => cluster.processOf(index).pid),
      folders: [],
      waitReplicas: 1,
      slots: async () => (await cluster.slots()) ?? [],
      pauses_ms: async () => [],
      stop: () => cluster.stop(),
      start: () => cluster.start(false),
    };
    const busiest = (cpu_us: readonly number[]): number =>
      Math.max(...cpu_us.slice(0, nodes)) + sum(cpu_us.slice(nodes)) / nodes;
    return await measure(deployment, nodes, window_ms, busiest);
  } finally {
    await cluster.kill();
  }
}

async function measure(
  target: Deployment,
  nodes: number,
  window_ms: number,
  busiest: (cpu_us: readonly number[]) => number,
): Promise<Capacities> {
  await fill(target, KEYS_A_NODE * nodes);
  const capacities: Partial<Capacities> = {};
  for (const name of WORKLOADS) {
    const point = { ...(POINTS.find((each) => each.name === name) as Point), clients: CLIENTS_A_NODE * nodes };
    const result = await measurePoint(target, point, KEYS_A_NODE * nodes, { warmup_ms: window_ms / 2, window_ms });
    if (result.errors > 0) throw new Error(`${target.side} refused ${result.errors}: ${result.errorSamples[0]}`);
    capacities[name] = 1e6 / busiest(result.serverCpu_us);
  }
  return capacities as Capacities;
}
