// Runs every test, in parts. What has passed on this very source is noted in coverage/release.json, so a run that was interrupted
// or has failed goes on with what is left. Here a skipped test fails. `.ci/install release` installs what the tests need.
//
//   npm run test:release                   all that is left
//   npm run test:release -- store seeds    only the parts of these names
//   npm run test:release -- --list
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { setImmediate } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { inMemory, releasePrograms } from './tests/programs.js';
import { Progress } from './tests/progress.js';
import { runFiles } from './tests/run-files.js';
import { runScript, stepEnded } from './tests/steps.js';
import { AREAS, allTestFiles, areaOf } from './tests/suite.js';

/** More rounds than CI has the time for. */
const THOROUGH = { FAILOVER_ROUNDS: '10', DIFFERENTIAL_COMMANDS: '70000', PIPELINE_SESSIONS: '5000' };

/**
 * @typedef {object} Part
 * @property {string} name
 * @property {readonly string[]} items Each is noted when it has passed.
 * @property {(left: string[], note: (passed: string[]) => void) => Promise<boolean>} run
 */

process.chdir(fileURLToPath(new URL('..', import.meta.url)));
const files = allTestFiles();
const parts = [
  scripts('check', 'check', 'test:install'),
  ...AREAS.map((area) =>
    testFiles(
      area,
      files.filter((file) => areaOf(file) === area),
    ),
  ),
  scripts('fixed-seeds', 'test:sim'),
  scripts('mutations', 'sim:mutations'),
  scripts(
    'seeds',
    ...Array.from({ length: 10 }, (_, at) => `sim --seeds=1000 #${at + 1}`),
    'sim --focus=standby --seeds=500',
    'sim --focus=bases --seeds=500',
    'sim --focus=processes --seeds=500',
  ),
  scripts('torture', 'torture --minutes=60'),
  scripts('torture-processes', 'torture --minutes=20 --processes=2'),
];

const names = process.argv.slice(2).filter((word) => word !== '--list');
if (names.some((name) => !parts.some((part) => part.name === name))) {
  console.error(`test:release: the parts are ${parts.map(({ name }) => name).join(', ')}`);
  process.exit(2);
}
const progress = new Progress('coverage/release.json', sourceId());
const wanted = process.argv.includes('--list') ? [] : parts.filter(({ name }) => !names.length || names.includes(name));
// Ctrl-C ends vitest, and this process only when it has noted the files that passed before.
process.on('SIGINT', () => process.exit(130));
for (const { name, items, run } of wanted) {
  await setImmediate();
  const [left, began_ms] = [progress.left(name, items), performance.now()];
  if (left.length === 0) continue;
  if (!stepEnded(name, await run(left, (passed) => progress.note(name, passed)), began_ms)) process.exitCode = 1;
}
for (const { name, items } of parts) {
  const { length } = progress.left(name, items);
  console.log(`${name.padEnd(12)} ${length === 0 ? 'passed' : `${length} of ${items.length} left`}`);
}

/** @type {(name: string, ...commands: string[]) => Part} What follows a `#` only tells equal commands apart. */
function scripts(name, ...commands) {
  /** @type {Part['run']} */
  const run = async (left, note) => {
    let isPassed = true;
    for (const command of left) {
      if (await runScript(command.replace(/ #\d+$/, ''), { env: releasePrograms() })) note([command]);
      else isPassed = false;
    }
    return isPassed;
  };
  return { name, items: commands, run };
}

/** @type {(name: string, items: string[]) => Part} */
function testFiles(name, items) {
  /** @type {Part['run']} */
  const run = async (left, note) => {
    const env = { ...THOROUGH, ...releasePrograms(), ...inMemory() };
    const { isPassed, passedFiles } = runFiles(left, { env, isStrict: true });
    note(passedFiles);
    return isPassed;
  };
  return { name, items, run };
}

/** Of the commit's files and of what has been changed since. */
function sourceId() {
  const outputs = [
    ['rev-parse', 'HEAD^{tree}'],
    ['diff', 'HEAD'],
    ['status', '--porcelain'],
  ].map((words) => execFileSync('git', words, { maxBuffer: 2 ** 28 }));
  return createHash('sha256').update(Buffer.concat(outputs)).digest('hex');
}
