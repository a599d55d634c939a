import { open } from 'node:fs/promises';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { Duplex } from 'node:stream';
import { describe, expect, test } from 'vitest';
import { NoRoom } from './local-server.ts';
import { binaries, needsPostgres, oneValue, PATIENCE, until, useServers } from './postgres.test-support.ts';
import type { PostgresServer } from './postgres-server.ts';

describe.skipIf(binaries === null)(`copies of a real PostgreSQL server${needsPostgres}`, PATIENCE, () => {
  const rig = useServers();

  /** A primary that keeps hardly any log. */
  async function frugalPrimary(): Promise<PostgresServer> {
    const primary = await rig.primary('a');
    const settings = { wal_keep_size: '0', max_slot_wal_keep_size: '64MB', max_wal_size: '16MB', min_wal_size: '8MB' };
    await primary.setSettings(settings);
    await primary.query('CREATE TABLE t (n int, filler text)');
    return primary;
  }

  /** `megabytes` of log, of which the primary keeps as little as it may; `taken` after each 16 of them. */
  async function write(server: PostgresServer, megabytes: number, taken = async () => {}): Promise<void> {
    for (let left = megabytes; left > 0; left -= 16) {
      await server.query(`INSERT INTO t SELECT n, repeat('x', 1000) FROM generate_series(1, 16000) n`);
      await server.query('CHECKPOINT');
      await taken();
    }
  }

  test('a copy ends, though more is written meanwhile than the primary keeps', async () => {
    const primary = await frugalPrimary();
    await write(primary, 16);
    let hasWritten = false;
    const standby = await rig.server('b');
    // The data waits until the log of its start would be gone.
    const connectSlowly = (): Duplex => slowed(connect(primary.socketPath), () => until(() => hasWritten));
    const copying = standby.clone(connectSlowly, 'b');
    await until(async () => (await oneValue(primary, 'SELECT count(*) FROM pg_stat_progress_basebackup')) === '1');
    // No faster than the log travels, which on a busy machine may be slower than all that the primary keeps.
    const behind = `SELECT max(pg_wal_lsn_diff(pg_current_wal_lsn(), restart_lsn)) < 32000000 FROM pg_replication_slots`;
    await write(primary, 160, () => until(async () => (await oneValue(primary, behind)) === 't'));
    hasWritten = true;
    await copying;
    await standby.startStandby({ applicationName: 'b', socketFolder: primary.socketFolder });
    const { received } = await primary.position();
    await until(async () => (await standby.position()).replayed >= received);
    expect(await oneValue(standby, 'SELECT count(*) FROM t')).toBe(await oneValue(primary, 'SELECT count(*) FROM t'));
  });

  test('a copy follows, though more is written before it has replayed its log than the primary keeps', async () => {
    const primary = await frugalPrimary();
    const standby = await rig.server('b');
    await standby.clone(() => connect(primary.socketPath), 'b');
    const behind = 'SELECT count(*) FROM pg_replication_slots WHERE pg_current_wal_lsn() - restart_lsn > 16000000';
    const taken = () => until(async () => (await oneValue(primary, behind)) === '0');
    await write(primary, 48, taken);
    const starting = standby.startStandby({ applicationName: 'b', socketFolder: primary.socketFolder });
    await until(() => standby.query('SELECT pg_wal_replay_pause()').then(Boolean, () => false));
    await write(primary, 48, taken);
    await standby.query('SELECT pg_wal_replay_resume()');
    await starting;
    await primary.query('INSERT INTO t VALUES (0)');
    const { received } = await primary.position();
    await until(async () => (await standby.isRefusedLog()) || (await standby.position()).replayed >= received);
    expect(await oneValue(standby, 'SELECT count(*) FROM t')).toBe('96001');
    await until(async () => (await oneValue(primary, 'SELECT count(*) FROM pg_replication_slots')) === '0');
  });

  test('a copy outlives a node or a disk that stands still for some seconds', async () => {
    const primary = await rig.primary('a');
    await primary.query('CREATE TABLE t AS SELECT generate_series(1, 1000) AS n');
    const standby = await rig.server('b');
    // Longer than the primary waits for a standby.
    const pause = once(() => new Promise((resolve) => setTimeout(resolve, 5_000)));
    await standby.clone(() => slowed(connect(primary.socketPath), pause, 'START_REPLICATION', 0), 'b');
    await standby.startStandby({ applicationName: 'b', socketFolder: primary.socketFolder });
    expect(await oneValue(standby, 'SELECT sum(n) FROM t')).toBe('500500');
  });

  test('a folder may have a comma, a quote and a space in its path', async () => {
    const primary = await rig.primary("a, it's");
    await primary.query('CREATE TABLE t AS SELECT 7 AS n');
    const standby = await rig.standby("b, it's", primary);
    expect(await oneValue(standby, 'SELECT n FROM t')).toBe('7');
  });

  test('data that may be the last other copy is not deleted to make room for a new one', async () => {
    const primary = await rig.primary('a');
    const standby = await rig.standby('b', primary);
    await standby.stop('fast');
    // More than any disk has free, though nothing of it is there.
    const large = await open(join(rig.folder, 'a', 'data', 'base', 'large'), 'w');
    await large.truncate(8 * 1024 ** 4);
    await large.close();
    const clone = (mayGiveUp: () => boolean): Promise<void> =>
      standby.clone(() => connect(primary.socketPath), 'b', undefined, mayGiveUp);
    await expect(clone(() => false)).rejects.toBeInstanceOf(NoRoom);
    expect(await standby.exists()).toBe(true);
    await standby.startStandby(null);
    await standby.stop('fast');
    const copying = clone(() => true).catch(() => undefined);
    await until(async () => !(await standby.exists()));
    await standby.fence();
    await copying;
    // Without data to give up, a copy that cannot fit is not begun.
    await expect(clone(() => true)).rejects.toBeInstanceOf(NoRoom);
  });

  test('a copy of a server on a later timeline knows its history', async () => {
    const first = await rig.primary('a');
    const second = await rig.standby('b', first);
    await first.stop('fast');
    await second.follow(null);
    await second.setSynchronous([], 0);
    await second.promote();
    await second.query('CREATE TABLE t AS SELECT 7 AS n');
    const third = await rig.standby('c', second);
    const { received } = await second.position();
    await until(async () => (await third.position()).replayed >= received);
    expect(await oneValue(third, 'SELECT n FROM t')).toBe('7');
    expect(await third.ancestorsOf(2)).toEqual(await second.ancestorsOf(2));
  });
});

/** Calls it the first time, and gives what that gave from then on. */
function once(begin: () => Promise<void>): () => Promise<void> {
  let begun: Promise<void> | null = null;
  return () => (begun ??= begin());
}

/** Lets `free` bytes of what answers a command through, and the rest only when it is `ready`. */
function slowed(socket: Socket, ready: () => Promise<void>, command = 'BASE_BACKUP', free = 1_000_000): Duplex {
  let isBackup = false;
  const stream = new Duplex({
    allowHalfOpen: false,
    read: () => socket.resume(),
    write: (chunk: Buffer, _encoding, done) => {
      if (chunk.includes(command)) isBackup = true;
      socket.write(chunk, () => done());
    },
    destroy: (error, done) => {
      socket.destroy();
      done(error);
    },
  });
  let last = Promise.resolve();
  let bytes = 0;
  socket.on('data', (chunk: Buffer) => {
    if (isBackup) bytes += chunk.length;
    const isHeld = bytes > free;
    last = last.then(async () => {
      if (isHeld) await ready();
      stream.push(chunk);
    });
  });
  socket.on('close', () => stream.destroy());
  return stream;
}
