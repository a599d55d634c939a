import { readFileSync, writeFileSync } from 'node:fs';
import type { ClusterNode } from 'folkmoot/testing';
import { expect, onTestFinished, test } from 'vitest';
import { startWithDamagedStore } from '../../src/testing/torture/faults/damaged-store.ts';
import { createCalmCluster } from '../support/calm.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { lmdbFileOf } from '../support/damage.ts';
import { untilReplicated } from '../support/load.ts';
import { count } from '../support/rebuild.ts';

const PAGE_BYTES = 4_096;
const MARK = 'a value whose page is damaged';

test('a run waits for the scrub of a large LMDB file, and starts the node again that it has ended', async () => {
  const cluster = await createCalmCluster({ nodes: 3, tablets: 1, options: { 'hold-cluster-version': 4 } });
  onTestFinished(() => cluster.close());
  const [first, victim] = cluster.nodes as [ClusterNode, ClusterNode];
  const client = connectRedis({ host: first.host, port: first.ports.redisSingle });
  onTestFinished(() => client.close());
  for (let i = 0; i < 48; i++) expect(await client.send('SET', `{a}${i}`, 'x'.repeat(1 << 20))).toBe('OK');
  // The scrub comes to these keys last. The mark's leaf holds nothing but them.
  const small = Array.from({ length: 1_000 }, (_, i) => [`{a}small${i}`, i === 500 ? MARK : 'x'.repeat(30)]);
  expect(await client.send('MSET', ...small.flat())).toBe('OK');
  // With the next entry the victim learns that these are committed, and so stores them when it stops.
  expect(await client.send('SET', '{a}0', 'x'.repeat(1 << 20))).toBe('OK');
  await untilReplicated(cluster);
  await cluster.stop(victim);
  const file = readFileSync(lmdbFileOf(victim));
  for (let at = file.indexOf(MARK); at >= 0; at = file.indexOf(MARK, at + PAGE_BYTES)) {
    // The leaf loses its last entry.
    const lowerAt = at - (at % PAGE_BYTES) + 20;
    file.writeUInt16LE(file.readUInt16LE(lowerAt) - 2, lowerAt);
  }
  writeFileSync(lmdbFileOf(victim), file);

  const crash = await startWithDamagedStore(cluster, victim);

  expect(crash).toContain('the store is damaged');
  expect(victim.crashes).toEqual([crash]);
  await expect.poll(() => count(victim, 'rebuilt')).toBeGreaterThan(0);
  expect(await client.send('GET', '{a}small500')).toBe(MARK);
}, 180_000);
