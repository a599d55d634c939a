/** A whole cluster on the PostgreSQL of the npm package. */

import { createCluster } from 'folkmoot/testing';
import { expect, onTestFinished, test } from 'vitest';
import type { DoctorReport } from '../../src/admin/doctor/checkup.ts';
import { folkmoot } from '../support/command.ts';
import { isWhole, PostgresWriters, runSql, untilGroup } from '../support/postgres-load.ts';
import { PACKAGED_POSTGRES } from '../support/probes.ts';
import { needs } from '../support/programs.ts';

for (const { name, programs } of PACKAGED_POSTGRES) {
  test.skipIf(programs === null)(`${name} fails over without a loss${needs(programs !== null, 'it')}`, async () => {
    const options = { postgres: 'on', 'postgres-bin': programs?.folder ?? '' } as const;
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

    // As releases up to 0.4 made all databases.
    await runSql(second, "CREATE DATABASE older TEMPLATE template0 LC_CTYPE 'C'");
    await runSql(second, "CREATE DATABASE meant TEMPLATE template0 LOCALE 'C'");
    const { stdout } = await folkmoot('doctor', '--json', `--host=${second.host}:${second.ports.admin}`);
    const { findings } = JSON.parse(stdout) as DoctorReport;
    expect(findings.filter(({ code }) => code === 'postgres-ascii-only')).toMatchObject(
      programs?.majorVersion === 18 ? [{ severity: 'advice', problem: expect.stringMatching(/ in older$/) }] : [],
    );
  });
}
