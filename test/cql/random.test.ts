/** The door's random tests on three real nodes with shrunk thresholds, while tablets are split and merged. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { THRESHOLD_SEED_VARIABLE } from '../../src/base/thresholds.ts';
import { RandomReads } from '../../src/doors/cql/conformance/random-reads.test-support.ts';
import { checkRecordedCase, DIGESTED } from '../../src/doors/cql/conformance/recorded-cases.test-support.ts';
import { seedsToRun } from '../../src/doors/cql/conformance/seeds.test-support.ts';
import { WireClient } from '../../src/doors/cql/conformance/wire-client.test-support.ts';
import type { Cluster, ClusterNode } from '../../src/testing/index.ts';
import { createCalmCluster } from '../support/calm.ts';

const TABLETS_MAX = 6;
/** Counted in requests, so that a slow machine makes no more of them. */
const REQUESTS_PER_RESHAPE = 250;
/** So many in a row hold each kind of recorded case. */
const CASES = 5;

async function reshape(cluster: Cluster, prng: Prng): Promise<void> {
  const { tablets } = await cluster.status();
  if (tablets.length >= TABLETS_MAX) await cluster.merge(prng.pick(tablets.slice(0, -1)).id);
  else await cluster.split(prng.pick(tablets.filter(({ slots: [first, last] }) => last - first > 1_000)).id);
}

test.each(seedsToRun(1))('answers are those of Cassandra and of the model, seed %i', async (seed) => {
  vi.stubEnv(THRESHOLD_SEED_VARIABLE, String(seed));
  const options = { postgres: 'off', 'split-bytes': 0 };
  const cluster = await createCalmCluster({ nodes: 3, tablets: 3, options });
  onTestFinished(() => cluster.close());
  const requests = vi.spyOn(WireClient.prototype, 'page');
  onTestFinished(() => requests.mockRestore());
  const connect = async (i: number): Promise<WireClient> => {
    const { host, ports } = cluster.nodes[i % 3] as ClusterNode;
    const client = await WireClient.connect(host, ports.cql);
    onTestFinished(() => client.close());
    return client;
  };
  let isOver = false;
  const checks = Promise.all([
    new RandomReads(await connect(seed), seed).check(),
    ...Array.from({ length: CASES }, async (_, i) =>
      checkRecordedCase(await connect(i), (CASES * seed + i) % DIGESTED.cases, seed, { viewsMayLag: true }),
    ),
  ]).finally(() => {
    isOver = true;
  });
  const keepReshaping = async (): Promise<void> => {
    const prng = new Prng(seed);
    for (let due = REQUESTS_PER_RESHAPE; !isOver; due += REQUESTS_PER_RESHAPE) {
      await reshape(cluster, prng);
      await expect.poll(() => isOver || requests.mock.calls.length >= due, { timeout: 240_000 }).toBe(true);
    }
  };
  await Promise.all([checks, keepReshaping()]);
});
