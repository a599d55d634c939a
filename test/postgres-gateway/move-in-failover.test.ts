/** A move from a PostgreSQL under pgbench, while the cluster loses its primary and the source restarts. */
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { createCalmCluster } from '../support/calm.ts';
import { killCommands, until } from '../support/command.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { ask, BENCH_CONTENTS, logsOf, MovingSource, READY, targetUrl } from '../support/moving-source.ts';
import { isWhole, untilGroup } from '../support/postgres-load.ts';
import { GATEWAY_POSTGRES_BIN, hasPostgres, needsPostgres } from '../support/probes.ts';

describe.skipIf(!hasPostgres)(`a move from PostgreSQL${needsPostgres}`, { timeout: 3 * DEADLINE_MS }, () => {
  let cluster: Cluster;
  let node: ClusterNode;
  let source: MovingSource;

  beforeAll(async () => {
    source = await MovingSource.start();
    cluster = await createCalmCluster({
      nodes: 3,
      tablets: 1,
      options: { postgres: 'on', 'postgres-bin': GATEWAY_POSTGRES_BIN },
    });
    node = await untilGroup(cluster, 'a whole group', isWhole);
  }, DEADLINE_MS);
  afterEach(killCommands);
  afterAll(() => Promise.all([cluster?.close(), source?.server.stop()]), DEADLINE_MS);

  test('outlasts a failover during the first copy, one while it follows, and a restart of the source', async () => {
    await source.createBench('bench');
    const stopLoad = source.load('bench');
    const gateway = cluster.nodes.find((each) => each !== node) as ClusterNode;
    const failOver = async (primary: ClusterNode): Promise<void> => {
      await cluster.kill(primary);
      await untilGroup(
        cluster,
        'a new primary',
        (group) => group.availability === 'serving' && group.primary !== primary.id,
      );
      await cluster.start(primary);
    };
    const command = source.move(gateway, 'bench', '--follow');
    const copying =
      "SELECT count(*) FROM pg_stat_activity WHERE query ~ '^COPY public.pgbench_accounts' AND state = 'active'";
    await until('the first copy', () => source.server.sql(copying) !== '0');
    await failOver(node);
    await command.printed(READY);
    await failOver(await untilGroup(cluster, 'a whole group again', isWhole));
    await stopLoad();
    source.server.signal('SIGINT');
    await source.server.ended();
    await command.printed(/waiting for the source/);
    await source.server.start();
    source.server.sql('DELETE FROM pgbench_history WHERE id % 2 = 0', 'bench');
    command.signal('SIGINT');
    expect(await command.ended, command.stdout).toMatchObject({ code: 0, stderr: '' });
    expect(await ask(targetUrl(gateway, 'bench'), BENCH_CONTENTS)).toBe(source.server.sql(BENCH_CONTENTS, 'bench'));
    expect(source.leftovers('bench')).toBe('');
    for (const each of cluster.nodes) expect(logsOf(each)).not.toContain('hush');
  });
});
