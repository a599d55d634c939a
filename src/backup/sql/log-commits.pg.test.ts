/** The reader of commits beside pg_waldump, on logs that real servers have written. Environment: LOG_SEED draws other logs. */
import { execFileSync } from 'node:child_process';
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { segmentFileName } from '../../pg/server/log-spool.ts';
import { binaries, needsPostgres, oneValue, PATIENCE, useServers } from '../../pg/server/postgres.test-support.ts';
import type { PostgresServer } from '../../pg/server/postgres-server.ts';
import { formatLsn } from '../../postgres-rules/lsn.ts';
import { type Commit, commitsIn } from './log-commits.ts';

const seed = Number(process.env['LOG_SEED'] ?? 1);
const PAGE = 8_192n;
const ORIGIN = "SELECT pg_replication_origin_session_setup('o'), pg_replication_origin_xact_setup('0/1', '2001-01-01')";
/** Each is sent statement by statement. */
const WORK = [
  ['INSERT INTO t VALUES (1)'],
  [
    'DO $$ BEGIN FOR i IN 1..2100 LOOP BEGIN INSERT INTO t VALUES (i); EXCEPTION WHEN OTHERS THEN END; END LOOP; END $$',
  ],
  ['CREATE TABLE u (); DROP TABLE u'],
  ['BEGIN; INSERT INTO t VALUES (1); ROLLBACK'],
  ["BEGIN; INSERT INTO t VALUES (1); PREPARE TRANSACTION 'p'", "COMMIT PREPARED 'p'"],
  ["BEGIN; INSERT INTO t VALUES (1); PREPARE TRANSACTION 'p'", "ROLLBACK PREPARED 'p'"],
  [`${ORIGIN}; INSERT INTO t VALUES (1)`, 'SELECT pg_replication_origin_session_reset()'],
];

const filler = (bytes: bigint): string => `pg_logical_emit_message(false, '', repeat('x', ${bytes}))`;

async function lsnOf(server: PostgresServer, call = 'pg_current_wal_insert_lsn()'): Promise<bigint> {
  return BigInt(String(await oneValue(server, `SELECT ${call} - '0/0'`)));
}

/** Fills the log until `left` bytes of a page are free. */
async function fillPage(server: PostgresServer, left: bigint): Promise<void> {
  for (;;) {
    const room = PAGE - ((await lsnOf(server)) % PAGE) - left;
    if (room === 0n) return;
    // The headers of a message of this size take 54 bytes.
    await lsnOf(server, filler(room < 400n ? 400n : room - 54n));
  }
}

function dumpedCommits(folder: string, from: bigint, to: bigint): Commit[] {
  const list = ['--rmgr=Transaction', `--path=${folder}`, `--start=${formatLsn(from)}`, `--end=${formatLsn(to)}`];
  const text = execFileSync(join(String(binaries?.folder), 'pg_waldump'), list, {
    env: { TZ: 'UTC' },
    encoding: 'utf8',
  });
  const lines = text.matchAll(/lsn: (\w+)\/(\w+),.* desc: COMMIT(?:_PREPARED \d+:)? (\S+ [\d:]+)\.(\d{6})/g);
  return Array.from(lines, ([, high, low, time, micros]) => ({
    lsn: (BigInt(`0x${high}`) << 32n) + BigInt(`0x${low}`),
    time_us: Date.parse(`${time}Z`) * 1_000 + Number(micros),
  }));
}

describe.skipIf(binaries === null)(`the commits in a log${needsPostgres}`, PATIENCE, () => {
  const rig = useServers();

  test(`are those of pg_waldump, from any mark and in any pieces (seed ${seed})`, async () => {
    const server = await rig.primary('a');
    await server.stop('fast');
    await server.setSettings({ max_prepared_transactions: '1', wal_keep_size: '1GB' });
    await server.startPrimary();
    await server.query("CREATE TABLE t (n int); SELECT pg_replication_origin_create('o')");
    const folder = join(String(await oneValue(server, 'SHOW data_directory')), 'pg_wal');
    const segment = BigInt(String(await oneValue(server, "SELECT pg_size_bytes(current_setting('wal_segment_size'))")));
    const fileOf = (lsn: bigint): string => join(folder, segmentFileName(1, lsn, segment));
    const mark = (): Promise<bigint> => lsnOf(server, "pg_create_restore_point('m')");
    const marks = [await mark()];
    // The record of a restore point has 104 bytes.
    await fillPage(server, 104n);
    marks.push(await mark());
    const steps = fc.tuple(fc.constantFrom(...WORK), fc.bigInt(1n, 24n));
    for (const [at, [statements, words]] of (await fc.sample(steps, { seed, numRuns: 120 })).entries()) {
      await fillPage(server, 8n * words);
      for (const sql of statements) await server.query(sql);
      if (at % 10 === 0) marks.push(await mark());
      if (at === 40) await server.query('SELECT pg_switch_wal()');
      if (at !== 80) continue;
      // A crash in the middle of a record, which has reached into the next segment.
      const lost = await lsnOf(server, filler(segment));
      await server.query('SELECT pg_switch_wal()');
      await server.fence();
      await rm(fileOf(lost));
      await server.startPrimary();
    }
    const end = await mark();
    await server.query('INSERT INTO t VALUES (1)');
    const first = (marks[0] as bigint) - ((marks[0] as bigint) % segment);
    const segments: Buffer[] = [];
    for (let lsn = first; lsn < end; lsn += segment) segments.push(await readFile(fileOf(lsn)));
    const log = Buffer.concat(segments).subarray(0, Number(end - first));
    const dumped = dumpedCommits(folder, marks[0] as bigint, end);
    expect(dumped.length).toBeGreaterThan(60);
    expect(marks.some((lsn) => lsn % PAGE === 0n)).toBe(true);

    for (const [at, from] of marks.entries()) {
      const sizes = await fc.sample(fc.integer({ min: 1, max: 20_000 }), { seed: seed + at, numRuns: 50 });
      async function* pieces(): AsyncGenerator<Buffer> {
        for (let rest = log.subarray(Number(from - first)); rest.length > 0;) {
          const size = sizes.pop() ?? 1 << 20;
          yield rest.subarray(0, size);
          rest = rest.subarray(size);
        }
      }
      expect(await Array.fromAsync(commitsIn(from, pieces()))).toEqual(dumped.filter(({ lsn }) => lsn >= from));
    }
  });
});
