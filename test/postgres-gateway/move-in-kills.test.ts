/** A move from a PostgreSQL under pgbench, whose command is killed after each of its steps. */
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { createCalmCluster } from '../support/calm.ts';
import { killCommands } from '../support/command.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { ask, BENCH_CONTENTS, MovingSource, READY, targetUrl } from '../support/moving-source.ts';
import { isWhole, untilGroup } from '../support/postgres-load.ts';
import { GATEWAY_POSTGRES_BIN, hasPostgres, needsPostgres } from '../support/probes.ts';

describe.skipIf(!hasPostgres)(`a move from PostgreSQL${needsPostgres}`, { timeout: 2 * DEADLINE_MS }, () => {
  let cluster: Cluster;
  let node: ClusterNode;
  let source: MovingSource;

  beforeAll(async () => {
    source = await MovingSource.start();
    cluster = await createCalmCluster({
      nodes: 1,
      tablets: 1,
      options: { postgres: 'on', 'postgres-bin': GATEWAY_POSTGRES_BIN },
    });
    node = await untilGroup(cluster, 'a whole group', isWhole);
  }, DEADLINE_MS);
  afterEach(killCommands);
  afterAll(() => Promise.all([cluster?.close(), source?.server.stop()]), DEADLINE_MS);

  /** In the same turn in which the line arrives. */
  async function killAfter(step: RegExp, database: string, flag: string): Promise<void> {
    const command = source.move(node, database, flag);
    command.process.stdout?.on('data', () => step.test(command.stdout) && command.killGroup());
    expect((await command.ended).signal, `${step}\n${command.stdout}${command.stderr}`).toBe('SIGKILL');
  }

  test('is killed at each step and run again, and the tables are equal', async () => {
    await source.createBench('bench');
    source.server.sql(
      `CREATE ROLE teller; GRANT SELECT ON pgbench_tellers TO teller; SELECT lo_from_bytea(0, 'large');
      CREATE UNLOGGED TABLE scratch AS SELECT 7; CREATE MATERIALIZED VIEW total AS SELECT sum(bbalance) FROM pgbench_branches`,
      'bench',
    );
    const stopLoad = source.load('bench');
    const beginning = [
      /publication \w+ created/,
      /roles created/,
      /database bench created/,
      /schema and/,
      /slot \w+ created/,
      /goes on/,
    ];
    for (const step of [...beginning, /copying:|following:/, READY]) {
      await killAfter(step, 'bench', '--follow');
    }
    expect((await source.move(node, 'bench', '--cutover', '--allow-clients').ended).stderr).toContain(
      'still written to',
    );
    await stopLoad();
    const contents = source.server.sql(BENCH_CONTENTS, 'bench');
    for (const step of [
      /comparing/,
      /equal:/,
      /copied:/,
      /sequence set/,
      /computed/,
      /not changed/,
      /subscription removed/,
    ]) {
      await killAfter(step, 'bench', '--cutover');
    }
    expect(await source.move(node, 'bench', '--follow').ended).toMatchObject({ code: 0, stderr: '' });
    const target = targetUrl(node, 'bench');
    expect(await ask(target, BENCH_CONTENTS)).toBe(contents);
    expect(source.server.sql(BENCH_CONTENTS, 'bench')).toBe(contents);
    const rest =
      'SELECT (TABLE scratch), count(*), (TABLE total) = (SELECT sum(delta) FROM pgbench_history) FROM pg_largeobject_metadata';
    expect(await ask(target, rest)).toBe('7|1|t');
    expect(source.leftovers('bench')).toBe('');
  });

  test('does not call itself complete if the source was written to after an interrupted cutover', async () => {
    source.create('late', 'CREATE TABLE notes (id int PRIMARY KEY)');
    await killAfter(READY, 'late', '--follow');
    await killAfter(/subscription removed/, 'late', '--cutover');
    source.server.sql('INSERT INTO notes VALUES (1)', 'late');
    expect((await source.move(node, 'late', '--cutover').ended).stderr).toContain('the target lacks those writes');
    // Clients may be using the target by now.
    expect((await source.move(node, 'late', '--abandon', '--drop-copy').ended).stdout).toContain('stays in the target');
    expect(source.leftovers('late')).toBe('');
  });
});
