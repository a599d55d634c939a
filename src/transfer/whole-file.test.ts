import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { writeWhole } from './whole-file.ts';

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'folkmoot-whole-'));
});
afterEach(() => rmSync(folder, { recursive: true }));

const rightsOfOthers = (): number[] => readdirSync(folder).map((name) => statSync(join(folder, name)).mode & 0o077);

test('other accounts can read an export neither while it is written nor afterwards', async () => {
  await writeWhole(join(folder, 'shop.sql'), async (temporary) => {
    await writeFile(temporary, 'rows', { mode: 0o644 });
    expect(rightsOfOthers()).toEqual([0]);
  });
  expect([readdirSync(folder), rightsOfOthers()]).toEqual([['shop.sql'], [0]]);
});

test.each(['SIGINT', 'SIGTERM', 'SIGHUP'] as const)('%s ends an export and leaves nothing behind', async (signal) => {
  const script = `
    import { writeFile } from 'node:fs/promises';
    import { writeWhole } from ${JSON.stringify(new URL('./whole-file.ts', import.meta.url).href)};
    await writeWhole(process.argv[1], async (temporary, stop) => {
      await writeFile(temporary, 'rows');
      stop.addEventListener('abort', () => console.error('told to stop'));
      console.log('writing');
      await new Promise(() => setInterval(() => undefined, 1_000));
    });`;
  const child = spawn(process.execPath, ['--input-type=module', '--eval', script, join(folder, 'shop.sql')]);
  onTestFinished(() => void child.kill('SIGKILL'));
  const said = text(child.stderr);
  await once(child.stdout, 'data');
  child.kill(signal);
  expect(await once(child, 'exit')).toEqual([null, signal]);
  expect([readdirSync(folder), await said]).toEqual([[], 'told to stop\n']);
});
