// Runs tiers or areas of the tests as one queue, chosen by the names of their files (CONTRIBUTING.md). Further arguments go to vitest.
//
//   node scripts/run-tests.js fast|doors|models|servers|nodes|release|redis|cql|postgres|cluster ... [--maxWorkers=1 ...]
import { spawnSync } from 'node:child_process';
import { readdirSync, rmSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { END_TO_END_AREAS, MODELS } from './test-areas.js';
import { summarize } from './test-summary.js';

const END_TO_END = new RegExp(`^test/(${END_TO_END_AREAS.join('|')})/`);
const RELEASE = /\.release\.test\.ts$/;
const NOT_FAST = /\.(pg|redis|slow)\.test\.ts$/;
/** The end-to-end tests of `npm test`. They need nothing but Node.js, and take each door through a failover. */
const DOOR_TIER = [
  'cluster/failover',
  'cql/failover',
  'postgres-servers/embedded',
  'cluster/clocks',
  'package/testing-example',
  'upgrades/released-surface',
].map((name) => `test/${name}.test.ts`);
const DOORS = {
  redis: /^src\/(doors|clients|transfer)\/redis\/|^test\/redis\//,
  cql: /^src\/((doors|clients)\/cql|transfer\/cassandra)\/|^test\/cql\//,
  postgres: /^src\/((doors|clients)\/postgres|pg)\/|^test\/postgres-|\.pg\.test\.ts$/,
};
const SELECTIONS = {
  // Every file is in one of these six tiers.
  fast: (file) => !END_TO_END.test(file) && !NOT_FAST.test(file),
  doors: (file) => DOOR_TIER.includes(file),
  models: (file) => MODELS.includes(file),
  servers: (file) => !END_TO_END.test(file) && NOT_FAST.test(file) && !MODELS.includes(file),
  nodes: (file) => END_TO_END.test(file) && !DOOR_TIER.includes(file) && !RELEASE.test(file),
  release: (file) => RELEASE.test(file),
  // And in one of these areas.
  ...Object.fromEntries(Object.entries(DOORS).map(([name, pattern]) => [name, (file) => pattern.test(file)])),
  cluster: (file) => !Object.values(DOORS).some((pattern) => pattern.test(file)),
};

const words = process.argv.slice(2);
const firstOther = words.findIndex((word) => !Object.hasOwn(SELECTIONS, word));
const names = words.splice(0, firstOther < 0 ? words.length : firstOther);
if (names.length === 0) {
  console.error(`run-tests: name some of ${Object.keys(SELECTIONS).join(', ')}`);
  process.exit(2);
}
process.chdir(fileURLToPath(new URL('..', import.meta.url)));
const all = ['src', 'console', 'sim', 'scripts', 'test']
  .flatMap((folder) => readdirSync(folder, { recursive: true }).map((file) => `${folder}/${file}`))
  .filter((file) => file.endsWith('.test.ts'));
const missing = [...DOOR_TIER, ...MODELS].find((file) => !all.includes(file));
if (missing !== undefined) throw new Error(`${missing} is gone: correct DOOR_TIER or MODELS`);

const files = all.filter((file) => names.some((name) => SELECTIONS[name](file)));
const report = `coverage/${names.join('-')}.json`;
rmSync(report, { force: true });
// Two clusters keep two cores busy. A third would only add its idle nodes' work, and make all of them miss their timeouts.
const isLimited = files.some((file) => END_TO_END.test(file)) && !words.some((word) => word.startsWith('--maxWorkers'));
const flags = [...(isLimited ? ['--maxWorkers=2'] : []), ...words];
const env = { ...process.env, TEST_REPORT: report };
// With it, Node.js parses all its root certificates at each start, of which the tests have thousands. Only release tests reach a registry.
if (!files.some((file) => RELEASE.test(file))) delete env.NODE_EXTRA_CA_CERTS;
const { status } = spawnSync(process.execPath, ['node_modules/vitest/vitest.mjs', 'run', ...flags, ...files], {
  stdio: 'inherit',
  env,
});
process.exit(summarize(report) && status === 0 ? 0 : 1);
