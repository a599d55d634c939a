/** A whole cluster on the PostgreSQL of the npm package, which is the newest that is supported. */
import { createCluster } from 'folkmoot/testing';
import { expect, onTestFinished, test } from 'vitest';
import { embedded, needsEmbedded } from '../src/pg/server/postgres.test-support.ts';
import { isWhole, PostgresWriters, runSql, untilGroup } from './support/postgres-load.ts';

test.skipIf(embedded === null)(`PostgreSQL from npm fails over without a loss${needsEmbedded}`, async () => {
  const options = { postgres: 'on', 'postgres-bin': embedded?.folder ?? '' } as const;
  const cluster = await createCluster({ nodes: 3, tablets: 2, options, startTimeout_ms: 240_000 });
  onTestFinished(() => cluster.close());
  const first = await untilGroup(cluster, 'a whole group', isWhole);
  await runSql(first, "CREATE ROLE staff; CREATE ROLE anna LOGIN PASSWORD 'anna' IN ROLE staff");
  const writers = await PostgresWriters.start(cluster);
  onTestFinished(() => writers.stop());
  await writers.more(20);
  await cluster.kill(first);
  const second = await untilGroup(
    cluster,
    'another primary',
    ({ availability, primary }) => availability === 'serving' && primary !== first.id,
  );
  await writers.more(20);
  expect(await writers.lost(second)).toEqual([]);
  expect(await runSql(second, 'SHOW max_prepared_transactions')).toEqual([{ max_prepared_transactions: '0' }]);
});
