import { chmodSync, mkdirSync, mkdtempSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { openStore } from '../open-store.ts';
import { closeToOthers } from './private-folder.ts';
import { RealDisk } from './real-disk.ts';

let folder: string;
const modeOf = (...names: string[]): string => (statSync(join(folder, ...names)).mode & 0o777).toString(8);

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'folkmoot-private-'));
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

test('what others could read is closed to them, and what belongs to another user is left alone', async () => {
  chmodSync(folder, 0o755);
  for (const name of ['wal', 'store', 'postgres']) {
    mkdirSync(join(folder, name));
    chmodSync(join(folder, name), 0o755);
    writeFileSync(join(folder, name, 'file'), 'x');
    chmodSync(join(folder, name, 'file'), 0o644);
  }
  for (const name of ['node.json', 'scrub-position']) {
    writeFileSync(join(folder, name), '{}');
    chmodSync(join(folder, name), 0o644);
  }
  await closeToOthers(folder, silentLogger);
  expect(modeOf('scrub-position')).toBe('600');
  expect([modeOf(), modeOf('wal'), modeOf('wal', 'file'), modeOf('store', 'file'), modeOf('node.json')]).toEqual([
    '711',
    '700',
    '600',
    '600',
    '600',
  ]);
  expect([modeOf('postgres'), modeOf('postgres', 'file')]).toEqual(['755', '644']);
});

test("what is not the node's stays as it is, and a log behind a link is closed, too", async () => {
  const data = join(folder, 'data');
  for (const name of ['disk', 'log', 'disk/bin']) {
    mkdirSync(join(folder, name));
    chmodSync(join(folder, name), 0o755);
  }
  for (const name of ['log/segment', 'disk/bin/program', 'disk/node.log']) {
    writeFileSync(join(folder, name), 'x');
    chmodSync(join(folder, name), 0o755);
  }
  chmodSync(join(folder, 'disk'), 0o700);
  symlinkSync(join(folder, 'disk'), data);
  symlinkSync(join(folder, 'log'), join(data, 'wal'));
  await closeToOthers(data, silentLogger);
  expect([modeOf('disk', 'bin'), modeOf('disk', 'bin', 'program'), modeOf('disk', 'node.log')]).toEqual([
    '755',
    '755',
    '755',
  ]);
  expect([modeOf('disk'), modeOf('log'), modeOf('log', 'segment')]).toEqual(['700', '700', '600']);
});

test('new files and folders of the log, the store and the rest are for their own user', async () => {
  const disk = new RealDisk();
  await disk.makeFolder(join(folder, 'wal'));
  await (await disk.create(join(folder, 'wal', 'segment'), 4_096)).close();
  await disk.replaceFile(join(folder, 'node.json'), Buffer.from('{}'));
  const { store } = await openStore(join(folder, 'store'), false, silentLogger);
  await store.close();
  expect([modeOf('wal'), modeOf('wal', 'segment'), modeOf('node.json')]).toEqual(['700', '600', '600']);
  expect([modeOf('store'), modeOf('store', 'manifest')]).toEqual(['700', '600']);
});
