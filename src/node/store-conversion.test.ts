import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { silentLogger } from '../base/log.ts';
import { StoreConversion } from './store-conversion.ts';

test('spare replicas that cannot be read are kept, and do not keep the node from starting', async () => {
  const dataFolder = mkdtempSync(join(tmpdir(), 'folkmoot-conversion-'));
  onTestFinished(() => rmSync(dataFolder, { recursive: true }));
  const spare = join(dataFolder, 'store.spare');
  mkdirSync(spare);
  symlinkSync('away', join(spare, 'data.mdb'));
  await new StoreConversion({ dataFolder, logger: silentLogger }).run({
    canRebuild: true,
    isRecovering: false,
    givesUpUnread: false,
    clusterVersion: 5,
    markSortedFiles: async () => undefined,
  });
  expect(readdirSync(spare)).toContain('data.mdb');
});
