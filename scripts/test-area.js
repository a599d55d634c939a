// Runs all tests of some areas, those of the release tier too, and then 1,000 fresh seeds of the simulator.
//
//   npm run test:area -- store cluster
import { fileURLToPath } from 'node:url';
import { inMemory, releasePrograms } from './tests/programs.js';
import { runFiles } from './tests/run-files.js';
import { runScript, stepEnded } from './tests/steps.js';
import { AREAS, allTestFiles, areaOf } from './tests/suite.js';

const areas = process.argv.slice(2);
if (areas.length === 0 || areas.some((area) => !AREAS.includes(area))) {
  console.error(`test:area: name some of ${AREAS.join(', ')}`);
  process.exit(2);
}
process.chdir(fileURLToPath(new URL('..', import.meta.url)));
const files = allTestFiles().filter((file) => areas.includes(areaOf(file) ?? ''));
const env = { ...releasePrograms(), ...inMemory() };
const began_ms = performance.now();
const results = [
  stepEnded(`${files.length} test files`, runFiles(files, { env }).isPassed, began_ms),
  await runScript('sim --seeds=1000'),
];
process.exitCode = results.every(Boolean) ? 0 : 1;
