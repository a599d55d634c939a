import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { FolderTarget } from '../repository/folder-target.ts';
import { objectsOf, repositoryOn } from '../repository/repository.ts';
import { parseRetention } from '../repository/retention.ts';
import type { NewSeal, ObjectRef, Seal } from '../repository/types.ts';
import { type FeedTuning, TargetFeed } from './target-feed.ts';

const ALL = { time_ms: Number.POSITIVE_INFINITY, generation: 0 };
const NEWEST_ONLY = parseRetention('within=0');

/** Seals are dated 1, 2, 3 and so on, and `next` names them by that. */
async function rig(tuning: Partial<FeedTuning> = {}) {
  const target = new FolderTarget(mkdtempSync(join(tmpdir(), 'folkmoot-feed-')));
  const repository = await repositoryOn(target, undefined, { create: true });
  let writer = await repository.openWriter('one');
  onTestFinished(() => writer.close().then(() => rmSync(target.location, { recursive: true })));
  const feed = new TargetFeed(repository, { silence_ms: 0, ...tuning });
  let time_ms = 0;
  return {
    target,
    feed,
    prune: () => writer.prune(NEWEST_ONLY),
    async takeOver() {
      await writer.close();
      writer = await repository.openWriter('one');
    },
    async seal(parent: Seal | null, more: Partial<NewSeal> = {}) {
      time_ms += 1;
      const chain = parent?.chain ?? writer.newChain(time_ms);
      const object = await repository.put(chain, 'any', Buffer.alloc(10));
      const parts = {
        tablets: { objects: [object], detail: { version: 1 } },
        sql: { objects: [object, object], detail: { hasBase: true, contents: [{ archive: 'base' }, { lsn: '1' }] } },
      };
      return writer.commit({ chain, parent, time_ms, pause_ms: 0, parts, ...more });
    },
    async next(after: Seal | null, limits = {}) {
      const stretch = await feed.next(after?.name ?? null, { ...ALL, ...limits });
      if (stretch === null) return null;
      const from = stretch.isCopy ? null : (after?.name ?? null);
      expect(await feed.again(from, stretch.seals.at(-1)?.name ?? '')).toEqual(stretch);
      return `${stretch.isCopy ? 'copy ' : ''}${stretch.seals.map((seal) => seal.time_ms)}`;
    },
  };
}

test.each([{ seals_max: 2 }, { bytes_max: 60 }])('a backlog comes in parts, and a copy whole: %j', async (tuning) => {
  const { seal, next } = await rig(tuning);
  expect(await next(null)).toBeNull();
  const full = await seal(null);
  const last = await seal(await seal(await seal(await seal(full))));
  expect([await next(null), await next(full), await next(last)]).toEqual(['copy 1,2,3,4,5', '2,3', null]);
  expect([await next(null, { time_ms: 0 }), await next(full, { time_ms: 2 })]).toEqual(['copy 1', '2']);
  expect([await next(null, { generation: 1 }), await next(full, { generation: 1 })]).toEqual([null, null]);
});

test('an empty poll is one request', async () => {
  const { target, seal, next } = await rig({ silence_ms: 3_600_000 });
  const full = await seal(null);
  const last = await seal(full);
  await next(full);
  const requests = [vi.spyOn(target, 'names'), vi.spyOn(target, 'list')];
  await next(last);
  expect(requests.map(({ mock }) => mock.calls.length)).toEqual([1, 0]);
});

test("a replaced writer's late seal is not applied, and a standby that has it copies a later moment", async () => {
  const { seal, next, takeOver } = await rig();
  const full = await seal(null);
  const late = await seal(full);
  await takeOver();
  expect([await next(full), await next(null), await next(late)]).toEqual([null, 'copy 1', null]);
  await seal(full);
  expect([await next(full), await next(late), await next(late, { time_ms: 2 })]).toEqual(['3', 'copy 1,3', null]);
});

test('a promotion gets the seal that was held back, and stops the writer', async () => {
  const { feed, seal, next, takeOver, prune } = await rig();
  const full = await seal(null);
  const last = await seal(full);
  await takeOver();
  for (const generation of [10, 9]) await feed.markPromoted({ generation, clusterId: 'two' });
  expect([await next(full), await feed.promotion()]).toEqual(['2', { generation: 10, clusterId: 'two' }]);
  await expect(seal(last)).rejects.toThrow('was promoted');
  await expect(prune()).rejects.toThrow('was promoted');
});

test('a bridge is crossed with only the log of its second seal, also after the old chain is gone', async () => {
  const { feed, seal, next, prune } = await rig();
  const old = await seal(null);
  const full = await seal(null, { previousChain: old.chain });
  const half = await seal(old, { nextChain: full.chain });
  expect([await next(old), await next(half)]).toEqual(['3', null]);
  const twin = await seal(half, { nextChain: full.chain });
  await seal(await seal(full, { twin: twin.name }));
  expect([await next(old), await next(twin, { time_ms: 4 })]).toEqual(['3,4,5,6', null]);
  expect((await feed.next(twin.name, ALL))?.seals[0]?.parts).toMatchObject({
    tablets: { objects: [] },
    sql: { objects: [{}], detail: { hasBase: false, contents: [{ lsn: '1' }] } },
  });
  expect((await feed.next(full.name, ALL))?.seals[0]?.parts['tablets']?.objects).toHaveLength(1);
  await prune();
  expect([await next(old), await next(twin)]).toEqual(['copy 2,5,6', '5,6']);
  expect(await feed.again(old.name, twin.name)).toBeNull();
});

test('a chain without a bridge is copied once it has a later moment', async () => {
  const { seal, next } = await rig();
  const [old, full] = [await seal(null), await seal(null)];
  expect([await next(old), await next(old, { time_ms: 1 })]).toEqual(['copy 2', null]);
  const last = await seal(old);
  expect(await next(last)).toBeNull();
  await seal(full);
  expect(await next(last)).toBe('copy 2,4');
});

test('a claim keeps its chain and the later ones for a day', async () => {
  const { feed, seal, prune } = await rig();
  const [a, b, c] = [await seal(null), await seal(null), await seal(null), await seal(null)];
  await feed.claim(a.name);
  await feed.claim(b.name);
  expect(await prune()).toEqual([a.chain]);
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 25 * 3_600_000 });
  onTestFinished(() => void vi.useRealTimers());
  expect(await prune()).toEqual([b.chain, c.chain]);
});

test('a standby whose chain is lost does not go back to an older one', async () => {
  const { target, seal, next } = await rig();
  await seal(null);
  const lost = await seal(null);
  await target.remove(lost.name);
  await expect(next(lost)).rejects.toThrow('only older');
  await seal(null);
  expect(await next(lost)).toBe('copy 3');
});

test('a damaged object is left behind once there is a later full backup', async () => {
  const { target, feed, seal, next } = await rig();
  const full = await seal(null);
  const last = await seal(full);
  const [object] = objectsOf(last) as [ObjectRef];
  await target.remove(object.name);
  await expect(feed.get(object)).rejects.toThrow('is missing');
  expect(await next(full)).toBe('2');
  await seal(null);
  expect([await feed.again(full.name, last.name), await next(full)]).toEqual([null, 'copy 3']);
  expect((await feed.next(full.name, { ...ALL, time_ms: 2 }))?.isCopy).toBe(false);
});

test('the seals before a damaged one are applied', async () => {
  const { target, seal, next } = await rig();
  const full = await seal(null);
  const bad = await seal(await seal(full));
  await seal(bad);
  await target.write(bad.name, Buffer.alloc(100));
  expect(await next(full)).toBe('2');
});

test('a copy that is tried again reads no seal twice', async () => {
  const { target, seal, next } = await rig();
  await seal(await seal(await seal(null)));
  await next(null);
  const reads = vi.spyOn(target, 'read');
  await next(null);
  expect(reads.mock.calls.filter(([name]) => name.startsWith('seals/'))).toEqual([]);
});

test('a promotion hears of a later full backup whose bridge will never come', async () => {
  const { seal, next } = await rig();
  const old = await seal(null);
  await seal(null, { previousChain: old.chain });
  expect([await next(old), await next(old, { isForPromotion: true, isFinal: true })]).toEqual([null, 'copy 2']);
});

test('a promotion hears of a later chain whose first seal is damaged, and not of an earlier one', async () => {
  const { target, seal, next } = await rig();
  const [earlier, own] = [await seal(null), await seal(null)];
  await target.write(earlier.name, Buffer.alloc(100));
  expect(await next(own, { isForPromotion: true })).toBeNull();
  await target.write((await seal(null)).name, Buffer.alloc(100));
  expect(await next(own)).toBeNull();
  await expect(next(own, { isForPromotion: true })).rejects.toThrow('is damaged');
});
