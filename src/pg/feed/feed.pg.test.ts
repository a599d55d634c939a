/** The staged log and its sender, with real servers. */
import { once } from 'node:events';
import { chmod, readdir } from 'node:fs/promises';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { PrimaryReader } from '../backup/primary-reader.ts';
import { makePrivate, SOCKET_NAME } from '../server/folders.ts';
import {
  binaries,
  needsPostgres,
  oneValue,
  PATIENCE,
  systemUser,
  until,
  useServers,
} from '../server/postgres.test-support.ts';
import { FeedStore } from './feed-store.ts';
import { LogSender } from './log-sender.ts';
import { copyBase, copyLog, type Peer } from './peer-copy.ts';
import type { GroupPoint } from './sql-point.ts';

describe.skipIf(binaries === null)(`a server that is fed${needsPostgres}`, PATIENCE, () => {
  const rig = useServers();

  test('replays up to each mark and no further, through a failover and a restart, and is promoted there', async () => {
    const [a, b] = [await rig.primary('a'), await rig.server('b')];
    const reader = new PrimaryReader(
      () => connect(a.socketPath),
      () => a.majorVersion,
    );
    onTestFinished(() => reader.disconnect());
    const peer: Peer = {
      connect: () => connect(a.socketPath),
      read: async (from) => {
        const { received, timeline } = await a.position();
        return from === received ? Buffer.alloc(0) : reader.log(timeline, from, Number(received - from));
      },
    };
    let store = await FeedStore.open(b.place);
    const source = async (): Promise<GroupPoint> => ({
      ...(await reader.stateWithoutCommit()).server,
      base: 1,
      part: 1,
      mark: '',
      end: '',
      settings: {},
    });
    const stage = async (afterMark: string): Promise<GroupPoint> => {
      const { lsn = '' } = await reader.mark();
      await a.query(afterMark);
      await copyLog(store, 1, peer);
      return { ...(await source()), mark: lsn, end: String(store.endOf(1)) };
    };
    await makePrivate(join(rig.folder, 'kept'), systemUser);
    await a.query(`CREATE TABLESPACE kept LOCATION '${join(rig.folder, 'kept')}'`);
    await a.query('CREATE TABLE t TABLESPACE kept AS SELECT 1 AS n');
    await copyBase(store, await source(), peer, new AbortController().signal);
    let point = await stage('INSERT INTO t VALUES (2)');
    let replayed = 0n;
    let sender: LogSender | undefined;
    const socket = createServer((stream) => {
      sender = new LogSender(stream, {
        source: () => point,
        limit: () => BigInt(point.mark),
        read: async (from, to) => (await store.readForReplay(1, from, to)) ?? Promise.reject(new Error('dropped')),
        onReplayed: (lsn) => {
          replayed = lsn;
        },
      });
    });
    onTestFinished(() => void socket.close());
    await once(socket.listen(join(rig.folder, SOCKET_NAME)), 'listening');
    await chmod(join(rig.folder, SOCKET_NAME), 0o777);
    const start = () => b.startStandby({ applicationName: 'b', socketFolder: rig.folder });
    const newestAtMark = async (): Promise<string | null> => {
      sender?.wake();
      await until(async () => replayed >= BigInt(point.mark) && (await b.position().catch(() => null)) !== null);
      expect(replayed).toBe(BigInt(point.mark));
      return oneValue(b, 'SELECT max(n) FROM t');
    };
    await b.remove();
    await store.adopt(point);
    await start();
    expect(await newestAtMark()).toBe('1');

    await a.fence();
    reader.disconnect();
    await a.startStandby(null);
    await a.setSynchronous([], 0);
    await a.promote();
    const location = join(rig.folder, 'space');
    await makePrivate(location, systemUser);
    await a.query(`CREATE TABLESPACE brief LOCATION '${location}'`);
    point = await stage('DROP TABLESPACE brief');
    expect([await newestAtMark(), point.timeline, await readdir(location)]).toEqual(['2', 2, []]);

    const early = BigInt(point.mark);
    await a.query('SELECT pg_switch_wal(); INSERT INTO t VALUES (3); SELECT pg_switch_wal()');
    point = await stage('DROP TABLE t');
    expect(await newestAtMark()).toBe('3');
    const staged = await store.readForReplay(1, early, early + 64n);
    await store.dropReplayed(point, replayed);
    expect(await store.readForReplay(1, early, early + 64n)).toBeNull();
    expect((await store.readForPeer(point, early))?.subarray(0, 64)).toEqual(staged);

    await b.fence();
    store = await FeedStore.open(b.place);
    replayed = 0n;
    await start();
    expect(await newestAtMark()).toBe('3');
    await b.follow(null);
    await b.setSynchronous([], 0);
    await b.promote();
    expect(await b.forkOf(3)).toBe(BigInt(point.mark));
  });
});
