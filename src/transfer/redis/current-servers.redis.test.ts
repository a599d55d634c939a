import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../../test/support/ports.ts';
import { CURRENT, hasCurrent, startServer } from '../../doors/redis/differential/redis-server.test-support.ts';
import { startDoors } from '../../doors/redis/door.test-support.ts';
import type { RawClient } from '../../doors/redis/raw-client.test-support.ts';
import { exportRdbFile } from './export-file.ts';
import { importRedisFile } from './import-file.ts';
import { importRedis } from './import-redis.ts';
import { parseRedisUrl } from './server.ts';

const at = ({ socket }: RawClient) => parseRedisUrl(`redis://127.0.0.1:${socket.remotePort}`, 0);
const send = (client: RawClient, lines: string) => Promise.all(lines.split(/[|\n]/).map((line) => client.line(line)));

const WRITES = `SET s \xff|RPUSH l a 1|SADD t 1 2|ZADD z -inf a 0.5 b|HSET h f v g w|HPEXPIREAT h 4000000000000 FIELDS 1 f
HSET big f ${'v'.repeat(99)} g w i x|HPEXPIREAT big 4000000000000 FIELDS 1 f|HPEXPIREAT big 9000000000000 FIELDS 1 i
HSETEX h PXAT 4100000000000 FIELDS 1 j y|HGETEX h PXAT 4200000000000 FIELDS 1 j|HINCRBYFLOAT h n 1.5
XADD x 1 f v|XADD x 2 f v|XADD x MAXLEN ~ 9 3 f v|XGROUP CREATE x g 0|XREADGROUP GROUP g c STREAMS x >|XACK x g 1`;
const READS = `GET s|LRANGE l 0 -1|SMEMBERS t|ZRANGE z 0 -1 WITHSCORES|HMGET h f g j n|HPEXPIRETIME h FIELDS 3 f g j
HMGET big f g i|HPEXPIRETIME big FIELDS 3 f g i|XRANGE x - +|XPENDING x g|XLEN once`;
const ONLY_IN_REDIS = `XADD once IDMP producer 1 * f v|XADD once MAXLEN 5 IDMPAUTO producer * f w|XCFGSET once IDMP-MAXSIZE 5
XACKDEL x g ACKED IDS 1 2|ARSET array 5 x 12 1.5 ${'long'.repeat(9)}|ARINSERT array y|VADD first VALUES 2 1 2 e|RENAME first vectors`;

/** With `everysec`, Redis answers a write before its log has it, whenever a sync is still running. */
const WITH_LOG = ['--appendonly', 'yes', '--appendfsync', 'always'];

async function setUp(program: string, ...flags: string[]) {
  const folder = mkdtempSync(join(tmpdir(), 'folkmoot-import-'));
  const doors = await startDoors();
  const { server, client: source } = await startServer(program, '--dir', folder, ...flags);
  onTestFinished(async () => {
    server.kill('SIGKILL');
    await doors.stop();
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  });
  const printed: string[] = [];
  const print = (line: string) => void printed.push(line);
  const target = await doors.single();
  const importLive = () => importRedis({ source: at(source), target: at(target), follow: undefined, print });
  return { folder, source, target, printed, print, importLive };
}

describe.skipIf(!hasCurrent)('current servers (skipped without REDIS_8_BIN and VALKEY_9_BIN)', () => {
  describe.each(['redis', 'valkey'] as const)('%s', (dialect) => {
    test.each(['live', 'live without DUMP', 'dump.rdb', 'appendonlydir'])('is imported: %s', async (way) => {
      const flags = way === 'live without DUMP' ? ['--rename-command', 'DUMP', ''] : [];
      const { folder, source, target, printed, print, importLive } = await setUp(
        CURRENT[dialect],
        ...WITH_LOG,
        ...flags,
      );
      await send(source, WRITES);
      if (dialect === 'redis') await send(source, ONLY_IN_REDIS);
      await source.line('SAVE');
      const isWhole = await (way.startsWith('live')
        ? importLive()
        : importRedisFile(join(folder, way), at(target), print));
      expect(await send(target, READS)).toEqual(await send(source, READS));
      expect(isWhole).toBe(dialect === 'valkey');
      expect([...new Set(printed.filter((line) => line.startsWith('left out')))].sort()).toEqual(
        dialect === 'valkey'
          ? []
          : [
              'left out: "array": its type, array, is not supported',
              'left out: "vectors": its type, vectorset, is not supported',
            ],
      );
    });

    test.each([
      ['dump.rdb', 'no'],
      ['dump.rdb', 'yes'],
      ['appendonlydir', 'no'],
      ['appendonlydir', 'yes'],
    ])(
      '%s, written with cluster-enabled %s, warns of a spread database unless a cluster wrote it',
      async (file, mode) => {
        const flags = ['--cluster-enabled', mode, '--cluster-port', String((await freePorts()).peer)];
        const { folder, source, target, printed, print } = await setUp(CURRENT[dialect], ...WITH_LOG, ...flags);
        await source.line('CLUSTER ADDSLOTSRANGE 0 16383');
        await expect.poll(() => source.line('MSET {a}1 v {a}2 v'), { timeout: 20_000 }).toBe('OK');
        await send(source, 'RENAME {a}1 b|SAVE');
        const warnings = async (database: number): Promise<string[]> => {
          expect(await importRedisFile(join(folder, file), { ...at(target), database }, print)).toBe(true);
          return printed.splice(0).filter((line) => line.startsWith('warning'));
        };
        const reason = file === 'dump.rdb' ? 'Programs may use several keys' : 'The source has run RENAME,';
        expect(await warnings(0)).toEqual(mode === 'yes' ? [] : [expect.stringContaining(reason)]);
        expect(await warnings(1)).toEqual([]);
      },
    );

    test('loads an export with fields that expire', async () => {
      const { folder, target, print } = await setUp(CURRENT[dialect]);
      await send(target, WRITES);
      expect(await exportRdbFile(at(target), join(folder, 'dump.rdb'), print, dialect)).toBe(true);
      const loaded = await startServer(CURRENT[dialect], '--dir', folder);
      onTestFinished(() => void loaded.server.kill('SIGKILL'));
      expect(await send(loaded.client, READS)).toEqual(await send(target, READS));
    });
  });

  test('an entry that XNACK has released can be claimed', async () => {
    const { source, target, importLive } = await setUp(CURRENT.redis);
    await send(source, `${WRITES}|XNACK x g FAIL IDS 1 3`);
    expect(await importLive()).toBe(true);
    expect(await target.line('XAUTOCLAIM x g d 3600000 0 JUSTID')).toEqual(['0-0', ['3-0'], []]);
  });

  test('a hash from before ziplists is refused with the advice to let Redis convert it', async () => {
    const { folder, target, print } = await setUp(CURRENT.redis);
    writeFileSync(join(folder, 'old.rdb'), 'REDIS0003\xfe\0\x09\x01h\x07\x01\x01f\x01\0v\xff\xff', 'latin1');
    await expect(importRedisFile(join(folder, 'old.rdb'), at(target), print)).rejects.toMatchObject({
      cure: expect.stringContaining('load it with a current Redis'),
    });
  });

  test('a file from before checksums is whole', async () => {
    const { folder, target, print } = await setUp(CURRENT.redis);
    writeFileSync(join(folder, 'old.rdb'), 'REDIS0003\xfe\0\xfd\xff\xff\xff\x7f\0\x01k\x01v\xff', 'latin1');
    expect(await importRedisFile(join(folder, 'old.rdb'), at(target), print)).toBe(true);
    expect(await send(target, 'GET k|EXPIRETIME k')).toEqual(['v', 2 ** 31 - 1]);
  });
});
