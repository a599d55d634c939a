/** The real runner and vitest, on small files that fail only the first time. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Progress } from './progress.js';
import { isTimeout } from './verdict.js';

function folder(): string {
  const path = mkdtempSync(join(tmpdir(), 'folkmoot-runner-'));
  onTestFinished(() => rmSync(path, { recursive: true }));
  return path;
}

function run(firstTry: string, isStrict = false) {
  const cwd = folder();
  const write = (name: string, text: string) => writeFileSync(join(cwd, name), text);
  symlinkSync(resolve('node_modules'), join(cwd, 'node_modules'));
  mkdirSync(join(cwd, 'test'));
  write('test/allowed-skips.txt', '');
  write('last', '');
  write(
    'vitest.config.mjs',
    `import { ResultsReporter } from ${JSON.stringify(resolve('scripts/tests/vitest-parts.js'))};
     export default { cacheDir: 'cache', test: { reporters: [new ResultsReporter(process.env.TEST_RESULTS)] } };`,
  );
  write(
    'a.test.ts',
    `import { existsSync, writeFileSync } from 'node:fs';
     import { expect, test } from 'vitest';
     test('always', () => {});
     if (!existsSync('tried')) { ${firstTry} }
     writeFileSync('tried', '');`,
  );
  const program = `import { runFiles } from ${JSON.stringify(resolve('scripts/tests/run-files.js'))};
    process.exitCode = runFiles(['a.test.ts'], { isStrict: ${isStrict} }).isPassed ? 0 : 1;`;
  const env = { PATH: process.env['PATH'], LAST_LINES_FILE: join(cwd, 'last') };
  const { status } = spawnSync(process.execPath, ['--input-type=module', '-e', program], { cwd, env });
  return [status, readFileSync(env.LAST_LINES_FILE, 'utf8')];
}

const HANGS = `test('hangs', () => new Promise(() => {}), 10);`;

test('a file that timed out runs once more, and is named', () => {
  expect(run(HANGS)).toEqual([0, expect.stringMatching(/^FLAKY a.test.ts timed out, and passed alone: hangs/)]);
});

test('a wrong value gets no second try, also from a poll and beside a timeout', () => {
  const lost = `test('lost', () => expect.poll(() => 499, { timeout: 100 }).toBe(500));`;
  expect(run(HANGS + lost)).toEqual([1, expect.stringMatching(/^FAILED a.test.ts: lost\n.*499/)]);
});

test('in a strict run a skip fails', () => {
  expect(run(`test.skip('absent', () => {});`, true)).toEqual([1, expect.stringContaining('must not be skipped')]);
});

test('a wait for nodes is a timeout, unless it ended on a failed comparison', () => {
  expect(isTimeout({ code: 'TIMED_OUT', cause: { name: 'Error' } })).toBe(true);
  expect(isTimeout({ code: 'TIMED_OUT', cause: { name: 'AssertionError' } })).toBe(false);
  expect(isTimeout({ name: 'ReplyError', message: 'TIMEOUT the outcome is unknown' })).toBe(false);
});

test('a release goes on with what is left, and begins anew on another source', () => {
  const path = join(folder(), 'coverage/release.json');
  new Progress(path, 'one').note('store', ['a']);
  expect(new Progress(path, 'one').left('store', ['a', 'b'])).toEqual(['b']);
  expect(new Progress(path, 'one').left('other', ['a'])).toEqual(['a']);
  expect(new Progress(path, 'two').left('store', ['a', 'b'])).toEqual(['a', 'b']);
});
