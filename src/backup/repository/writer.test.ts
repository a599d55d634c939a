/** A writer that stalls for longer than its lease, while another one takes over. */
import { mkdtempSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Envelope } from './envelope.ts';
import { Files, objectName, sealsAmong } from './files.ts';
import { FolderTarget } from './folder-target.ts';
import { wrongTimes } from './order.ts';
import { parseRetention } from './retention.ts';
import type { NewSeal } from './types.ts';
import { Writer } from './writer.ts';

function newFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'folkmoot-writer-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return folder;
}

async function sealsIn({ target }: Files) {
  return sealsAmong([...(await target.list('seals')).keys()]);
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
  slow.names = async (name, after, count_max) => {
    const found = await target.names(name, after, count_max);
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
  expect(await sealsIn(old.files)).toEqual([]);
});

test('a restore point that arrives after the next writer has begun is not reported as saved', async () => {
  const folder = newFolder();
  const [slow, target] = [new FolderTarget(folder), new FolderTarget(folder)];
  const old = await takeOver(slow);
  const full = await old.storeFull(10);
  const parent = await old.writer.commit(full);
  slow.write = async (name, bytes) => {
    if (name.startsWith('seals/')) await takeOver(target);
    await target.write(name, bytes);
  };
  await expect(old.writer.commit({ ...full, parent })).rejects.toMatchObject({ code: 'BACKUP_IN_USE' });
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
  expect(await sealsIn(files)).toHaveLength(2);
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
  slow.names = async (name, after, count_max) => {
    const found = await target.names(name, after, count_max);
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
  expect(await sealsIn(first.files)).toMatchObject([{ name: good.name }]);
});

test('a claim that is being renewed holds, although its clock is far from ours', async () => {
  const target = new FolderTarget(newFolder());
  const { files, writer } = await takeOver(target);
  await writer.saveProgress('chain', 'half');
  await files.putJson('writer', { id: 'other', host: 'elsewhere', pid: 1, time_ms: 1 });
  await expect(Writer.open(files, 'one')).rejects.toThrow('process 1 on elsewhere');
});

/** As releases before 0.5 name them. They begin no epoch. */
function storeEarlierSeal(files: Files, chain: string, number: number, time_ms: number): Promise<void> {
  return files.putJson(`seals/${chain}/0000000${number}-${time_ms}-0123abcd`, { clusterId: 'one' });
}

test('one whose successor has come and gone leaves no seal that looks like a wrong clock', async () => {
  const target = new FolderTarget(newFolder());
  const old = await takeOver(target);
  const full = await old.storeFull(10);
  const parent = await old.writer.commit({ ...full, parent: await old.writer.commit(full) });
  const next = await takeOver(target);
  await next.writer.commit(await next.storeFull(20));
  await next.writer.close();
  const late = old.writer.commit({ ...full, parent, time_ms: 600_000 });
  await expect(late).rejects.toMatchObject({ code: 'BACKUP_IN_USE' });
  expect(wrongTimes(await sealsIn(old.files), Date.now())).toEqual([]);
});

test('one that has ended while its folder was away does not keep its own process out', async () => {
  const folder = newFolder();
  const { files, writer } = await takeOver(new FolderTarget(folder));
  renameSync(folder, `${folder}.away`);
  await writer.close();
  renameSync(`${folder}.away`, folder);
  const next = await Writer.open(new Files(new FolderTarget(folder), new Envelope(undefined)), 'one');
  await expect(Writer.open(files, 'one')).rejects.toMatchObject({ code: 'BACKUP_IN_USE' });
  await next.close();
});

test('keys that may not delete are not tried on the epoch of every backup so far', async () => {
  const target = new FolderTarget(newFolder());
  for (let epoch = 1; epoch <= 40; epoch++) await target.write(`writers/${epoch}.0a`, Buffer.alloc(0));
  let refused = 0;
  target.remove = () => Promise.reject(new Error(`refusal ${++refused}`));
  await (await Writer.open(new Files(target, new Envelope(undefined)), 'one')).close();
  expect(refused).toBeLessThan(20);
});

test('a mark that could not be removed does not keep its own writer from sealing', async () => {
  const target = new FolderTarget(newFolder());
  const { files, writer, storeFull } = await takeOver(target);
  const full = await storeFull(10);
  await files.put(objectName(full.chain, 'left'), Buffer.from('x'));
  const remove = target.remove.bind(target);
  target.remove = (name) => (name.startsWith('writers/') ? Promise.reject(new Error('busy')) : remove(name));
  await writer.removeUnsealed(full.parts['text']?.objects ?? []);
  expect(await writer.commit(full)).toMatchObject({ number: 1 });
});

/** The folder is still listed but answers ENOENT, as on a share that is away. */
function takeAway(path: string): void {
  renameSync(path, join(newFolder(), 'aside'));
  symlinkSync('away', path);
}

test('seals that cannot be listed for a while do not cost their backups the data', async () => {
  const target = new FolderTarget(newFolder());
  const { writer, storeFull } = await takeOver(target);
  await writer.commit(await storeFull(10));
  takeAway(join(target.location, 'seals'));
  const failure = await writer.removeUnsealed([]).catch((error: unknown) => error);
  expect((await target.list('data')).size).toBe(1);
  expect(failure).toMatchObject({ code: 'BACKUP_TARGET_REFUSED' });
});

test('data that cannot be listed for a while does not cost a new backup its seal', async () => {
  const folder = newFolder();
  const [failing, target] = [new FolderTarget(folder), new FolderTarget(folder)];
  const { files, writer, storeFull } = await takeOver(failing);
  const full = await storeFull(10);
  failing.write = async (name, bytes) => {
    await target.write(name, bytes);
    if (name.startsWith('seals/')) takeAway(join(folder, 'data', full.chain));
  };
  const failure = await writer.commit(full).catch((error: unknown) => error);
  expect(await sealsIn(files)).toHaveLength(1);
  expect(failure).toMatchObject({ code: 'BACKUP_TARGET_REFUSED' });
});

test('a late seal of an earlier release in a closed chain does not stop every later writer', async () => {
  const target = new FolderTarget(newFolder());
  const { files, writer, storeFull } = await takeOver(target);
  const old = await writer.commit(await storeFull(10));
  const full = await storeFull(20);
  const parent = await writer.commit({ ...full, parent: await writer.commit(full) });
  await writer.commit({ ...full, parent });
  await storeEarlierSeal(files, old.chain, 2, 15);
  await expect(writer.prune(parseRetention('within=0'))).rejects.toMatchObject({ code: 'BACKUP_IN_USE' });
  const next = await takeOver(target);
  const { name } = await next.writer.commit(await next.storeFull(30));
  expect((await sealsIn(files)).at(-1)).toMatchObject({ name });
});
