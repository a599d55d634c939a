import { existsSync, mkdirSync, mkdtempSync, readFileSync, readSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { silentLogger } from '../base/log.ts';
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

it('a store with an unreadable sector is put aside if there are peers to rebuild it from', async () => {
  const root = mkdtempSync(join(tmpdir(), 'folkmoot-store-'));
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  const folder = join(root, 'store');
  const first = await openStore(folder, true, silentLogger);
  await first.store.write([], [], [['key', Buffer.from('value')]]);
  await first.store.close();

  failNextRead();
  await expect(openStore(folder, false, silentLogger)).rejects.toMatchObject({ code: 'UNRECOVERABLE' });
  failNextRead();
  const { store } = await openStore(folder, true, silentLogger);
  expect([store.get('key'), existsSync(`${folder}.damaged/data.mdb`)]).toEqual([undefined, true]);
  await store.close();
});

/** A data folder with a store in `name` that is too large to be checked at a start, and has one damaged value. */
async function damagedLargeStore(name: string): Promise<string> {
  const root = mkdtempSync(join(tmpdir(), 'folkmoot-store-'));
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  mkdirSync(join(root, 'wal'));
  const { store } = await openStore(join(root, name), false, silentLogger);
  await store.write([], [], [['large', Buffer.alloc(40_000_000, 'value')]]);
  // The size that counts is that of the last two transactions.
  await store.write([], [], [['small', Buffer.from('1')]]);
  await store.close();
  const file = readFileSync(join(root, name, 'data.mdb'));
  file[file.indexOf('valuevalue')] = 0;
  writeFileSync(join(root, name, 'data.mdb'), file);
  return root;
}

it('a recovery checks a large store, and so does the start that follows damage', async () => {
  const root = await damagedLargeStore('store');
  await expect(surveyFolder(root, 1)).rejects.toThrow('the metadata in the folder');
  const { store } = await openStore(join(root, 'store'), false, silentLogger);
  await store.close();
  expect(store.damaged).toEqual([{ lo: 'large', hi: 'large\0' }]);
}, 60_000);

it('spare replicas are checked however large they are', async () => {
  const spares = await sparesIn(await damagedLargeStore('store.spare'), silentLogger).open(false);
  await spares?.close();
  expect(spares?.damaged).toEqual([{ lo: 'large', hi: 'large\0' }]);
}, 60_000);
