import { randomBytes } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { silentLogger } from '../base/log.ts';
import { writeLmdbFolder } from '../migrations/lmdb/lmdb.test-support.ts';
import { storeChange } from '../storage/ordered-store.ts';
import { openStore, sparesIn } from './open-store.ts';
import { surveyFolder } from './survey-folder.ts';
import { RealDisk } from './system/real-disk.ts';

function newFolder(): string {
  const root = mkdtempSync(join(tmpdir(), 'folkmoot-store-'));
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  return root;
}

const open = async (folder: string, canRebuild = false) => (await openStore(folder, canRebuild, silentLogger)).store;

it('a store with an unreadable sector is put aside only when it is given up, and there are peers to rebuild it from', async () => {
  const folder = join(newFolder(), 'store');
  const first = await open(folder);
  await first.write([], [], [['key', Buffer.from('value')]]);
  await first.close();
  // A bad sector cannot be made to order.
  const readFile = vi.spyOn(RealDisk.prototype, 'readFile');
  onTestFinished(() => readFile.mockRestore());
  const failNextRead = () => readFile.mockRejectedValueOnce(Object.assign(new Error('EIO: read'), { code: 'EIO' }));

  failNextRead();
  await expect(open(folder, true)).rejects.toMatchObject({ code: 'STORE_OPEN_FAILED' });
  const giveUp = (canRebuild: boolean) => openStore(folder, canRebuild, silentLogger, { givesUpUnread: true });
  failNextRead();
  await expect(giveUp(false)).rejects.toMatchObject({ code: 'UNRECOVERABLE' });
  failNextRead();
  const { store } = await giveUp(true);
  expect([store.get('key'), existsSync(`${folder}.damaged/manifest`)]).toEqual([undefined, true]);
  await store.close();
});

it('a store tells what a compaction would give back', async () => {
  const store = await open(join(newFolder(), 'store'));
  const values = Array.from({ length: 30 }, (_, at) => storeChange(`key${at}`, randomBytes(500_000)));
  await store.write([], values, []);
  await store.write([{ lo: 'key1', hi: 'key2' }], [], []);
  expect(store.garbageBytes?.()).toBeGreaterThan(1e6);
  await store.compact?.();
  expect(store.garbageBytes?.()).toBeLessThan(1e5);
  await store.close();
});

const MARK = 'the value that is damaged';

function damage(folder: string, change: (file: Buffer, at: number) => void): void {
  for (const path of readdirSync(folder).map((name) => join(folder, name))) {
    const file = readFileSync(path);
    for (let at = file.indexOf(MARK); at >= 0; at = file.indexOf(MARK, at + 1)) change(file, at);
    writeFileSync(path, file);
  }
}

/** A data folder with a store in `name` that is too large to be checked at a start, and has one damaged value. */
async function damagedLargeStore(format: 'LMDB' | 'sorted files', name: string): Promise<string> {
  const root = newFolder();
  mkdirSync(join(root, 'wal'));
  const entries = [
    ['large', Buffer.concat([Buffer.from(MARK), randomBytes(34 << 20)])],
    ['small', Buffer.from('1')],
  ] as const;
  if (format === 'LMDB') await writeLmdbFolder(join(root, name), entries);
  else {
    const store = await open(join(root, name));
    await store.write([], [], entries);
    await store.close();
  }
  damage(join(root, name), (file, at) => file.fill(0, at, at + 1));
  return root;
}

it.each(['LMDB', 'sorted files'] as const)('a survey of a store in %s changes nothing', async (format) => {
  const root = await damagedLargeStore(format, 'store');
  writeFileSync(join(root, 'store', format === 'LMDB' ? 'unchecked-starts' : '99-0.run'), '1');
  const names = () => readdirSync(root, { recursive: true, encoding: 'utf8' });
  const files = () => names().map((name) => [name, statSync(join(root, name)).mtimeMs]);
  const before = files();
  await expect(surveyFolder(root, 1)).rejects.toThrow('the metadata in the folder');
  expect(files()).toEqual(before);
});

it.each([
  ['sorted files', { lo: 'large', hi: 'large\0' }],
  ['LMDB', { lo: 'larg', hi: 'larh' }],
] as const)('spare replicas in %s are checked however large they are', async (format, range) => {
  const spares = await sparesIn(await damagedLargeStore(format, 'store.spare'), silentLogger).open(false);
  expect(spares?.damaged).toEqual([range]);
  expect(() => spares?.get('large')).toThrow('is damaged');
  expect(String(spares?.get('small'))).toBe('1');
  await spares?.close();
});

it('an LMDB file with a damaged page is put aside if there are peers, and otherwise stays', async () => {
  const folder = join(newFolder(), 'store');
  await writeLmdbFolder(
    folder,
    Array.from({ length: 500 }, (_, at) => [`small${at}`, Buffer.from(at === 250 ? MARK : 'x')]),
  );
  // The leaf loses its last entry.
  damage(folder, (file, at) => file.writeUInt16LE(file.readUInt16LE((at & ~4_095) + 20) - 2, (at & ~4_095) + 20));
  await expect(open(folder)).rejects.toMatchObject({ code: 'UNRECOVERABLE' });
  expect(readdirSync(folder)).toContain('data.mdb');
  await (await open(folder, true)).close();
  expect([readdirSync(folder), existsSync(`${folder}.damaged/data.mdb`)]).toEqual([['manifest'], true]);
});
