import { expect, test } from 'vitest';
import { FullBackupWish } from './full-backup-wish.ts';

const HOUR_MS = 3_600_000;

async function endsWait(wish: FullBackupWish, newest: string): Promise<boolean> {
  const ending = new AbortController();
  setImmediate(() => ending.abort());
  return wish.wait(newest, HOUR_MS, ending.signal).then(
    () => true,
    () => false,
  );
}

test('a reminder brings no second backup after the one that was resumed', async () => {
  const wish = new FullBackupWish();
  wish.remind('old');
  expect(await endsWait(wish, 'old')).toBe(true);
  wish.remind('old');
  expect(await endsWait(wish, 'new')).toBe(false);
  const waiting = endsWait(wish, 'new');
  wish.remind('new');
  expect(await waiting).toBe(true);
  wish.make();
  expect(await endsWait(wish, 'newer')).toBe(true);
});
