// Runs one tier or area of the tests, chosen by the names of their files (CONTRIBUTING.md). Further arguments go to vitest.
//
//   node scripts/run-tests.js fast|redis|cql|postgres|cluster [--maxWorkers=1 ...]
import { spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const END_TO_END = /^test\/[^/]+$/;
const NOT_FAST = /\.(pg|redis|slow)\.test\.ts$/;
const DOORS = {
  redis: /^src\/(doors|clients|transfer)\/redis\/|^test\/(redis-|collections)/,
  cql: /^src\/((doors|clients)\/cql|transfer\/cassandra)\/|^test\/cql-/,
  postgres: /^src\/((doors|clients)\/postgres|pg)\/|^test\/(pg|postgres)-|\.pg\.test\.ts$/,
};
const SELECTIONS = {
  fast: (file) => !END_TO_END.test(file) && !NOT_FAST.test(file),
  ...Object.fromEntries(Object.entries(DOORS).map(([name, pattern]) => [name, (file) => pattern.test(file)])),
  cluster: (file) => !Object.values(DOORS).some((pattern) => pattern.test(file)),
};

const [name = '', ...rest] = process.argv.slice(2);
if (!Object.hasOwn(SELECTIONS, name)) {
  console.error(`run-tests: name one of ${Object.keys(SELECTIONS).join(', ')}`);
  process.exit(2);
}
const root = fileURLToPath(new URL('..', import.meta.url));
const files = ['src', 'console', 'sim', 'scripts', 'test']
  .flatMap((folder) => readdirSync(`${root}/${folder}`, { recursive: true }).map((file) => `${folder}/${file}`))
  .filter((file) => /(?<!\.release)\.test\.ts$/.test(file) && SELECTIONS[name](file));
// Whole clusters keep the processor busy.
const workers = name === 'fast' || rest.some((word) => word.startsWith('--maxWorkers')) ? [] : ['--maxWorkers=2'];
const vitest = ['node_modules/vitest/vitest.mjs', 'run', ...workers, ...rest, ...files];
process.exit(spawnSync(process.execPath, vitest, { cwd: root, stdio: 'inherit' }).status ?? 1);
