import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Envelope } from './envelope.ts';
import { Files } from './files.ts';
import { FolderTarget } from './folder-target.ts';
import { WriterLease } from './writer-lease.ts';

/** A writer that has taken a new target. Its timer and the time of day are the test's. */
async function holder(clusterVersion: number) {
  const folder = mkdtempSync(join(tmpdir(), 'folkmoot-lease-'));
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'Date'] });
  onTestFinished(() => {
    vi.useRealTimers();
    rmSync(folder, { recursive: true });
  });
  const target = new FolderTarget(folder);
  const write = vi.spyOn(target, 'write');
  const files = new Files(target, new Envelope(undefined));
  const [cluster, warnings] = [{ clusterVersion }, [] as string[]];
  const lease = new WriterLease(files, { cluster, warn: (line) => warnings.push(line) });
  await lease.take();
  const renew = async (times: number): Promise<void> => {
    for (let count = 0; count < times; count++) {
      vi.advanceTimersByTime(10_000);
      await lease.renewing;
    }
  };
  const rival = () => new WriterLease(new Files(new FolderTarget(folder), new Envelope(undefined)), { cluster });
  return { files, write, cluster, warnings, lease, renew, rival };
}

test('a claim is renewed without writing any name twice, and leaves nothing behind', async () => {
  const { files, write, lease, renew, rival } = await holder(7);
  await renew(10);
  const names = write.mock.calls.map(([name]) => name);
  expect([names.length, new Set(names).size, (await files.target.list('renewals')).size]).toEqual([12, 12, 1]);
  await expect(rival().take()).rejects.toMatchObject({ code: 'BACKUP_IN_USE' });
  await lease.release();
  expect((await files.target.list('.')).size).toBe(0);
});

test('a claim that is no longer renewed runs out, and its successor removes its renewal', async () => {
  const { files, lease, rival } = await holder(7);
  vi.setSystemTime(Date.now() + 41_000);
  await rival().take();
  expect((await files.target.list('renewals')).size).toBe(1);
  await expect(lease.check()).rejects.toMatchObject({ code: 'BACKUP_IN_USE' });
});

test('the newest renewal counts where the keys may not delete', async () => {
  const { files, renew, rival } = await holder(7);
  vi.spyOn(files.target, 'remove').mockRejectedValue(new Error('denied'));
  await renew(12);
  await expect(rival().take()).rejects.toMatchObject({ code: 'BACKUP_IN_USE' });
});

test('the claim has the time for release 0.6 at cluster version 6, and no time that could run out after that', async () => {
  const { files, cluster, renew, rival } = await holder(6);
  await renew(6);
  expect([await files.getJson('writer'), await files.target.names('renewals', '', 1)]).toEqual([
    expect.objectContaining({ time_ms: Date.now() }),
    [],
  ]);
  await expect(rival().take()).rejects.toMatchObject({ code: 'BACKUP_IN_USE' });
  cluster.clusterVersion = 7;
  await renew(6);
  expect(await files.getJson('writer')).not.toHaveProperty('time_ms');
  await expect(rival().take()).rejects.toMatchObject({ code: 'BACKUP_IN_USE' });
});

test('renewals that fail are reported once, until one has worked', async () => {
  const { write, warnings, renew } = await holder(7);
  const refusal = new Error('too many versions');
  write.mockRejectedValueOnce(refusal).mockRejectedValueOnce(refusal);
  await renew(3);
  expect(warnings).toEqual([expect.stringMatching(/cannot be renewed.*too many versions/)]);
  write.mockRejectedValueOnce(refusal);
  await renew(1);
  expect(warnings).toHaveLength(2);
});
