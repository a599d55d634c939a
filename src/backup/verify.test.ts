import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { StreamVersion } from '../cluster/backup/stream.ts';
import { openRepository } from './repository/repository.ts';
import type { Seal } from './repository/types.ts';
import { pieceOfZeros } from './slices.test-support.ts';
import { surveyBackup } from './survey.ts';
import { verifyChain } from './verify.ts';

test('a block that was damaged on its way to the target fails verify, as it fails a restore', async () => {
  const target = mkdtempSync(join(tmpdir(), 'folkmoot-verify-'));
  const repository = await openRepository({ target }, { create: true });
  const writer = await repository.openWriter('one');
  onTestFinished(() => writer.close().then(() => rmSync(target, { recursive: true })));
  const chain = writer.newChain(1);
  const sound = await pieceOfZeros(2);
  const spoilt = Buffer.from(sound);
  spoilt.writeUInt8(sound.readUInt8(sound.length - 10) ^ 1, sound.length - 10);
  const seals: Seal[] = [];
  for (const piece of [sound, spoilt]) {
    const objects = [await repository.put(chain, 'tablets', piece)];
    const parts = { tablets: { objects, detail: { version: StreamVersion.slices, tablets: [], positions: [] } } };
    seals.push(await writer.commit({ chain, parent: seals.at(-1) ?? null, time_ms: 1, pause_ms: 0, parts }));
  }
  const report = () => undefined;
  await expect(surveyBackup({ repository, report }, seals)).rejects.toThrow('a block has a wrong checksum');
  expect(await verifyChain(repository, await repository.seals(), report)).toMatchObject({
    intact: { number: 1 },
    problems: [expect.stringContaining('a block has a wrong checksum')],
  });
});
