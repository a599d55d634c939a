/** How soon a new cluster is useful, and what it costs while nobody uses it. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Cluster, ClusterOptions } from 'folkmoot/testing';
import { pause, runLoad } from '../load/run.ts';
import { POINTS, type Point, planFor } from '../measure/points.ts';
import { cpuOf_ms, familyCpuOf_ms, mainThreadCpuOf_ms } from '../measure/processes.ts';
import { slotsOf } from '../servers/deployment.ts';
import { settled } from '../servers/postgres-cluster.ts';
import { spreadOf } from '../statistics.ts';
import type { LatencyRow, Setup } from './row.ts';

const SET = POINTS.find(({ name }) => name === 'set-50') as Point;
const KEYS = 200_000;
const LOAD_MS = 30_000;
/** At any scale there has to be a third second. */
const LOAD_MS_MIN = 4_000;
const SETTLE_MS = 30_000;
const IDLE_MS = 20_000;

export const START: LatencyRow = {
  name: 'start',
  method:
    '`createCluster` starts three nodes. The first cluster after an installation or a build takes longer, since it fills the code cache.',
  measure: (setup) =>
    withCluster(setup, {}, async (cluster, start_ms) => ({
      'createCluster, ms': start_ms,
      'CPU of a node until then, ms': meanOf(pidsOf(cluster), cpuOf_ms),
    })),
};

export const WARM_UP: LatencyRow = {
  name: 'warm-up',
  method:
    'As soon as three new nodes are ready, 50 clients write random keys for 30 seconds. The warm rate is the median second of the last ten.',
  measure: (setup) =>
    withCluster(setup, {}, async (cluster) => {
      const nodes = cluster.nodes.map(({ host, ports }) => ({ host, port: ports.redis }));
      const slots = async () => (nodes[0] && (await slotsOf(nodes[0], nodes))) ?? [];
      const plan = await planFor({ nodes, slots, waitReplicas: 0 }, SET, KEYS);
      const window_ms = Math.max(LOAD_MS * setup.scale, LOAD_MS_MIN);
      const { rates, errors, errorSamples } = await runLoad(plan, { warmup_ms: 0, window_ms });
      if (errors > 0) throw new Error(`errors: ${errorSamples}`);
      console.log(`  writes in each second: ${rates.map(Math.round).join(' ')}`);
      const third = rates[2] ?? Number.NaN;
      const warm = spreadOf(rates.slice(-Math.ceil(rates.length / 3))).median;
      return {
        'third second / warm': third / warm,
        'writes in the third second': third,
        'writes in a warm second': warm,
      };
    }),
};

export const IDLE: LatencyRow = {
  name: 'idle',
  method:
    'Three nodes with PostgreSQL have no clients. After 30 seconds their CPU time is counted for 20 seconds. Figures are the mean of the nodes.',
  measure: (setup) =>
    withCluster(setup, { options: { postgres: 'on' } }, async (cluster) => {
      await settled(cluster);
      await pause(SETTLE_MS * setup.scale);
      const postmasters = cluster.nodes.map(({ dataFolder }) =>
        Number.parseInt(readFileSync(join(dataFolder, 'postgres/data/postmaster.pid'), 'latin1'), 10),
      );
      const percent = async (pids: readonly number[], used_ms: (pid: number) => number): Promise<number> => {
        const before_ms = meanOf(pids, used_ms);
        await pause(IDLE_MS * setup.scale);
        return (100 * (meanOf(pids, used_ms) - before_ms)) / (IDLE_MS * setup.scale);
      };
      const [node, serving, postgres] = await Promise.all([
        percent(pidsOf(cluster), cpuOf_ms),
        percent(pidsOf(cluster), mainThreadCpuOf_ms),
        percent(postmasters, familyCpuOf_ms),
      ]);
      return {
        'idle node, % of a core': node,
        'its serving thread, % of a core': serving,
        "PostgreSQL's own processes, % of a core": postgres,
      };
    }),
};

async function withCluster<T>(
  { root, folder }: Setup,
  options: ClusterOptions,
  use: (cluster: Cluster, start_ms: number) => Promise<T>,
): Promise<T> {
  const testing: typeof import('folkmoot/testing') = await import(
    pathToFileURL(join(root, 'dist/esm/testing.js')).href
  );
  const begun_ms = performance.now();
  const cluster = await testing.createCluster({ ...options, dataFolder: folder });
  try {
    return await use(cluster, performance.now() - begun_ms);
  } finally {
    await cluster.close();
  }
}

function pidsOf({ nodes }: Cluster): number[] {
  return nodes.map(({ pid }) => pid ?? 0);
}

function meanOf(pids: readonly number[], read: (pid: number) => number): number {
  return pids.reduce((sum, pid) => sum + read(pid), 0) / pids.length;
}
