// Runs test files as one queue. A file that only ran into a timeout runs once more, alone, and is named as flaky.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { availableParallelism, tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { recordDurations } from './durations.js';
import { keepForLast } from './last-lines.js';
import { installedPrograms } from './programs.js';
import { tierOf } from './suite.js';
import { verdictOf } from './verdict.js';

/** @import { FileResult } from './verdict.js' */

const VITEST = fileURLToPath(new URL('../../node_modules/vitest/vitest.mjs', import.meta.url));
const SLOWEST_SHOWN = 10;
/** More timeouts than these have a common cause, which a second try would only hide. */
const SECOND_TRIES_MAX = 3;

/**
 * @typedef {object} RunOptions
 * @property {readonly string[]} [flags] For vitest.
 * @property {Record<string, string>} [env]
 * @property {boolean} [isStrict] A skip fails, unless test/allowed-skips.txt has it.
 */

/**
 * @param {readonly string[]} files
 * @param {RunOptions} options
 * @returns {{ isPassed: boolean, passedFiles: string[] }}
 */
export function runFiles(files, options = {}) {
  // Without files, vitest would run them all.
  if (files.length === 0) return { isPassed: true, passedFiles: [] };
  const allowedSkips = options.isStrict ? new Set(readFileSync('test/allowed-skips.txt', 'utf8').split('\n')) : null;
  const { results, status } = runVitest(files, options);
  if (process.env['RECORD_DURATIONS'] === '1') recordDurations(results.filter(({ failures }) => failures.length === 0));

  // An unhandled error may name something else than one of the files.
  const named = [...new Set([...files, ...results.map(({ file }) => file)])];
  const firstTries = named.map((file) => ({ file, ...verdictOf(file, results, allowedSkips) }));
  const unpassed = firstTries.filter(({ state }) => state !== 'passed');
  const mayRepeat = unpassed.length <= SECOND_TRIES_MAX && unpassed.every(({ state }) => state === 'timed out');
  const endings = unpassed.map(({ file, why }) => ({
    file,
    why,
    ...(mayRepeat ? runAgain(file, options, allowedSkips) : { isFlaky: false, again: '' }),
  }));

  printSummary(results);
  for (const { file, why, isFlaky, again } of endings)
    tell(isFlaky ? `FLAKY ${file} timed out, and passed alone: ${why}` : `FAILED ${file}: ${why}${again}`);
  const isUnexplained = status !== 0 && unpassed.length === 0;
  if (isUnexplained) tell(`FAILED vitest: it ended with ${status}, although all files passed`);
  const failed = endings.filter(({ isFlaky }) => !isFlaky).map(({ file }) => file);
  return {
    isPassed: failed.length === 0 && !isUnexplained,
    passedFiles: isUnexplained ? [] : files.filter((file) => !failed.includes(file)),
  };
}

/** @type {(file: string, options: RunOptions, allowedSkips: ReadonlySet<string> | null) => { isFlaky: boolean, again: string }} */
function runAgain(file, options, allowedSkips) {
  const { results, status } = runVitest([file], options);
  const { state, why } = verdictOf(file, results, allowedSkips);
  return { isFlaky: state === 'passed' && status === 0, again: `\nAnd alone: ${why || `vitest ended with ${status}`}` };
}

/** @type {(files: readonly string[], options: RunOptions) => { results: FileResult[], status: number | string | null }} */
function runVitest(files, { flags = [], env: more = {} }) {
  const folder = mkdtempSync(join(tmpdir(), 'folkmoot-results-'));
  const path = join(folder, 'results.jsonl');
  writeFileSync(path, '');
  /** @type {NodeJS.ProcessEnv} */
  const env = { ...installedPrograms(), ...process.env, ...more, TEST_RESULTS: path };
  // With it, Node.js parses all its root certificates at each start, of which the tests have thousands. Only these reach a registry.
  if (!files.some((file) => file.endsWith('.release.test.ts'))) delete env['NODE_EXTRA_CA_CERTS'];
  // A file for each core. A third cluster on two cores would make all of them miss their timeouts.
  const isLimited = files.some((file) => tierOf(file) !== 'fast') && !flags.some((flag) => /^--maxWorkers/.test(flag));
  const limit = isLimited ? [`--maxWorkers=${Math.min(2, availableParallelism())}`] : [];
  const { status, signal } = spawnSync(process.execPath, [VITEST, 'run', ...limit, ...flags, ...files], {
    stdio: 'inherit',
    env,
  });
  const lines = readFileSync(path, 'utf8').split('\n').filter(Boolean);
  rmSync(folder, { recursive: true });
  return { results: lines.map((line) => JSON.parse(line)), status: status ?? signal };
}

/** @param {readonly FileResult[]} results */
function printSummary(results) {
  /** @type {(count: (result: FileResult) => number) => number} */
  const total = (count) => results.reduce((sum, result) => sum + count(result), 0);
  if (results.length > SLOWEST_SHOWN) {
    console.log(`The slowest files, of ${total(({ seconds }) => seconds)} s in all:`);
    for (const { file, seconds } of results.toSorted((a, b) => b.seconds - a.seconds).slice(0, SLOWEST_SHOWN))
      console.log(`${String(seconds).padStart(5)} s  ${file}`);
  }
  // The name of a test says what it lacks.
  for (const { file, skipped } of results.filter(({ skipped }) => skipped.length > 0))
    console.log(`skipped: ${file}: ${skipped[0]}${skipped.length > 1 ? ` [and ${skipped.length - 1} more]` : ''}`);
  const failed = total(({ failures }) => new Set(failures.map(({ test }) => test)).size);
  console.log(
    `${total(({ passed }) => passed)} passed, ${failed} failed, ${total(({ skipped }) => skipped.length)} skipped`,
  );
}

/** @param {string} text */
function tell(text) {
  console.error(text);
  keepForLast(text);
}
