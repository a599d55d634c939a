import { randomBytes } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { silentLogger } from '../base/log.ts';
import { storeChange } from '../storage/ordered-store.ts';
import { openStore, sparesIn } from './open-store.ts';
import { surveyFolder } from './survey-folder.ts';

// A bad sector cannot be made to order.
vi.mock('node:fs', async (original) => {
  const fs = await original<typeof import('node:fs')>();
  return { ...fs, readSync: vi.fn(fs.readSync) };
});

function failNextRead(): void {
  vi.mocked(readSync).mockImplementationOnce(() => {
    throw Object.assign(new Error('EIO: i/o error, read'), { code: 'EIO' });
  });
}

function newFolder(): string {
  const root = mkdtempSync(join(tmpdir(), 'folkmoot-store-'));
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  return root;
}

async function openAt(version: number, folder: string, canRebuild = false, failed?: (error: Error) => void) {
  const { store, format } = await openStore(folder, canRebuild, silentLogger, failed && { failed });
  await format.useVersion(version);
  return store;
}

it('a store with an unreadable sector is put aside only when it is given up, and there are peers to rebuild it from', async () => {
  const folder = join(newFolder(), 'store');
  const first = await openAt(4, folder);
  await first.write([], [], [['key', Buffer.from('value')]]);
  await first.close();

  failNextRead();
  await expect(openAt(4, folder, true)).rejects.toMatchObject({ code: 'STORE_OPEN_FAILED' });
  const giveUp = (canRebuild: boolean) => openStore(folder, canRebuild, silentLogger, { givesUpUnread: true });
  failNextRead();
  await expect(giveUp(false)).rejects.toMatchObject({ code: 'UNRECOVERABLE' });
  failNextRead();
  const { store, format } = await giveUp(true);
  await format.useVersion(4);
  expect([store.get('key'), existsSync(`${folder}.damaged/data.mdb`)]).toEqual([undefined, true]);
  expect(readdirSync(folder)).toEqual(['data.mdb', 'lock.mdb']);
  await store.close();
});

it.each([
  [4, ['data.mdb', 'lock.mdb']],
  [5, ['manifest']],
])('spare replicas get the store of cluster version %i', async (version, names) => {
  const root = newFolder();
  await (await sparesIn(root, silentLogger).open(true, version))?.close();
  expect(readdirSync(join(root, 'store.spare'))).toEqual(names);
});

it.each([4, 5])('a store of version %i tells what a compaction would give back', async (version) => {
  const store = await openAt(version, join(newFolder(), 'store'));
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
async function damagedLargeStore(version: number, name: string): Promise<string> {
  const root = newFolder();
  mkdirSync(join(root, 'wal'));
  const store = await openAt(version, join(root, name));
  await store.write([], [], [['large', Buffer.concat([Buffer.from(MARK), randomBytes(34 << 20)])]]);
  // The size that counts is that of the last two transactions.
  await store.write([], [], [['small', Buffer.from('1')]]);
  await store.close();
  damage(join(root, name), (file, at) => file.fill(0, at, at + 1));
  return root;
}

it.each([4, 5])('a survey checks a large store of version %i, and changes nothing', async (version) => {
  const root = await damagedLargeStore(version, 'store');
  const folder = join(root, 'store');
  writeFileSync(join(folder, version === 4 ? 'unchecked-starts' : '99-0.run'), '1');
  const names = () => readdirSync(root, { recursive: true, encoding: 'utf8' }).filter((name) => !/lock/.test(name));
  const files = () => names().map((name) => [name, statSync(join(root, name)).mtimeMs]);
  const before = files();
  await expect(surveyFolder(root, 1)).rejects.toThrow('the metadata in the folder');
  expect(files()).toEqual(before);
  const { store } = await openStore(folder, false, silentLogger, { isChecked: true, isReadOnly: true });
  await store.close();
  expect(store.damaged).toEqual([{ lo: 'large', hi: 'large\0' }]);
});

it('spare replicas are checked however large they are', async () => {
  const spares = await sparesIn(await damagedLargeStore(5, 'store.spare'), silentLogger).open(false, 5);
  await spares?.close();
  expect(spares?.damaged).toEqual([{ lo: 'large', hi: 'large\0' }]);
});

it('a migration finds a damaged value, which stays an error when the old file has gone', async () => {
  const folder = join(await damagedLargeStore(4, 'store'), 'store');
  const store = await openAt(5, folder);
  await expect.poll(() => readdirSync(folder).filter((name) => !/\.(run|reserve)$/.test(name))).toEqual(['manifest']);
  expect(() => store.get('large')).toThrow('is damaged');
  expect(String(store.get('small'))).toBe('1');
  await store.close();
});

it('a migration that finds a damaged page ends the node, whose next start puts the store aside', async () => {
  const folder = join(newFolder(), 'store');
  const first = await openAt(4, folder);
  const small = Array.from({ length: 500 }, (_, at) => storeChange(`small${at}`, Buffer.from(at === 250 ? MARK : 'x')));
  await first.write([], small, [['large', Buffer.alloc(34 << 20)]]);
  await first.write([], [], [['last', Buffer.from('1')]]);
  await first.close();
  // The leaf loses its last entry.
  damage(folder, (file, at) => file.writeUInt16LE(file.readUInt16LE((at & ~4_095) + 20) - 2, (at & ~4_095) + 20));
  const failed = vi.fn();
  const second = await openAt(5, folder, true, failed);
  await expect.poll(() => failed.mock.calls).toMatchObject([[{ code: 'DATA_DAMAGED' }]]);
  await second.close();
  await (await openAt(5, folder, true)).close();
  expect([readdirSync(folder), existsSync(`${folder}.damaged/data.mdb`)]).toEqual([['manifest'], true]);
});
