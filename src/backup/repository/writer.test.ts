/** A writer that stalls for longer than its lease, while another one takes over. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Envelope } from './envelope.ts';
import { Files, objectName } from './files.ts';
import { FolderTarget } from './folder-target.ts';
import { parseRetention } from './retention.ts';
import type { NewSeal } from './types.ts';
import { Writer } from './writer.ts';

function newFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'folkmoot-writer-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return folder;
}

/** The claim of an earlier writer has run out. */
async function takeOver(target: FolderTarget) {
  await target.remove('writer');
  const files = new Files(target, new Envelope(undefined));
  const writer = await Writer.open(files, 'one');
  onTestFinished(() => writer.close());
  const storeFull = async (time_ms: number): Promise<NewSeal> => {
    const chain = writer.newChain(time_ms);
    const objects = [await files.put(objectName(chain, 'text'), Buffer.from('x'))];
    return { chain, parent: null, time_ms, pause_ms: 0, parts: { text: { objects, detail: null } } };
  };
  return { files, writer, storeFull };
}

test.each([
  ['removes unsealed objects', (writer: Writer) => writer.removeUnsealed([])],
  ['prunes', (writer: Writer) => writer.prune(parseRetention('all'))],
])('one that %s spares a backup that was sealed after it had listed the seals', async (_what, remove) => {
  const folder = newFolder();
  const [slow, target] = [new FolderTarget(folder), new FolderTarget(folder)];
  const old = await takeOver(slow);
  const next = await takeOver(target);
  const full = await next.storeFull(10);
  const finish = async (): Promise<void> => {
    await next.writer.commit(full);
    await next.writer.close();
  };
  let finished: Promise<void> | undefined;
  slow.list = async (name) => {
    const found = await target.list(name);
    if (name === 'seals') finished ??= finish();
    await finished;
    return found;
  };
  await expect(remove(old.writer)).rejects.toMatchObject({ code: 'BACKUP_IN_USE' });
  await (finished ?? finish());
  expect((await target.list('data')).size).toBe(1);
});

test('a seal that arrives after the next writer has removed its objects is taken back', async () => {
  const folder = newFolder();
  const [slow, target] = [new FolderTarget(folder), new FolderTarget(folder)];
  const old = await takeOver(slow);
  const full = await old.storeFull(10);
  slow.write = async (name, bytes) => {
    if (name.startsWith('seals/')) await (await takeOver(target)).writer.removeUnsealed([]);
    await target.write(name, bytes);
  };
  await expect(old.writer.commit(full)).rejects.toMatchObject({ code: 'BACKUP_IN_USE' });
  expect(await old.files.seals()).toEqual([]);
});

test('the progress of the next writer is not overwritten', async () => {
  const folder = newFolder();
  const old = await takeOver(new FolderTarget(folder));
  const { writer } = await takeOver(new FolderTarget(folder));
  await writer.saveProgress(writer.newChain(20), 'half');
  await expect(old.writer.saveProgress(old.writer.newChain(10), 'none')).rejects.toMatchObject({
    code: 'BACKUP_IN_USE',
  });
  expect(await writer.loadProgress()).toMatchObject({ progress: 'half' });
});

test('no backup is pruned in favour of one that has lost an object', async () => {
  const target = new FolderTarget(newFolder());
  const { files, writer, storeFull } = await takeOver(target);
  await writer.commit(await storeFull(10));
  const { chain } = await writer.commit(await storeFull(20));
  rmSync(join(target.location, 'data', chain), { recursive: true });
  await expect(writer.prune(parseRetention('within=0'))).rejects.toMatchObject({ code: 'BACKUP_DAMAGED' });
  expect(await files.seals()).toHaveLength(2);
});

test('one that stalls while it prunes spares the backup that its successor resumes and seals', async () => {
  const folder = newFolder();
  const [slow, target] = [new FolderTarget(folder), new FolderTarget(folder)];
  const old = await takeOver(slow);
  await old.writer.commit(await old.storeFull(10));
  const full = await old.storeFull(20);
  const { writer } = await takeOver(target);
  await writer.saveProgress(full.chain, 'half');
  await writer.close();
  const pruner = await takeOver(slow);
  slow.list = async (name) => {
    const found = await target.list(name);
    if (name === 'seals') await (await takeOver(target)).writer.commit(full);
    return found;
  };
  await pruner.writer.prune(parseRetention('all')).catch(() => undefined);
  expect((await target.list('data')).size).toBe(2);
});

test('nothing rests on a late seal whose objects a stalled writer is about to delete', async () => {
  const folder = newFolder();
  const [late, cleaning, target] = [new FolderTarget(folder), new FolderTarget(folder), new FolderTarget(folder)];
  const first = await takeOver(late);
  const good = await first.writer.commit(await first.storeFull(10));
  const full = await first.storeFull(20);
  late.write = async (name, bytes) => {
    const cleaner = await takeOver(cleaning);
    cleaning.remove = async (doomed) => {
      if (doomed.startsWith('data/')) {
        await target.write(name, bytes);
        const { writer } = await takeOver(target);
        expect(await writer.prune(parseRetention('within=0'))).toEqual([]);
        expect(await writer.newestFull()).toBeUndefined();
      }
      await target.remove(doomed);
    };
    await cleaner.writer.removeUnsealed([]);
  };
  await expect(first.writer.commit(full)).rejects.toMatchObject({ code: 'BACKUP_IN_USE' });
  expect(await first.files.seals()).toMatchObject([{ name: good.name }]);
});

test('a claim that is being renewed holds, although its clock is far from ours', async () => {
  const target = new FolderTarget(newFolder());
  const { files, writer } = await takeOver(target);
  await writer.saveProgress('chain', 'half');
  await files.putJson('writer', { id: 'other', host: 'elsewhere', pid: 1, time_ms: 1 });
  await expect(Writer.open(files, 'one')).rejects.toThrow('process 1 on elsewhere');
});
