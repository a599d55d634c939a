/** The clusters that take turns. */
import { IS_SMOKE } from '../all/record.ts';
import type { Endpoint } from '../load/client.ts';
import { SLOT_COUNT } from '../load/slots.ts';
import { output } from '../measure/machine.ts';
import type { Routes } from '../measure/points.ts';
import { settle } from '../measure/processes.ts';
import { FolkmootCluster, type FolkmootSetup } from '../servers/folkmoot.ts';
import { KVROCKS_PROGRAM, startKvrocksServers } from '../servers/kvrocks.ts';
import { REDIS_SERVER, ReplicatedRedis } from '../servers/redis.ts';
import { RedisCluster } from '../servers/redis-cluster.ts';
import { Profiler } from './profiler.ts';

export const REDIS_PROGRAM = process.env['REDIS_8_BIN'] ?? REDIS_SERVER;
/** After a load of ten million keys, the merges of three nodes on two cores take minutes. */
const QUIET_TIMEOUT_MS = 600_000;
const QUIET_CORES = 0.25;
const QUIET_FOR_MS = 300;

/** What the sides of a comparison have in common. */
export interface Layout {
  /** Also the copies of a key. */
  readonly nodeCount: 1 | 3;
  /** For clients and between the servers. */
  readonly hasTls: boolean;
}

export const THREE_NODES: Layout = { nodeCount: 3, hasTls: false };
export const ONE_NODE: Layout = { nodeCount: 1, hasTls: false };

export interface Subject extends Routes {
  /** `plain` is the working tree without TLS, among others that have it. */
  readonly kind: 'tree' | 'plain' | 'commit' | 'redis' | 'kvrocks';
  readonly name: string;
  readonly pids: readonly number[];
  /** Where clients that know of no cluster connect, in the order of `nodes`. */
  readonly singleNodes: readonly Endpoint[];
  readonly cql?: { readonly nodes: readonly Endpoint[]; readonly root: string };
  readonly profiler?: Profiler;
  /** Until the work that it has put off is done. */
  untilQuiet(): Promise<void>;
  kill(): Promise<void>;
}

export async function startTree(
  root: string,
  folder: string,
  profiles: string,
  layout = THREE_NODES,
): Promise<Subject> {
  if (profiles === '') return startFolkmoot('tree', 'tree', { root, folder }, layout);
  const profiler = new Profiler(folder, profiles);
  return {
    ...(await startFolkmoot('tree', 'tree', { root, folder, runtimeFlags: () => profiler.runtimeFlags }, layout)),
    profiler,
  };
}

/** Builds it, unless that has been done before. */
export async function rootOfCommit(commit: string): Promise<string> {
  const script = new URL('../../../scripts/releases/build-commit.js', import.meta.url);
  const { buildCommit } = (await import(script.href)) as { buildCommit(name: string): Promise<string> };
  return buildCommit(commit);
}

export async function startCommit(commit: string, folder: string, layout = THREE_NODES): Promise<Subject> {
  return startFolkmoot('commit', commit, { root: await rootOfCommit(commit), folder }, layout);
}

export async function startFolkmoot(
  kind: Subject['kind'],
  name: string,
  setup: Omit<FolkmootSetup, keyof Layout>,
  layout = THREE_NODES,
): Promise<Subject> {
  const cluster = await FolkmootCluster.create({ ...setup, ...layout, ...(layout.nodeCount === 1 && { tablets: 0 }) });
  const { nodes, pids, waitReplicas } = cluster;
  return {
    kind,
    name,
    nodes,
    pids,
    waitReplicas,
    singleNodes: nodes.map((node) => ({ ...node, port: node.port + 1 })),
    cql: { nodes: cluster.cqlNodes, root: setup.root },
    slots: () => cluster.slots(),
    async untilQuiet() {
      // CPU alone would not tell: a node is idle until its flush is due.
      if (!IS_SMOKE) await cluster.untilStored();
      await untilIdle(pids);
    },
    kill: () => cluster.kill(),
  };
}

export function redisVersion(): string {
  const version = /v=(\S+)/.exec(output(REDIS_PROGRAM, '--version'))?.[1];
  if (version === undefined) throw new Error(`${REDIS_PROGRAM} does not run: set REDIS_8_BIN, or give --no-redis`);
  return version;
}

export async function startRedis(folder: string, { hasTls } = THREE_NODES): Promise<Subject> {
  const name = `Redis ${redisVersion()}`;
  const cluster = await RedisCluster.prepare({
    folder,
    hasTls,
    nodeTimeout_ms: 15_000,
    replicasPerMaster: 2,
    program: REDIS_PROGRAM,
    flags: ['--repl-diskless-sync-delay', '0'],
  });
  await cluster.start(true);
  await cluster.untilHealthy();
  const ranges = await cluster.slots();
  if (ranges === undefined) throw new Error('the Redis Cluster does not serve all slots');
  const nodes = ranges.map(({ node }) => cluster.nodes[node] as Endpoint);
  const pids = cluster.nodes.map((_, index) => cluster.processOf(index).pid);
  return {
    kind: 'redis',
    name,
    nodes,
    pids,
    waitReplicas: 1,
    singleNodes: nodes,
    slots: async () => ranges.map((range, node) => ({ ...range, node })),
    untilQuiet: () => untilIdle(pids),
    kill: () => cluster.kill(),
  };
}

/** With its replicas it has three processes instead of the cluster's nine, which makes it the faster peer on few cores. */
export async function startRedisPrimary(folder: string, layout = THREE_NODES): Promise<Subject> {
  const redis = await ReplicatedRedis.create({ folder, program: REDIS_PROGRAM, ...layout });
  const { nodes, pids, waitReplicas } = redis;
  return {
    kind: 'redis',
    name: `one Redis ${layout.nodeCount === 1 ? '' : 'primary '}${redisVersion()}`,
    nodes,
    pids,
    waitReplicas,
    singleNodes: nodes,
    slots: () => redis.slots(),
    untilQuiet: () => untilIdle(pids),
    kill: () => redis.stop(),
  };
}

export async function startKvrocks(folder: string): Promise<Subject> {
  const { primary, processes } = await startKvrocksServers(folder);
  const pids = processes.map(({ pid }) => pid);
  return {
    kind: 'kvrocks',
    name: `Kvrocks ${/\d+\.\d+\.\d+/.exec(output(KVROCKS_PROGRAM, '--version'))?.[0] ?? ''}`,
    nodes: [primary],
    pids,
    // In long runs of pipelines, Kvrocks 2.14 has sent WAIT's reply in the place of another. Without WAIT it promises less than the others.
    waitReplicas: 0,
    singleNodes: [primary],
    slots: async () => [{ first: 0, last: SLOT_COUNT - 1, node: 0 }],
    untilQuiet: () => untilIdle(pids),
    kill: async () => void (await Promise.all(processes.map((each) => each.kill()))),
  };
}

async function untilIdle(pids: readonly number[]): Promise<void> {
  if (IS_SMOKE) return;
  if (!(await settle(pids, QUIET_TIMEOUT_MS, QUIET_CORES, QUIET_FOR_MS)))
    throw new Error(`still busy ${QUIET_TIMEOUT_MS} ms after the load`);
}
