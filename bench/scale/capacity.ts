/**
 * What a cluster takes at equal load for each node. Throughput says nothing while the nodes compete for cores, so each is capped at
 * a share that all can have at once. Without a cap the figure is operations for each CPU second of the busiest node.
 */
import { IS_SMOKE, shortInSmoke } from '../all/record.ts';
import { fill, measurePoint, POINTS, type Point } from '../measure/points.ts';
import { settle } from '../measure/processes.ts';
import { capCpu } from '../servers/control-group.ts';
import type { Deployment } from '../servers/deployment.ts';
import { FolkmootCluster } from '../servers/folkmoot.ts';
import { RedisCluster } from '../servers/redis-cluster.ts';
import { REDIS_PROGRAM } from '../speed/subjects.ts';
import { sum } from '../statistics.ts';

const CLIENTS_A_NODE = 32;
export const KEYS_A_NODE = 10_000;
const REPLICAS = 2;
const SETTLE_TIMEOUT_MS = 30_000;
/** Until a node's code is compiled it costs several times as much. */
const WARMUP_MS = { folkmoot: shortInSmoke(10_000), redis: 300 };

export interface Method {
  /** All on one cluster, since its start and warm-up take longer than a round. */
  readonly rounds: number;
  readonly window_ms: number;
  /** For each node; 0 for no cap. */
  readonly cores: number;
}

export const WORKLOADS = ['get-50', 'set-50', 'set-50-p16'] as const;
/** The figure of each round. */
export type Capacities = Record<(typeof WORKLOADS)[number], number[]>;

export function createCluster(root: string, folder: string, nodes: number, processes = 1): Promise<FolkmootCluster> {
  const flags = [`--tablets=${4 * nodes * processes}`, '--postgres=off', '--split-bytes=0'];
  return FolkmootCluster.create({ root, folder, nodeCount: nodes, processes, flags });
}

export function pointFor(work: string, nodes: number): Point {
  return { ...(POINTS.find(({ name }) => name === work) as Point), clients: CLIENTS_A_NODE * nodes };
}

export async function folkmootCapacity(
  root: string,
  folder: string,
  nodes: number,
  method: Method,
  processes = 1,
): Promise<Capacities> {
  const cluster = await createCluster(root, folder, nodes, processes);
  try {
    return await measure(cluster, nodes * processes, method, (cpu_us) => Math.max(...cpu_us));
  } finally {
    await cluster.kill();
  }
}

/** A node is a master and two replicas of other masters. Writes wait for one replica. */
export async function redisCapacity(folder: string, nodes: number, method: Method): Promise<Capacities> {
  const cluster = await RedisCluster.prepare({
    folder,
    nodeTimeout_ms: 15_000,
    replicasPerMaster: REPLICAS,
    masters: nodes,
    program: REDIS_PROGRAM,
    flags: ['--repl-diskless-sync-delay', '0'],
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
      untilStored: async () => undefined,
      stop: () => cluster.stop(),
      start: () => cluster.start(false),
    };
    const busiest = (cpu_us: readonly number[]): number =>
      Math.max(...cpu_us.slice(0, nodes)) + sum(cpu_us.slice(nodes)) / nodes;
    return await measure(deployment, nodes, method, busiest);
  } finally {
    await cluster.kill();
  }
}

async function measure(
  target: Deployment,
  nodes: number,
  { rounds, window_ms, cores }: Method,
  busiest: (cpu_us: readonly number[]) => number,
): Promise<Capacities> {
  const keys = KEYS_A_NODE * nodes;
  await fill(target, keys);
  // Reads come last here and first below, after the flush, so that they do not pay for storing the writes.
  for (const name of WORKLOADS.toReversed()) {
    await measurePoint(target, pointFor(name, nodes), keys, { warmup_ms: 0, window_ms: WARMUP_MS[target.side] });
  }
  if (!IS_SMOKE) await target.untilStored();
  await settle(target.pids, SETTLE_TIMEOUT_MS);
  const processesOf = (node: number): number[] => target.pids.filter((_, index) => index % nodes === node);
  const lifts = cores > 0 ? Array.from({ length: nodes }, (_, node) => capCpu(processesOf(node), cores)) : [];
  const capacities: Capacities = { 'get-50': [], 'set-50': [], 'set-50-p16': [] };
  try {
    for (const name of WORKLOADS) {
      for (let round = 0; round < rounds; round++) {
        const result = await measurePoint(target, pointFor(name, nodes), keys, { warmup_ms: window_ms / 3, window_ms });
        if (result.errors > 0) throw new Error(`${target.side} refused ${result.errors}: ${result.errorSamples[0]}`);
        capacities[name].push(cores > 0 ? result.opsPerSecond : 1e6 / busiest(result.serverCpu_us));
      }
    }
  } finally {
    for (const lift of lifts) lift();
  }
  return capacities;
}
