import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { openRepository } from './repository.ts';
import { parseRetention } from './retention.ts';
import type { Target } from './target.ts';
import { watchedTarget } from './watched-target.ts';

test('a history is lost when only older chains are left, and not when --keep has deleted the expected one', async () => {
  const target = mkdtempSync(join(tmpdir(), 'folkmoot-history-'));
  onTestFinished(() => rmSync(target, { recursive: true }));
  const writer = await (await openRepository({ target }, { create: true })).openWriter('one');
  onTestFinished(() => writer.close());
  const full = (time_ms: number) =>
    writer.commit({ chain: writer.newChain(time_ms), parent: null, time_ms, pause_ms: 0, parts: {} });
  const [first, second, third] = [await full(10), await full(20), await full(30)];
  const open = (seal: typeof first) =>
    openRepository({ target }, { create: true, history: async () => ({ isOpened: true, seal }) });
  await writer.prune(parseRetention('within=0,last=2'));
  await open(first);
  rmSync(join(target, 'seals', third.chain), { recursive: true });
  await open(second);
  await expect(open(third)).rejects.toMatchObject({ code: 'BACKUP_HISTORY_LOST' });
});

test('a folder that vanishes before its first seal is not made anew either', async () => {
  const target = mkdtempSync(join(tmpdir(), 'folkmoot-history-'));
  const repository = await openRepository({ target }, { create: true });
  const reopen = () =>
    openRepository({ target }, { create: true, history: async () => ({ isOpened: true, seal: null }) });
  await reopen();
  rmSync(target, { recursive: true });
  await expect(repository.put('chain', 'text', Buffer.from('x'))).rejects.toMatchObject({
    code: 'BACKUP_HISTORY_LOST',
  });
  await expect(reopen()).rejects.toMatchObject({ code: 'BACKUP_HISTORY_LOST' });
  expect(existsSync(target)).toBe(false);
});

test('a target that hangs is named every minute', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const hung = { location: '/mnt/backups', read: () => new Promise(() => undefined), remove: async () => undefined };
  const told: string[] = [];
  const target = watchedTarget(hung as unknown as Target, ({ message }) => told.push(message));
  await target.remove('quick');
  void target.read('slow');
  vi.advanceTimersByTime(120_000);
  expect(told).toEqual(Array(2).fill(expect.stringContaining('/mnt/backups has not completed')));
});
