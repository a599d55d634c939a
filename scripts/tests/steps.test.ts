import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

test('the end of what a failed script printed is kept for the last lines of CI', () => {
  const cwd = mkdtempSync(join(tmpdir(), 'folkmoot-scripts-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const scripts = { good: 'echo fine', bad: 'seq 5000; echo the reason; exit 3' };
  writeFileSync(join(cwd, 'package.json'), JSON.stringify({ scripts }));
  const env = { ...process.env, LAST_LINES_FILE: join(cwd, 'last') };

  const { status } = spawnSync(process.execPath, [resolve('scripts/side-by-side.js'), 'good', 'bad'], { cwd, env });

  expect(status).toBe(1);
  const failures = readFileSync(env.LAST_LINES_FILE, 'utf8');
  expect(failures).toMatch(/^FAILED bad: exit code 3\n[\d\n]+the reason\nbad: failed/m);
  expect(failures.length).toBeLessThan(2_000);
});
