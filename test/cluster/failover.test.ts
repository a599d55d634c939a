import { type Cluster, createCluster } from 'folkmoot/testing';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { busiest, Load, median, print, untilReplicated, verify } from '../support/load.ts';

/** More of them for evidence; a few show that it works. */
const ROUNDS = Number(process.env['FAILOVER_ROUNDS'] ?? 2);

let cluster: Cluster;

beforeAll(async () => {
  cluster = await createCluster({ nodes: 3 });
});

afterAll(() => cluster.close());

test(`no acknowledged write is lost in ${ROUNDS} rounds of killing the node that leads most, and writes flow again`, {
  timeout: 30_000 + 20_000 * ROUNDS,
}, async () => {
  const gaps_ms: number[] = [];
  const returns_ms: number[] = [];
  let acknowledged = 0;
  for (let round = 1; round <= ROUNDS; round++) {
    const load = await Load.start(cluster, { pace_ms: 10 });
    const { node, tablets } = await busiest(cluster);
    expect(tablets.length).toBeGreaterThan(0);

    const killed_ms = performance.now();
    await cluster.kill(node);
    await load.untilAcknowledged(tablets, performance.now());
    const gap_ms = load.gap_ms(tablets, killed_ms);
    gaps_ms.push(gap_ms);

    const restarted_ms = performance.now();
    await cluster.start(node);
    await cluster.waitFor((status) => status.nodes.every(({ alive }) => alive), { what: 'the node is back' });
    const all = (await cluster.status()).tablets.map(({ id }) => id);
    await load.untilAcknowledged(all, performance.now());
    returns_ms.push(load.gap_ms(all, restarted_ms));
    await load.stop();
    await untilReplicated(cluster);

    const verdict = await verify(cluster, load.writes);
    acknowledged += verdict.acknowledged;
    print(
      `round ${round}: ${node.name} led ${tablets.length}, gap ${gap_ms.toFixed(0)} ms, ` +
        `${verdict.acknowledged} acknowledged, ${verdict.lost.length} lost, ${verdict.unknown} unknown, ` +
        `${verdict.refused} refused, longest gap while it returned ${returns_ms.at(-1)?.toFixed(0)} ms`,
    );
    if (process.env['PRINT_REASONS'] !== undefined) print(`  ${load.reasons()}`);
    expect(verdict.lost).toEqual([]);
    expect(verdict.undead).toEqual([]);
  }
  const worst = (values: readonly number[]): string => Math.max(...values).toFixed(0);
  print(
    `${ROUNDS} rounds: write gap median ${median(gaps_ms).toFixed(0)} ms, worst ${worst(gaps_ms)} ms; ` +
      `while a node returns median ${median(returns_ms).toFixed(0)} ms, worst ${worst(returns_ms)} ms; ` +
      `${acknowledged} acknowledged, 0 lost`,
  );
});
