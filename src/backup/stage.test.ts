import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { StreamVersion } from '../cluster/backup/stream.ts';
import { slotKey } from '../cluster/routing/key-spaces.ts';
import { Overlay } from '../storage/overlay/overlay.ts';
import { openRepository } from './repository/repository.ts';
import { pieceOfZeros, VALUE_BYTES } from './slices.test-support.ts';
import { withStage } from './stage.ts';

test('a piece that unpacks to much is not held in memory as a whole', async () => {
  const keys = 400;
  const target = mkdtempSync(join(tmpdir(), 'folkmoot-stage-'));
  const repository = await openRepository({ target }, { create: true });
  const writer = await repository.openWriter('one');
  const flushed: number[] = [];
  const { beginFlush } = Overlay.prototype;
  const spy = vi.spyOn(Overlay.prototype, 'beginFlush').mockImplementation(function (this: Overlay, ...args) {
    flushed.push(this.bytes);
    return beginFlush.apply(this, args);
  });
  onTestFinished(async () => {
    spy.mockRestore();
    await writer.close();
    rmSync(target, { recursive: true });
  });
  const chain = writer.newChain(1);
  const objects = [await repository.put(chain, 'tablets', await pieceOfZeros(keys))];
  const parts = { tablets: { objects, detail: { version: StreamVersion.slices, tablets: [], positions: [] } } };
  const seal = await writer.commit({ chain, parent: null, time_ms: 1, pause_ms: 0, parts });
  const count = await withStage({ repository, report: () => undefined }, [seal], async (stage) =>
    stage.begin().count(slotKey(0, 0), slotKey(0, 1)),
  );
  expect(count).toBe(keys);
  expect(Math.max(...flushed)).toBeLessThan(0.75 * keys * VALUE_BYTES);
});
