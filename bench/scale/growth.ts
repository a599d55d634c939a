/** What clients feel while tablets are split, and while a fourth node takes its share. They use the single-endpoint ports. */

import { type Cluster, type ClusterStatus, createCluster } from 'folkmoot/testing';
import { record, shortInSmoke } from '../all/record.ts';
import type { LoadPlan } from '../load/plan.ts';
import { KEY, valueText } from '../load/requests.ts';
import { fillKeys, type LoadResult, pause, runLoad } from '../load/run.ts';
import { SLOT_COUNT } from '../load/slots.ts';
import { sum } from '../statistics.ts';

const VALUE_BYTES = 1_024;
const WINDOW_MS = shortInSmoke(3_000);
const TIMEOUT_MS = 1_800_000;
const SPLITS = 4;

export async function measureGrowth(megabytes: number): Promise<string[]> {
  const cluster = await createCluster({ tablets: 8, options: { postgres: 'off', 'balance-after-ms': 1_000 } });
  try {
    const plan = planOf(cluster, megabytes * 1_024);
    await fillKeys({ ...plan, pipeline: 16 }, TIMEOUT_MS);
    const run = (): Promise<LoadResult> => runLoad(plan, { warmup_ms: 0, window_ms: WINDOW_MS });
    const during = async (work: Promise<unknown>): Promise<LoadResult[]> => {
      const results: LoadResult[] = [];
      const ended = work.then(() => true);
      do results.push(await run());
      while (!(await Promise.race([ended, pause(0)])));
      return results;
    };
    // The store is still taking in the keys.
    await during(pause(3 * WINDOW_MS));
    const calm = await during(pause(3 * WINDOW_MS));
    const splitting = await during(splitSome(cluster));
    const begin_ms = performance.now();
    const joined = cluster.addNode().then(async ({ id }) => {
      await cluster.waitFor((status) => isEven(status, id), { timeout_ms: TIMEOUT_MS, what: 'an even cluster' });
      return (performance.now() - begin_ms) / 1_000;
    });
    const growing = await during(joined);
    const grown = await during(pause(3 * WINDOW_MS));
    const rate = (results: readonly LoadResult[]): number =>
      sum(results.map((each) => each.opsPerSecond)) / results.length;
    const row = (key: string, title: string, results: readonly LoadResult[]): string => {
      const longest_ms = Math.max(...results.map(({ max_us }) => max_us)) / 1_000;
      const errors = sum(results.map((each) => each.errors));
      const throughput = (100 * rate(results)) / rate(calm);
      for (const [column, value] of Object.entries({ throughput, 'longest wait': longest_ms, errors }))
        record(key, column, [value]);
      return `| ${title} | ${Math.round(throughput)} % | ${Math.round(longest_ms)} ms | ${errors} |`;
    };
    return [
      `| ${megabytes} MB, 16 clients that write | throughput | longest wait | errors |`,
      '|---|--:|--:|--:|',
      row('calm', 'calm', calm),
      row('splitting', `${SPLITS} splits`, splitting),
      row('growing', `a fourth node takes its share, in ${Math.round(await joined)} s`, growing),
      row('grown', 'calm again, with four nodes on the same cores', grown),
    ];
  } finally {
    await cluster.close();
  }
}

function planOf({ nodes }: Cluster, keyCount: number): LoadPlan {
  const edge = (node: number): number => Math.floor((node * SLOT_COUNT) / nodes.length);
  return {
    shape: { command: ['SET', KEY, valueText(VALUE_BYTES)], expects: '+', members: 1, waitReplicas: 0 },
    clients: 16,
    pipeline: 1,
    keyCount,
    fill: false,
    nodes: nodes.map(({ host, ports }) => ({ host, port: ports.redisSingle })),
    slots: nodes.map((_, node) => ({ first: edge(node), last: edge(node + 1) - 1, node })),
    seed: 1,
  };
}

async function splitSome(cluster: Cluster): Promise<void> {
  for (const { id } of (await cluster.status()).tablets.slice(0, SPLITS)) {
    await pause(WINDOW_MS / 2);
    await cluster.split(id);
  }
}

export function isEven({ tablets, nodes }: ClusterStatus, node: number): boolean {
  const isAtRest = tablets.every(({ leader, rebuilding, leaving }) => leader !== 0 && !rebuilding?.length && !leaving);
  const held = tablets.filter(({ replicas }) => replicas.includes(node)).length;
  const led = tablets.filter(({ leader }) => leader === node).length;
  const share = tablets.length / nodes.length;
  return isAtRest && held >= 0.75 * 3 * share && led >= 0.75 * share;
}
