/**
 * Random pipelines against Redis and Valkey, on three nodes whose inner thresholds are shrunk, while tablets are split, merged and
 * handed over. Environment: DIFFERENTIAL_SEEDS lists other seeds (1,2,3), and DIFFERENTIAL_SEQUENCES is the number for each family.
 */
import * as fc from 'fast-check';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { THRESHOLD_SEED_VARIABLE } from '../../src/base/thresholds.ts';
import { largeFamily, spreadFamily } from '../../src/doors/redis/differential/bulk.test-support.ts';
import { databaseFamily } from '../../src/doors/redis/differential/database.test-support.ts';
import { families } from '../../src/doors/redis/differential/families.test-support.ts';
import {
  CURRENT,
  hasCurrent,
  type StartedRedis,
  startServer,
} from '../../src/doors/redis/differential/redis-server.test-support.ts';
import { compareSequence, sequencesOf } from '../../src/doors/redis/differential/sequence.test-support.ts';
import { slotOfString } from '../../src/doors/redis/protocol/slot.ts';
import { RawClient } from '../../src/doors/redis/raw-client.test-support.ts';
import { createCalmCluster } from '../support/calm.ts';

const SEEDS = (process.env['DIFFERENTIAL_SEEDS'] ?? '3,4').split(',').map(Number);
const SEQUENCES = Number(process.env['DIFFERENTIAL_SEQUENCES'] ?? '2');
/** SWAPDB outlasts FLUSHALL, and would leave database 0 on one tablet. */
const FAMILIES = [spreadFamily, largeFamily, ...families.filter((family) => family !== databaseFamily), databaseFamily];

/** Splits the tablet of a key that the families use, merges it again, and hands it over. */
async function reshape(cluster: Cluster, random: Prng): Promise<void> {
  const key = random.chance(0.5) ? 't' : `key:${random.below(40)}`;
  const slot = slotOfString(key);
  const { tablets } = await cluster.status();
  const tablet = tablets.find(({ slots }) => slots[0] <= slot && slot <= slots[1]);
  const [first] = await cluster.split(tablet?.id as number);
  await cluster.merge(first as number);
  await cluster.transfer(key, cluster.nodes[random.below(3)] as ClusterNode);
}

async function scanAll(client: RawClient): Promise<string[]> {
  const keys = new Set<string>();
  let cursor = '0';
  do {
    const [next, page] = (await client.call('SCAN', cursor, 'COUNT', 3)) as [string, string[]];
    for (const key of page) keys.add(key);
    cursor = next;
  } while (cursor !== '0');
  return [...keys].sort();
}

describe.skipIf(!hasCurrent).each(SEEDS)(
  'thresholds of seed %i (skipped without REDIS_8_BIN and VALKEY_9_BIN)',
  (seed) => {
    let cluster: Cluster;
    let clients: RawClient[] = [];
    let references: StartedRedis[] = [];
    let reshaping: Promise<unknown>;
    let isOver = false;

    beforeAll(async () => {
      references = [await startServer(CURRENT.redis), await startServer(CURRENT.valkey)];
      vi.stubEnv(THRESHOLD_SEED_VARIABLE, String(seed));
      cluster = await createCalmCluster({ nodes: 3, tablets: 3 }).finally(() => vi.unstubAllEnvs());
      clients = await Promise.all(cluster.nodes.map(({ host, ports }) => RawClient.connect(ports.redisSingle, host)));
      for (const client of clients) expect(await client.line('CONFIG SET packed-max-entries 2')).toBe('OK');
      const random = new Prng(seed);
      reshaping = (async () => {
        while (!isOver) await reshape(cluster, random);
      })().catch((error: unknown) => error);
    });

    afterAll(async () => {
      isOver = true;
      const failure = await reshaping;
      for (const client of clients) client.close();
      for (const { server } of references) server.kill('SIGKILL');
      await cluster.close();
      expect(failure).toBeUndefined();
    });

    test.each(FAMILIES)('pipelines are answered alike: $name', async (family) => {
      const numRuns = families.includes(family) ? SEQUENCES : 4 * SEQUENCES;
      for (const [index, steps] of (await fc.sample(fc.noBias(sequencesOf(family)), { numRuns, seed })).entries()) {
        const client = clients[index % clients.length] as RawClient;
        await compareSequence(family, steps, client, references);
        if (family === spreadFamily)
          expect(await scanAll(client)).toEqual(await scanAll(references[0]?.client as RawClient));
      }
    });
  },
);
