// Which tests there are, and when each runs. Every test file has one tier and one area (CONTRIBUTING.md).
import { readdirSync } from 'node:fs';

/** The folders of test/ whose files start nodes. Its other folders have what they share, and tests that run in one process. */
export const END_TO_END_FOLDERS = [
  'backup',
  'cluster',
  'cql',
  'operations',
  'package',
  'postgres-gateway',
  'postgres-servers',
  'redis',
  'security',
  'upgrades',
];

/** Long tests that only compute. */
export const MODELS = [
  'sim/backup-reshapes.slow.test.ts',
  'sim/lasting-faults.slow.test.ts',
  'sim/many-processes.slow.test.ts',
  'sim/processes.slow.test.ts',
  'sim/simulator.slow.test.ts',
  'src/cluster/placement/many-nodes.slow.test.ts',
  'src/cluster/placement/planner.slow.test.ts',
  'src/pg/group/group-model.slow.test.ts',
];

/** The end-to-end tests of `npm test`. They need nothing but Node.js, and take each door through a failover. */
const DOORS = inFolders({
  'test/cluster': 'failover clocks',
  'test/cql': 'failover',
  'test/package': 'testing-example',
  'test/postgres-servers': 'embedded',
  'test/upgrades': 'released-names',
});

/** They guard the promises, and what the simulator cannot show: PostgreSQL's supervision, TLS, real disks and real clients. */
const ALWAYS = inFolders({
  sim: 'lasting-faults.slow',
  'src/pg/group': 'group-model.slow',
  'test/backup': 'keys-rows restores samples standby-roles',
  'test/cluster': 'folder-lock forming graceful lsm-thread membership partition ports power-cut reshaping',
  'test/cql': 'node random retries',
  'test/operations': 'greedy-commands',
  'test/package': 'embedding-life package',
  'test/postgres-gateway': `as-plain clients consumers failover functions hand-over hostile lost-standby pipelines pooling
    session-state sharing statements subscription-guard users weak-commits`,
  'test/postgres-servers': 'failover kills',
  'test/redis': 'clients-node collections json order scripts search',
  'test/security': 'logins security',
  'test/upgrades': 'data-samples',
});

/** They need other people's programs or old releases, or take long. */
const RELEASE = inFolders({
  sim: 'many-processes.slow simulator.slow',
  'src/cluster/placement': 'many-nodes.slow',
  'test/backup': 'distance full-bucket histories',
  'test/cluster': 'addresses growth repeated-writes sites',
  'test/cql': 'drivers gocql python',
  'test/operations':
    'console-operations deploy-chart deploy-image.release drill findings many-connections.release memory-limit.release monitoring verify',
  'test/package': 'applications.release examples old-node',
  'test/postgres-gateway': 'keycloak',
  'test/postgres-servers': 'extensions groups-faults slot-failover upgrade',
  'test/redis': 'clients-python libraries search-libraries sentinel workers',
  'test/security': 'login-clients',
  'test/upgrades': 'killed-conversion',
});

/** The files that this module names, for the test that they all exist. */
export const NAMED_FILES = [...MODELS, ...DOORS, ...ALWAYS, ...RELEASE];

export const TIERS = /** @type {const} */ (['fast', 'doors', 'always', 'by-change', 'release']);

/** The first pattern that matches a path, of a source or of a test, gives its area. */
const AREA_PATTERNS = {
  versions: /^test\/(upgrades|(cluster|data|backup)-samples)\/|^src\/cluster\/.*(version|upgrade)/,
  backup: /^(src|src\/cli|src\/cluster|src\/pg|test|sim)\/(backup|standby)/,
  postgres: /^src\/((doors|clients|transfer)\/postgres|pg|postgres-rules)\/|^test\/postgres-/,
  redis:
    /^src\/(doors|clients|transfer)\/redis\/|^src\/doors\/common\/|^test\/redis\/|^test\/cluster\/(batching|slow-work)\./,
  cql: /^src\/((doors|clients)\/cql|transfer)\/|^test\/cql\//,
  store:
    /^src\/(raft|tablet|storage|migrations)\/|^test\/cluster\/(copied-folders|damaged-.*|full-disk.*|large-values|power-cut|recover|storage|.*-thread)\./,
  cluster: /^src\/(base|cluster|node)\/|^sim\/|^test\/(cluster|security|permissions|pre-auth)\//,
  operations: /^(src|console|deploy|examples|bin|scripts)\/|^test\/(operations|package|support)\//,
};

export const AREAS = Object.keys(AREA_PATTERNS);

/**
 * @param {string} path
 * @returns {string | undefined} Undefined for what no test runs, such as the manual.
 */
export function areaOf(path) {
  return Object.entries(AREA_PATTERNS).find(([, pattern]) => pattern.test(path))?.[0];
}

/**
 * @param {string} file
 * @returns {(typeof TIERS)[number]}
 */
export function tierOf(file) {
  if (DOORS.includes(file)) return 'doors';
  if (RELEASE.includes(file)) return 'release';
  if (ALWAYS.includes(file) || file.endsWith('.redis.test.ts')) return 'always';
  return isEndToEnd(file) || /\.(pg|slow)\.test\.ts$/.test(file) ? 'by-change' : 'fast';
}

/** @param {string} file */
export function isEndToEnd(file) {
  return END_TO_END_FOLDERS.some((folder) => file.startsWith(`test/${folder}/`));
}

/** Relative to the working directory, which is the project's. */
export function allTestFiles() {
  return ['src', 'console', 'sim', 'scripts', 'test']
    .flatMap((folder) => readdirSync(folder, { recursive: true }).map((file) => `${folder}/${file}`))
    .filter((file) => file.endsWith('.test.ts'))
    .sort();
}

/** @param {Record<string, string>} namesByFolder */
function inFolders(namesByFolder) {
  return Object.entries(namesByFolder).flatMap(([folder, names]) =>
    names.split(/\s+/).map((name) => `${folder}/${name}.test.ts`),
  );
}
