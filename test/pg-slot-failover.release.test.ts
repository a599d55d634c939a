/** Logical slots over changes of the primary, with the newest PostgreSQL. */
import { createCluster } from 'folkmoot/testing';
import { expect, onTestFinished, test } from 'vitest';
import { folkmoot } from './support/command.ts';
import { LogicalConsumer, useLogicalDecoding } from './support/logical-consumer.ts';
import {
  groupOf,
  isWhole,
  type PostgresPicture,
  PostgresWriters,
  runSql,
  untilGroup,
} from './support/postgres-load.ts';
import { NEWEST_POSTGRES_BIN } from './support/probes.ts';
import { needs } from './support/programs.ts';

const SETTLE_MS = 240_000;
const FAILOVERS = 10;
const hasNewest = NEWEST_POSTGRES_BIN !== '';

const isCopied = (group: PostgresPicture): boolean => isWhole(group) && group.slots?.[0]?.copies.length === 2;

test.skipIf(!hasNewest)(
  `a consumer gets every acknowledged row and no lost one${needs(hasNewest, 'NEWEST_POSTGRES_BIN')}`,
  async () => {
    const options = { postgres: 'on', 'postgres-bin': NEWEST_POSTGRES_BIN } as const;
    const cluster = await createCluster({ nodes: 3, tablets: 1, options, startTimeout_ms: SETTLE_MS });
    onTestFinished(() => cluster.close());
    await untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS);
    await useLogicalDecoding(cluster);
    const consumer = await LogicalConsumer.start(cluster, 'changes');
    onTestFinished(() => consumer.stop());
    const writers = await PostgresWriters.start(cluster, 2);
    onTestFinished(() => writers.stop());
    for (let round = 0; round <= FAILOVERS; round += 1) {
      const primary = await untilGroup(cluster, 'two copies of the slot', isCopied, SETTLE_MS);
      const { epoch } = await groupOf(cluster);
      const hasMoved = (group: PostgresPicture): boolean => group.epoch > epoch && group.availability === 'serving';
      await writers.more(50);
      if (round === 0) {
        const host = `--host=${primary.host}:${primary.ports.admin}`;
        expect(await folkmoot('pg', 'switchover', host, '--user=postgres', '--password=postgres')).toMatchObject({
          code: 0,
        });
        await untilGroup(cluster, 'a new primary', hasMoved);
      } else {
        await cluster.kill(primary);
        await untilGroup(cluster, 'a new primary', hasMoved);
        await cluster.start(primary);
      }
    }
    await writers.more(50);
    await writers.stop();
    const primary = await untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS);
    const missed = () => [...writers.acknowledged].filter((id) => !consumer.ids.has(id));
    await expect.poll(missed, { timeout: SETTLE_MS }).toEqual([]);
    const rows = new Set((await runSql(primary, 'SELECT id FROM ledger')).map(({ id }) => id));
    expect([...consumer.ids].filter((id) => !rows.has(id))).toEqual([]);
    expect((await groupOf(cluster)).lostSlots).toEqual([]);
  },
);
