import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { commandLimit } from '../../doors/redis/collections/gathering.ts';
import { startDoors } from '../../doors/redis/door.test-support.ts';
import { ScanBookmarks } from '../../doors/redis/keys/scan-bookmarks.ts';
import { exportRdbFile } from './export-file.ts';
import { parseRedisUrl, RedisServer } from './server.ts';

test('a file has each key once, although SCAN begins a large slot again', async () => {
  const [doors, folder] = [await startDoors(3, 6), mkdtempSync(join(tmpdir(), 'folkmoot-export-'))];
  onTestFinished(async () => {
    vi.restoreAllMocks();
    await doors.stop();
    rmSync(folder, { recursive: true });
  });
  const client = await doors.single();
  const keys = Array.from({ length: 3_600 }, (_, index) => `${index % 3 === 0 ? '' : '{tag}'}key-${index}-`);
  await Promise.all(keys.map((key) => client.call('SET', key, '1')));
  const lost = vi.spyOn(ScanBookmarks.prototype, 'use').mockReturnValue(undefined);
  const asked = vi.spyOn(RedisServer.prototype, 'ask');
  const path = join(folder, 'dump.rdb');
  await exportRdbFile(parseRedisUrl(`redis://127.0.0.1:${client.socket.remotePort}/0`, 0), path, () => {});
  expect(lost).toHaveBeenCalled();
  // About a page for each tablet.
  expect(asked.mock.calls.filter(([, name]) => name === 'SCAN').length).toBeLessThan(12);
  const written = readFileSync(path, 'latin1').match(/key-\d+-/g) ?? [];
  expect([written.length, new Set(written).size]).toEqual([keys.length, keys.length]);
});

test('a collection that is too large for DUMP is read by ordinary commands', async () => {
  const [doors, folder] = [await startDoors(1, 1), mkdtempSync(join(tmpdir(), 'folkmoot-export-'))];
  const { bytes_max } = commandLimit;
  onTestFinished(async () => {
    commandLimit.bytes_max = bytes_max;
    await doors.stop();
    rmSync(folder, { recursive: true });
  });
  const client = await doors.single();
  const members = Array.from({ length: 1_000 }, (_, index) => `member-${index}-`);
  await client.call('SADD', 'large', ...members);
  commandLimit.bytes_max = 100_000;
  expect(await client.call('DUMP', 'large')).toMatch(/would hold more elements/);
  const path = join(folder, 'dump.rdb');
  await exportRdbFile(parseRedisUrl(`redis://127.0.0.1:${client.socket.remotePort}/0`, 0), path, () => {});
  expect(
    readFileSync(path, 'latin1')
      .match(/member-\d+-/g)
      ?.sort(),
  ).toEqual(members.sort());
});

test('a user exports the database that it is held to, but is refused where keys may be hidden from it', async () => {
  const [doors, folder] = [await startDoors(1, 1), mkdtempSync(join(tmpdir(), 'folkmoot-export-'))];
  onTestFinished(async () => {
    await doors.stop();
    rmSync(folder, { recursive: true });
  });
  const client = await doors.single();
  await client.last('SELECT 2|MSET open 1 hidden 2|ACL SETUSER u on >secret +@all ~* db=2');
  const [address, path] = [`redis://u:secret@127.0.0.1:${client.socket.remotePort}/2`, join(folder, 'dump.rdb')];
  const run = () => exportRdbFile(parseRedisUrl(address, 0), path, () => {});
  expect(await run()).toBe(true);
  expect(readFileSync(path, 'latin1')).toContain('hidden');
  await client.line('ACL SETUSER u resetkeys ~open');
  await expect(run()).rejects.toThrow('may not read all keys');
});
