/**
 * What it costs to be one cluster: nine capped nodes take turns with three separate clusters of three. Both sides have as many nodes,
 * clients, keys and processes of load, so the two cores hold both back alike.
 */
import { join } from 'node:path';
import { shortInSmoke } from '../all/record.ts';
import { fill, measurePoint } from '../measure/points.ts';
import { capCpu } from '../servers/control-group.ts';
import type { FolkmootCluster } from '../servers/folkmoot.ts';
import { sum } from '../statistics.ts';
import { createCluster, KEYS_A_NODE, type Method, pointFor } from './capacity.ts';

export const WRITES = ['set-50', 'set-50-p16'] as const;
const PARTS = 3;
const NODES_A_PART = 3;
const WARMUP_MS = shortInSmoke(10_000);

/** Requests a second in each round. */
export type Sides = Record<'joint' | 'separate', number[]>;

export async function besideSeparateClusters(
  root: string,
  folder: string,
  { rounds, window_ms, cores }: Method,
): Promise<Record<(typeof WRITES)[number], Sides>> {
  const clusters: FolkmootCluster[] = [];
  const lifts: (() => void)[] = [];
  try {
    for (const nodes of [PARTS * NODES_A_PART, ...Array<number>(PARTS).fill(NODES_A_PART)]) {
      const cluster = await createCluster(root, join(folder, `cluster-${clusters.length}`), nodes);
      clusters.push(cluster);
      await fill(cluster, KEYS_A_NODE * nodes);
    }
    const sides = { joint: clusters.slice(0, 1), separate: clusters.slice(1) };
    for (const work of WRITES) for (const side of Object.values(sides)) await rateOf(side, work, WARMUP_MS);
    if (cores > 0) for (const pid of clusters.flatMap(({ pids }) => pids)) lifts.push(capCpu([pid], cores));
    const measure = async (work: string): Promise<Sides> => {
      const rates: Sides = { joint: [], separate: [] };
      for (let round = 0; round < rounds; round++)
        for (const side of ['joint', 'separate'] as const) rates[side].push(await rateOf(sides[side], work, window_ms));
      return rates;
    };
    return { 'set-50': await measure('set-50'), 'set-50-p16': await measure('set-50-p16') };
  } finally {
    for (const lift of lifts) lift();
    await Promise.all(clusters.map((cluster) => cluster.kill()));
  }
}

async function rateOf(clusters: readonly FolkmootCluster[], work: string, window_ms: number): Promise<number> {
  const rates = clusters.map(async (cluster) => {
    const nodes = cluster.nodes.length;
    const point = { ...pointFor(work, nodes), load: 'cheap' } as const;
    const times = { warmup_ms: window_ms / 3, window_ms };
    const result = await measurePoint(cluster, point, KEYS_A_NODE * nodes, times, nodes / NODES_A_PART);
    if (result.errors > 0) throw new Error(`${nodes} nodes refused ${result.errors}: ${result.errorSamples[0]}`);
    return result.opsPerSecond;
  });
  return sum(await Promise.all(rates));
}
