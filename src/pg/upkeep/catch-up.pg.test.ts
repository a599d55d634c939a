import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, onTestFinished, test } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { ownParameters, UPKEEP } from '../../postgres-rules/own-session.ts';
import { binaries, needsPostgres, oneValue, PATIENCE, until, useServers } from '../server/postgres.test-support.ts';
import type { PostgresServer } from '../server/postgres-server.ts';
import { WireClient } from '../server/wire-client.ts';
import { catchUp } from './catch-up.ts';

const rows = (name: string, count: number, options = ''): string =>
  `CREATE TABLE public.${name} ${options} AS SELECT n FROM generate_series(1, ${count}) n`;
/** Its analysis takes as long as the setting `test.delay` says. */
const SLOW = `${rows('slow', 1)};
  CREATE FUNCTION public.nap(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql
    AS 'BEGIN PERFORM pg_sleep(current_setting(''test.delay'', true)::int); RETURN n; END';
  CREATE INDEX ON public.slow (public.nap(n))`;
const IS_NAPPING = `SELECT count(*) FROM pg_stat_activity WHERE application_name = '${UPKEEP}' AND wait_event = 'PgSleep'`;

describe.skipIf(binaries === null)(`the upkeep of a new primary${needsPostgres}`, PATIENCE, () => {
  const rig = useServers();

  async function primary(): Promise<PostgresServer> {
    const server = await rig.primary('a');
    await server.setSettings({ autovacuum_naptime: '1d' });
    return server;
  }

  async function run(server: PostgresServer): Promise<void> {
    const end = new AbortController();
    onTestFinished(() => end.abort());
    const { signal } = end;
    const parameters = { ...ownParameters(server.majorVersion), application_name: UPKEEP };
    const open = (database: string) =>
      WireClient.open(connect({ path: server.socketPath, signal }), { ...parameters, database });
    const pause = (duration_ms: number) => sleep(Math.min(duration_ms, 50), undefined, { signal });
    // The server's clock, as in a node: `Date.now()` drops the microseconds, and so can lie before an ANALYZE that has just ended.
    const since = Number(await oneValue(server, 'SELECT extract(epoch FROM now())'));
    await catchUp({ open, pause, now_ms: () => performance.now(), logger: silentLogger }, since);
  }

  test('analyses what has rows, vacuums what was never vacuumed, and leaves alone what autovacuum must', async () => {
    const server = await primary();
    await server.query(
      [
        rows('"Odd; name"', 10),
        rows('empty', 0),
        rows('inserted', 5_000),
        rows('manual', 5_000, 'WITH (autovacuum_enabled = off)'),
      ].join(';'),
    );
    // Counts of an earlier time as primary.
    await server.query('ANALYZE inserted');
    await run(server);
    expect(
      await server.query('SELECT relname, analyze_count, vacuum_count FROM pg_stat_user_tables ORDER BY 1'),
    ).toEqual([
      ['Odd; name', '1', '0'],
      ['empty', '0', '0'],
      ['inserted', '2', '1'],
      ['manual', '0', '0'],
    ]);
  });

  test('gives way to a change of its table and to the end of its database, and comes back to the table', async () => {
    const server = await primary();
    for (const database of ['altered', 'dropped']) {
      await server.query(`CREATE DATABASE ${database}`);
      await server.query(SLOW, database);
      await server.query(`ALTER DATABASE ${database} SET test.delay = 3600`);
    }
    const napsIn = (database: string) =>
      until(async () => (await oneValue(server, `${IS_NAPPING} AND datname = '${database}'`)) === '1');
    const done = run(server);
    await napsIn('altered');
    await server.query('ALTER DATABASE altered RESET test.delay');
    await server.query('ALTER TABLE public.slow ADD m int', 'altered');
    await napsIn('dropped');
    await server.query('DROP DATABASE dropped');
    await done;
    expect(await server.query('SELECT analyze_count FROM pg_stat_user_tables', 'altered')).toEqual([['1']]);
  });

  test('gives way to an index that is built concurrently on another table, which waits for older snapshots', async () => {
    const server = await primary();
    await server.query('CREATE DATABASE shop');
    await server.query(`${SLOW}; ${rows('other', 0)}`, 'shop');
    await server.query('ALTER DATABASE shop SET test.delay = 3600');
    const done = run(server);
    await until(async () => (await oneValue(server, IS_NAPPING)) === '1');
    await server.query('ALTER DATABASE shop RESET test.delay');
    await server.query('CREATE INDEX CONCURRENTLY ON public.other (n)', 'shop');
    await done;
  });
});
