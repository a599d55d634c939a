// Runs tiers or areas of the tests (scripts/tests/suite.js) as one queue. `changed` is what CI takes of the tier `by-change`.
// `--list` only prints the files, and other flags go to vitest.
//
//   node scripts/run-tests.js fast doors [--maxWorkers=1 ...]
import { fileURLToPath } from 'node:url';
import { changedFiles } from './tests/by-change.js';
import { runFiles } from './tests/run-files.js';
import { AREAS, allTestFiles, areaOf, TIERS, tierOf } from './tests/suite.js';

const NAMES = [...TIERS, 'changed', ...AREAS];

const words = process.argv.slice(2);
const firstFlag = words.findIndex((word) => word.startsWith('-'));
const names = words.splice(0, firstFlag < 0 ? words.length : firstFlag);
if (names.length === 0 || names.some((name) => !NAMES.includes(name))) {
  console.error(`run-tests: name some of ${NAMES.join(', ')}`);
  process.exit(2);
}
process.chdir(fileURLToPath(new URL('..', import.meta.url)));
const changed = names.includes('changed') ? changedFiles() : [];
const files = allTestFiles().filter(
  (file) => changed.includes(file) || names.some((name) => name === tierOf(file) || name === areaOf(file)),
);
if (words.includes('--list')) console.log(files.join('\n'));
else process.exitCode = runFiles(files, { flags: words }).isPassed ? 0 : 1;
