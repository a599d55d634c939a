import { randomBytes } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, onTestFinished, test, vi } from 'vitest';
import { FileWriter } from './file-writer.ts';

const folder = mkdtempSync(join(tmpdir(), 'fm-files-'));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

test('files of any size arrive whole', async () => {
  const files = [0, 1, 2 ** 20, 5 * 2 ** 20 + 1, 0, ...Array(40).fill(8_192)].map((size) => randomBytes(size));
  const writer = new FileWriter(null);
  for (const [name, bytes] of files.entries()) {
    await writer.begin(join(folder, `${name}`), bytes.length);
    for (let at = 0; at < bytes.length; at += 30_000) await writer.append(bytes.subarray(at, at + 30_000));
  }
  await writer.finish();
  for (const [name, bytes] of files.entries()) expect(readFileSync(join(folder, `${name}`)).equals(bytes)).toBe(true);
});

test('small files do not wait for a turn of the event loop each', async () => {
  const writer = new FileWriter(null);
  let hasTurned = false;
  setImmediate(() => {
    hasTurned = true;
  });
  for (let n = 0; n < 10; n++) {
    await writer.begin(join(folder, `small-${n}`), 1);
    await writer.append(Buffer.of(n));
  }
  expect(hasTurned).toBe(false);
  await writer.finish();
});

test('a large file is synced while it is written, and small ones are not', async () => {
  const handle = await open(folder);
  await handle.close();
  const datasync = vi.spyOn(Object.getPrototypeOf(handle), 'datasync');
  onTestFinished(() => datasync.mockRestore());
  const writer = new FileWriter(null);
  for (const size of [0, 8_192, 17 * 2 ** 20]) {
    await writer.begin(join(folder, `synced-${size}`), size);
    await writer.append(Buffer.alloc(size));
  }
  await writer.finish();
  expect(datasync).toHaveBeenCalledTimes(2);
});

test('a failure of the last file fails the whole', async () => {
  const writer = new FileWriter(null);
  await writer.begin(join(folder, 'no/such/folder'), 0);
  await expect(writer.finish()).rejects.toThrow(/ENOENT/);
});
