// What CI runs after `npm test`. The stages follow each other, so that none takes the processor from another, and all run even if one fails.
import { fileURLToPath } from 'node:url';
import { changedFiles } from './tests/by-change.js';
import { inMemory } from './tests/programs.js';
import { runFiles } from './tests/run-files.js';
import { runScript, stepEnded } from './tests/steps.js';
import { allTestFiles, tierOf } from './tests/suite.js';

process.chdir(fileURLToPath(new URL('..', import.meta.url)));
const files = [...allTestFiles().filter((file) => tierOf(file) === 'always'), ...changedFiles()];
const began_ms = performance.now();
const results = [
  stepEnded(`${files.length} test files`, runFiles(files, { env: inMemory() }).isPassed, began_ms),
  // In these seeds, reads may also fail for a while.
  await runScript('sim --pinned --from=4100000000 --seeds=100'),
  await runScript('torture --minutes=1 --seed=3'),
];
process.exitCode = results.every(Boolean) ? 0 : 1;
