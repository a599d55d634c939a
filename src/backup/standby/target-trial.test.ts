import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { NO_HISTORY } from '../../cluster/backup/schedules.ts';
import { openRepository } from '../repository/repository.ts';
import { runTrial } from './target-trial.ts';

test("a target stays another cluster's although its newest restore point is damaged", async () => {
  const target = mkdtempSync(join(tmpdir(), 'folkmoot-trial-'));
  onTestFinished(() => rmSync(target, { recursive: true }));
  const writer = await (await openRepository({ target }, { create: true })).openWriter('east');
  const seal = (time_ms: number) =>
    writer.commit({ chain: writer.newChain(time_ms), parent: null, time_ms, pause_ms: 0, parts: {} });
  await seal(1_000);
  writeFileSync(join(target, (await seal(2_000)).name), 'torn');
  await writer.close();
  const { owner } = await runTrial({ kind: 'own', options: { target }, clusterId: 'west', history: NO_HISTORY });
  expect([owner?.clusterId, existsSync(join(target, 'standby-trial'))]).toEqual(['east', false]);
});
