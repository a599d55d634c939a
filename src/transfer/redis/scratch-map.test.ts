import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Prng } from '../../base/prng.ts';
import { Request } from '../../doors/redis/protocol/request.ts';
import { KEY_BYTES_MAX } from '../../storage/ordered-store.ts';
import { AofReplay } from './aof-replay.ts';
import { NamelessDisk } from './nameless-disk.ts';
import { KEY_HEAD, ScratchMap } from './scratch-map.ts';

function useTemporaryFolder(below = ''): string {
  const folder = mkdtempSync(join(tmpdir(), 'folkmoot-scratch-'));
  vi.stubEnv('TMPDIR', join(folder, below));
  onTestFinished(() => {
    vi.unstubAllEnvs();
    vi.restoreAllMocks();
    rmSync(folder, { recursive: true });
  });
  return folder;
}

test('parts that outgrow the memory stay apart, and have no file with a name', async () => {
  const folder = useTemporaryFolder();
  const written = vi.spyOn(NamelessDisk.prototype, 'writeFile');
  const prng = new Prng(1);
  const scratch = await ScratchMap.open(2_000);
  const parts = [0, 1, 70_000].map((number) => ({ part: scratch.part(number), expected: new Map<string, string>() }));
  const randomKey = () => `${KEY_HEAD}\x01${prng.below(200)}`.padEnd(prng.pick([0, 0, 0, KEY_BYTES_MAX]), 'x');
  for (let step = 0; step < 2_000; step += 1) {
    const { part, expected } = prng.pick(parts);
    const [lo = '', hi = ''] = [randomKey(), randomKey()].sort();
    const within = [...expected.keys()].filter((key) => lo <= key && key < hi).sort();
    const scanned: string[] = [];
    part.scan(lo, hi, true, (key) => scanned.unshift(key) > 0);
    expect([part.get(lo)?.toString(), scanned, part.count(lo, hi), part.keyAt(lo, hi, 1)]).toEqual([
      expected.get(lo),
      within,
      within.length,
      within[1],
    ]);
    if (prng.chance(0.02)) {
      part.deleteRange(lo, hi);
      for (const key of within) expected.delete(key);
    }
    part.delete(hi);
    expected.delete(hi);
    part.put(lo, Buffer.from(`${step}`));
    expected.set(lo, `${step}`);
    if (step % 20 === 0) await scratch.spill();
  }
  expect(written.mock.calls.length).toBeGreaterThan(50);
  await scratch.close();
  expect(readdirSync(folder)).toEqual([]);
});

test('a TMPDIR that cannot be written is named at once', async () => {
  useTemporaryFolder('missing');
  await expect(ScratchMap.open()).rejects.toMatchObject({
    code: 'FOLDER_UNUSABLE',
    message: expect.stringContaining('missing'),
  });
});

test('short commands that write much do not wait in memory for the end of their batch', async () => {
  useTemporaryFolder();
  const written = vi.spyOn(NamelessDisk.prototype, 'writeFile');
  const replay = new AofReplay(await ScratchMap.open(50_000));
  const members = Array.from({ length: 1_000 }, (_, number) => `${number}`);
  const copies = Array.from({ length: 10 }, (_, number) => Request.of('SUNIONSTORE', `copy${number}`, 'set'));
  await replay.apply([Request.from(['SADD', 'set', ...members]), ...copies]);
  expect(written.mock.calls.length).toBeGreaterThan(copies.length);
  await replay.close();
});

test('a file that is removed under its reader is gone for it', async () => {
  useTemporaryFolder();
  const disk = new NamelessDisk();
  await disk.writeFile('file', [Buffer.from('bytes')]);
  const file = disk.openToRead('file');
  await disk.remove('file');
  await expect(file.read(0, 5)).rejects.toMatchObject({ code: 'ENOENT' });
});
