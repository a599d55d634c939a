import { expect, test } from 'vitest';
import { PrometheusMetrics } from '../../admin/prometheus.ts';
import type { PostgresGroups } from '../../pg/databases/postgres-groups.ts';
import { registerPostgresMetrics } from './node-metrics.ts';

test('a PostgreSQL server that has not said how far it is has no lag', async () => {
  const servers = [
    { node: 1, name: 'db-1', role: 'primary', replayedLsn: 5_000n },
    { node: 2, name: 'db-2', role: 'standby', replayedLsn: 4_900n },
    { node: 3, name: 'db-3', role: 'down', replayedLsn: 0n },
  ];
  const group = {
    id: 1,
    record: { voters: [], settings: {} },
    stall: '',
    slots: [],
    view: () => ({ availability: 'serving', epoch: 1, primary: 1, servers }),
    reportOf: () => null,
  };
  const metrics = new PrometheusMetrics();
  registerPostgresMetrics(metrics, { first: group, all: [group], move: null } as unknown as PostgresGroups);
  expect((await metrics.text()).match(/^folkmoot_postgres_group_lag_bytes.*/gm)).toEqual([
    'folkmoot_postgres_group_lag_bytes{group="1",server="db-1"} 0',
    'folkmoot_postgres_group_lag_bytes{group="1",server="db-2"} 100',
  ]);
});
