import { existsSync, mkdtempSync, readSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { silentLogger } from '../base/log.ts';
import { openStore } from './open-store.ts';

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
