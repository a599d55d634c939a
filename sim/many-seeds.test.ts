import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { runSeeds } from './many-seeds.ts';

test.each([
  ["process.kill(process.pid, 'SIGKILL')", 'SIGKILL'],
  ['process.exit(0)', 'code 0'],
])('a process that ends in a seed by %s fails the run, which names the seed and %s', async (end, cause) => {
  const folder = mkdtempSync(join(tmpdir(), 'folkmoot-seeds-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, 'seed-process.js');
  writeFileSync(file, `process.on('message', (seed) => (seed === 8 ? ${end} : process.send({ seed })));`);
  const ended: number[] = [];

  const run = runSeeds(
    [7, 8, 9],
    1,
    () => false,
    ({ seed }) => ended.push(seed),
    file,
  );

  await expect(run).rejects.toThrow(`the process of seed 8 ended with ${cause}`);
  expect(ended).toEqual([7]);
});
