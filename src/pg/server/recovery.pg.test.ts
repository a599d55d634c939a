import { chmod, readdir, readFile, writeFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { defaultsOf } from '../../postgres-rules/defaults.ts';
import { formatLsn } from '../../postgres-rules/lsn.ts';
import { LogMissing } from './local-server.ts';
import { binaries, needsPostgres, oneValue, PATIENCE, until, useServers } from './postgres.test-support.ts';
import type { PostgresServer } from './postgres-server.ts';
import { historyFileName } from './timeline-history.ts';
import { WireClient } from './wire-client.ts';

describe.skipIf(binaries === null)(`the start of a PostgreSQL server that was killed${needsPostgres}`, PATIENCE, () => {
  const rig = useServers();

  /** Each leaves much to replay behind a checkpoint, and returns when it is durable there. */
  async function write(server: PostgresServer, rounds: number): Promise<void> {
    for (let round = 0; round < rounds; round++) await server.query('UPDATE t SET n = n + 1');
  }

  async function makeTable(server: PostgresServer): Promise<void> {
    await server.query('CREATE TABLE t (id int PRIMARY KEY, n int) WITH (fillfactor = 50)');
    await server.query('INSERT INTO t SELECT g, 0 FROM generate_series(1, 500) g; CHECKPOINT');
  }

  test('a standby that follows nobody tells all that it has, not where it was consistent', async () => {
    const primary = await rig.primary('a');
    await makeTable(primary);
    const standby = await rig.standby('b', primary);
    await write(primary, 300);
    const { received } = await primary.position();
    await until(async () => (await standby.position()).replayed >= received);
    await standby.fence();
    await standby.startStandby(null);
    expect((await standby.position()).replayed).toBe(received);
  });

  test('a standby that was killed or lost power while it fetched the segment of a fork tells all that it had', async () => {
    const primary = await rig.primary('a');
    const [standby, next] = [await rig.standby('b', primary), await rig.standby('c', primary)];
    await makeTable(primary);
    await write(primary, 3);
    const { received } = await primary.position();
    for (const each of [standby, next]) await until(async () => (await each.position()).replayed >= received);
    await next.follow(null);
    await Promise.all([primary.fence(), standby.fence()]);
    await next.setSynchronous([], 0);
    await next.promote();
    await write(next, 1);
    const [from, to] = ['c', 'b'].map((name) => join(rig.folder, name, 'data', 'pg_wal')) as [string, string];
    const [history = '', segment = ''] = (await readdir(from)).filter((name) => name.startsWith('00000002')).sort();
    await writeFile(join(to, history), await readFile(join(from, history)), { mode: 0o644 });
    const replayedWith = async (bytes: Buffer): Promise<bigint> => {
      await writeFile(join(to, segment), bytes);
      await chmod(join(to, segment), 0o666);
      await standby.startStandby(null);
      return (await standby.position().finally(() => standby.fence())).replayed;
    };
    const whole = await readFile(join(from, segment));
    const before = await replayedWith(Buffer.from(whole).fill(0, 8_192));
    expect(before).toBeGreaterThanOrEqual(received);
    // After a power cut any sector may be missing.
    const sector = Number((received - 5_000n) % BigInt(whole.length)) & ~511;
    expect(await replayedWith(Buffer.from(whole).fill(0, sector, sector + 512))).toBeGreaterThanOrEqual(received);
    expect(await replayedWith(whole)).toBeGreaterThan(before);
  });

  test('a primary that made no checkpoint since its promotion tells all that it wrote', async () => {
    const primary = await rig.primary('a');
    await makeTable(primary);
    const next = await rig.standby('b', primary);
    // The checkpoint that a promotion asks for takes its time over changed pages: it has not ended when the server is killed.
    await primary.query('CREATE TABLE many AS SELECT g FROM generate_series(1, 200000) g');
    await next.follow(null);
    await primary.fence();
    await next.setSynchronous([], 0);
    await next.promote();
    await write(next, 300);
    const { received } = await next.position();
    await next.fence();
    await next.startStandby(null);
    expect((await next.position()).replayed).toBeGreaterThanOrEqual(received);
  });

  test('a primary that was killed before its first checkpoint follows the next one after a rewind or a clone', async () => {
    const first = await rig.primary('a');
    await makeTable(first);
    const [old, next] = [await rig.standby('b', first), await rig.standby('c', first)];
    await first.query('CREATE TABLE many AS SELECT g FROM generate_series(1, 200000) g');
    const made = (await first.position()).received;
    for (const standby of [old, next]) await until(async () => (await standby.position()).replayed >= made);
    await Promise.all([old.follow(null), next.follow(null)]);
    await first.fence();
    await old.setSynchronous([], 0);
    await old.promote();
    await next.follow({ applicationName: 'c', socketFolder: old.socketFolder });
    await write(old, 20);
    const { received } = await old.position();
    await until(async () => (await next.position()).replayed >= received);
    await next.follow(null);
    // What only it has.
    await write(old, 300);
    await old.fence();
    await next.setSynchronous([], 0);
    const { timeline } = await next.promote();
    await next.query('UPDATE t SET n = -n WHERE id <= 100');
    await old.startStandby(null);
    expect((await old.position()).replayed).toBeGreaterThan(await next.forkOf(timeline));
    await old.stop('fast');
    const isRewound = await old.rewind(next.socketFolder);
    if (!isRewound) await old.clone(() => connect(next.socketPath), 'b');
    await old.startStandby({ applicationName: 'b', socketFolder: next.socketFolder });
    const end = (await next.position()).received;
    await until(async () => (await old.position()).replayed >= end);
    const sum = "SELECT md5(string_agg(id || ' ' || n, ',' ORDER BY id)) || (SELECT count(*) FROM many) FROM t";
    expect(await oneValue(old, sum)).toBe(await oneValue(next, sum));
  });

  test.skipIf(binaries?.hasRewind === false)(
    'a server that was rewound under writes lacks the log that came meanwhile, and says so when it follows nobody',
    async () => {
      const old = await rig.primary('a');
      await makeTable(old);
      const next = await rig.standby('b', old);
      await next.follow(null);
      await write(old, 10);
      await old.fence();
      await next.setSynchronous([], 0);
      await next.promote();
      await next.query('CREATE TABLE filler (text text)');
      let isRewound = false;
      const writing = (async () => {
        // Long statements leave unflushed log at each moment; slow ones do not outrun the rewind.
        while (!isRewound) {
          await next.query(
            `INSERT INTO filler SELECT repeat('x', 200) || pg_sleep(0.001) FROM generate_series(1, 3000)`,
          );
        }
      })();
      expect(await old.rewind(next.socketFolder)).toBe(true);
      isRewound = true;
      await writing;
      await expect(old.startStandby(null)).rejects.toBeInstanceOf(LogMissing);
      expect(old.state).toBe('stopped');
      await old.startStandby({ applicationName: 'a', socketFolder: next.socketFolder });
      const { received } = await next.position();
      await until(async () => (await old.position().catch(() => null))?.replayed === received);
    },
  );
});

describe.skipIf(binaries === null)(`a standby whose primary does not have its log${needsPostgres}`, PATIENCE, () => {
  const rig = useServers();

  test('because it has been removed, says so', async () => {
    const primary = await rig.primary('a');
    await primary.setSettings({ wal_keep_size: '0' });
    const standby = await rig.standby('b', primary);
    await until(async () => (await primary.replication()).length === 1);
    expect(await standby.isRefusedLog()).toBe(false);
    await standby.follow(null);
    await primary.query('CREATE TABLE t (n int)');
    for (let round = 0; round < 3; round++) await primary.query('SELECT pg_switch_wal(); CHECKPOINT');
    expect(await standby.isRefusedLog()).toBe(false);
    await standby.follow({ applicationName: 'b', socketFolder: primary.socketFolder });
    await until(() => standby.isRefusedLog());
  });

  test('because that one is a copy made two promotions later, says so', async () => {
    const first = await rig.primary('a');
    const away = await rig.standby('b', first);
    await until(() => away.position().then(Boolean, () => false));
    await away.follow(null);
    for (let promotion = 0; promotion < 2; promotion++) {
      await first.stop('fast');
      await first.startStandby(null);
      await first.setSynchronous([], 0);
      await first.promote();
    }
    // It has the history file of its own timeline, and none of those before.
    const copy = await rig.standby('c', first);
    await away.follow({ applicationName: 'b', socketFolder: copy.socketFolder });
    await expect.poll(() => away.isRefusedLog()).toBe(true);
  });

  test('because it died while it was promoted, and another one was, says so', async () => {
    const primary = await rig.primary('a');
    const [half, next] = [await rig.standby('b', primary), await rig.standby('c', primary)];
    await half.follow(null);
    // Before the first record of the new timeline is written, there is a file about it.
    const { timeline, replayed } = await half.position();
    await half.fence();
    const history = `${timeline}\t${formatLsn(replayed)}\tno recovery target specified\n`;
    await writeFile(join(rig.folder, 'b', 'data', 'pg_wal', historyFileName(timeline + 1)), history, { mode: 0o644 });
    await primary.query('CREATE TABLE t AS SELECT generate_series(1, 100000)');
    const { received } = await primary.position();
    await until(async () => (await next.position()).replayed >= received);
    await next.follow(null);
    await primary.fence();
    await next.setSynchronous([], 0);
    await next.promote();
    await half.startStandby(null);
    await half.follow({ applicationName: 'b', socketFolder: next.socketFolder });
    await until(() => half.isRefusedLog());
  });

  test('is not told so by what clients have written into the log', async () => {
    const primary = await rig.primary('a');
    const standby = await rig.standby('b', primary);
    await until(async () => (await primary.replication()).length === 1);
    const words = [
      'requested WAL segment 000000010000000000000001 has already been removed',
      'new timeline 2 forked off current database system timeline 1 before current recovery point 0/1',
      'FATAL:  could not receive data from WAL stream: ERROR:  requested WAL segment 1 has already been removed',
    ];
    const until_ms = performance.now() + 2_500;
    while (performance.now() < until_ms) {
      for (const text of words) {
        await standby.query(`DO $$ BEGIN RAISE LOG '${text}'; END $$`);
        await standby.query(`SELECT '${text}'::int`).catch(() => undefined);
      }
      expect(await standby.isRefusedLog()).toBe(false);
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  });

  const REFUSAL = 'FATAL:  database system identifier differs between the primary and standby';
  const logIn = (server: PostgresServer, parameters: Record<string, string>) =>
    WireClient.open(connect(server.socketPath), { user: 'postgres', database: 'postgres', ...parameters });

  test('is not told so by failed logins, or by the end of a long statement', async () => {
    const standby = await rig.standby('b', await rig.primary('a'));
    await until(() => standby.position().then(Boolean, () => false));
    const mistakes = {
      setting: () => logIn(standby, { work_mem: '2.history": No such file' }),
      database: () => logIn(standby, { database: REFUSAL }),
      'carriage return': () => standby.query(`SELECT 1 / 0, '\r${REFUSAL}'`),
      statement: () => standby.query(`SELECT 1 / 0, '${' '.repeat(20_000)}${REFUSAL}'`),
    };
    const now = performance.now.bind(performance);
    let skipped_ms = 0;
    const clock = vi.spyOn(performance, 'now').mockImplementation(() => now() + skipped_ms);
    onTestFinished(() => clock.mockRestore());
    for (const [what, make] of Object.entries(mistakes)) {
      await standby.follow(null);
      for (let round = 0; round < 2; round++) {
        await expect(make()).rejects.toThrow();
        skipped_ms += 5_000;
        expect.soft(await standby.isRefusedLog(), what).toBe(false);
      }
    }
  });
});

describe.skipIf(binaries === null)(`the slots of a server${needsPostgres}`, PATIENCE, () => {
  const rig = useServers();
  const count = 'SELECT count(*) FROM pg_replication_slots';

  test('do not keep it from starting when users have lowered wal_level', async () => {
    const server = await rig.primary('a');
    await server.setSettings({ wal_level: 'logical' });
    await server.stop('fast');
    await server.startPrimary();
    await server.query("SELECT pg_create_logical_replication_slot('of_user', 'pgoutput')");
    await server.fence();
    await server.startStandby(null);
    expect(await oneValue(server, count)).toBe('1');
    await server.setSettings({ wal_level: 'replica' });
    await server.fence();
    await expect(server.startStandby(null)).rejects.toThrow(/wal_level/);
    await server.startStandby(null);
    expect(await oneValue(server, count)).toBe('0');
  });

  test('stay when it starts without the settings of users', async () => {
    const server = await rig.primary('a');
    await server.setSettings({ wal_level: 'logical' });
    await server.stop('fast');
    await server.startPrimary();
    await server.query("SELECT pg_create_logical_replication_slot('of_user', 'pgoutput')");
    // More than the machine has.
    const settings = { ...defaultsOf(7), wal_level: 'logical', shared_buffers: '7TB' };
    await server.setSettings(settings);
    await server.fence();
    await expect(server.startStandby(null)).rejects.toThrow();
    await server.leaveOutBad(settings);
    await server.startStandby(null);
    expect(await oneValue(server, count)).toBe('1');
    // So do the defaults of its cluster. The node's own session overrides this one.
    const limit = `SELECT setting FROM pg_file_settings WHERE name = 'idle_in_transaction_session_timeout' ORDER BY seqno DESC LIMIT 1`;
    expect(await oneValue(server, limit)).toBe('0');
  });

  test('stay when it starts again and is primary again, and go when it follows another one', async () => {
    const primary = await rig.primary('a');
    const next = await rig.standby('b', primary);
    await primary.query("SELECT pg_create_physical_replication_slot('of_user', true)");
    await primary.fence();
    await primary.startStandby(null);
    expect(await oneValue(primary, count)).toBe('1');
    await next.follow(null);
    await next.setSynchronous([], 0);
    await next.promote();
    await primary.follow({ applicationName: 'a', socketFolder: next.socketFolder });
    await until(async () => (await oneValue(primary, count)) === '0');
    // Those that it makes as standby are its own.
    await primary.query("SELECT pg_create_physical_replication_slot('of_standby', true)");
    await primary.follow(null);
    await primary.follow({ applicationName: 'a', socketFolder: next.socketFolder });
    await primary.stop('fast');
    await primary.startStandby({ applicationName: 'a', socketFolder: next.socketFolder });
    expect(await oneValue(primary, count)).toBe('1');
  });
});

describe.skipIf(binaries === null)(`a primary that is replaced${needsPostgres}`, PATIENCE, () => {
  const rig = useServers();

  test('ends although one of its processes stands still', async () => {
    const primary = await rig.primary('a');
    const [[backend]] = (await primary.query('SELECT pg_backend_pid()')) as [[string]];
    process.kill(Number(backend), 'SIGSTOP');
    expect(await primary.handOver()).toBeNull();
    await primary.stop('fast');
    expect(primary.state).toBe('stopped');
  });
});
