import { open, readFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { Duplex } from 'node:stream';
import { describe, expect, onTestFinished, test } from 'vitest';
import { silentLogger } from '../../../base/log.ts';
import { RealClock } from '../../../node/system/real-clock.ts';
import { needsPostgres, PATIENCE, systemUser, until, useServers } from '../../server/postgres.test-support.ts';
import { RetryWatch } from './retry-watch.ts';
import { StandbySocket } from './standby-socket.ts';

describe.skipIf(needsPostgres !== '')(`a standby that retries${needsPostgres}`, PATIENCE, () => {
  const rig = useServers();

  test('at a damaged record before it is consistent is found, though it takes no connections', async () => {
    const primary = await rig.primary('a');
    const standby = await rig.server('b');
    await standby.clone(() => connect(primary.socketPath), 'b');
    // Ends the stream of the copy, which would deliver the segment again, undamaged.
    await standby.fence();
    const label = await readFile(join(rig.folder, 'b', 'data', 'backup_label'), 'utf8');
    const checkpoint = /CHECKPOINT LOCATION: (\S+)/.exec(label)?.[1];
    // The checksum of the record after the checkpoint, which comes before the backup's end or is that.
    const [[name, offset] = []] = await primary.query(
      `SELECT * FROM pg_walfile_name_offset('${checkpoint}'::pg_lsn + 140)`,
    );
    for (const server of ['a', 'b']) {
      const file = await open(join(rig.folder, server, 'data', 'pg_wal', name ?? ''), 'r+');
      await file.write('yyyy', Number(offset)).finally(() => file.close());
    }
    standby.startStandby({ applicationName: 'b', socketFolder: primary.socketFolder }).catch(() => undefined);
    await expect.poll(() => standby.retriesRecord()).toBe(true);
    await expect(standby.position()).rejects.toMatchObject({ code: 'NOT_READY' });
  });

  test('at a long damaged record is found, though it hangs up each time before its primary answers', async () => {
    const primary = await rig.primary('a');
    const standby = await rig.standby('b', primary);
    await until(() => standby.position().then(Boolean, () => false));
    await standby.follow(null);
    const [[name, offset] = []] = await primary.query(
      "SELECT * FROM pg_walfile_name_offset(pg_logical_emit_message(true, 'test', repeat('x', 12000000)) - 500)",
    );
    await primary.query('SELECT pg_switch_wal()');
    const file = await open(join(rig.folder, 'a', 'data', 'pg_wal', name ?? ''), 'r+');
    await file.write('y'.repeat(100), Number(offset)).finally(() => file.close());
    let tunnels = 0;
    const tooSlow = () => new Duplex({ read: () => undefined, write: (_chunk, _encoding, done) => done() });
    const socket = new StandbySocket({
      folder: join(primary.socketFolder, 'b'),
      user: systemUser,
      connect: () => (++tunnels === 1 ? connect(primary.socketPath) : tooSlow()),
      clock: new RealClock(),
      logger: silentLogger,
    });
    await socket.start();
    onTestFinished(() => socket.stop());
    socket.lead(1);
    await standby.follow({ applicationName: 'b', socketFolder: socket.folder });
    const watch = new RetryWatch(standby, socket);
    const loops = [];
    for (let now_ms = 0; now_ms < 18_000; now_ms += 500) {
      const before = tunnels;
      await until(() => tunnels > before);
      loops.push(await watch.look(now_ms, 1, '1'));
    }
    expect(loops).toContain(1);
  });
});
