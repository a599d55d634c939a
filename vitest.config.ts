import { spawnSync } from 'node:child_process';
import { defineConfig } from 'vitest/config';
import { boundImports } from './scripts/bound-imports.js';
import { END_TO_END_FOLDERS, MODELS } from './scripts/tests/suite.js';
import { LongestFirst, ResultsReporter } from './scripts/tests/vitest-parts.js';
import { DEADLINE_MS } from './test/support/deadline.ts';

const END_TO_END = END_TO_END_FOLDERS.map((folder) => `test/${folder}/*.test.ts`);

/** They put something in the place of a module or of the timers, or measure the heap, which have to be theirs alone then. */
const ALONE = [
  'src/cli/demo/watchdog.test.ts',
  'src/doors/**/kept-memory.test.ts',
  'src/doors/common/door-cache.test.ts',
  'src/node/system/metronome.test.ts',
  'src/node/node-drain.test.ts',
  'src/node/open-store.test.ts',
  'src/pg/group/activity.test.ts',
  'src/pg/server/unknown-room.pg.test.ts',
];

/** The programs of the newest PostgreSQL that comes with its clients. Those of the gateway's tests that depend on the version run a second time with them, or are skipped. */
const NEWEST_POSTGRES = process.env['NEWEST_POSTGRES_BIN'] ?? '';
const GATEWAY = [
  'test/postgres-gateway/{functions,own-work,pipelines,pooling,session-state,subscription-guard,users}.test.ts',
];

/** On the system's PostgreSQL these run in a database with its extensions (test/support/furnished-database.ts). */
const WITH_EXTENSIONS = ['test/postgres-gateway/{as-plain,functions,session-state}.test.ts'];
const FURNISHED = { TEST_POSTGRES_FURNISHED: '1' };

/** These run a second time, with the sockets and the TLS of systems other than Linux. */
const OVER_SOCKETS = [
  'src/node/tls/{tls,client-authority,renewal}.test.ts',
  'src/node/{proxy-gate,system/real-network}.test.ts',
  'src/doors/redis/connection/connection.test.ts',
];
const PORTABLE = 'test/support/portable-sockets.ts';

/** A slow machine needs longer than vitest's second to reach a state. */
const expect = { poll: { timeout: 30_000 } };

const endToEnd = {
  setupFiles: ['test/support/logs-on-failure.ts', 'test/support/calm-commands.ts'],
  expect: { poll: { timeout: DEADLINE_MS } },
  testTimeout: 600_000,
  hookTimeout: 300_000,
};

/**
 * With its usual sizes, V8 keeps marking a heap that holds all our modules. It also does so whenever buffers have grown a little, unless
 * they count towards the heap's own limit. Its flags differ between versions, so only those that this one takes are used.
 */
const FEWER_COLLECTIONS = [
  '--min-semi-space-size=32',
  '--max-semi-space-size=32',
  '--initial-old-space-size=1024',
  '--external-memory-accounted-in-global-limit',
].filter((flag) => spawnSync(process.execPath, [flag, '--eval', '0']).status === 0);

const SEEDED = 'test/support/seeded-properties.ts';

/** Runs before all others: it allows no failed request, and beside another cluster two cores starve its nodes. */
const NINE_NODES = 'test/cluster/growth.test.ts';

/** Where scripts/tests/run-files.js reads them. */
const RESULTS = process.env['TEST_RESULTS'];

// For the tests' own processes and for the nodes that they start (src/base/link/link.ts).
process.env['TEST_FOLKMOOT_SPOIL_LENT_BYTES'] = '1';

const plugins = [boundImports()];

export default defineConfig({
  test: {
    // Also on a machine with two cores, for which vitest would use one process. Tests of real servers mostly wait; those of whole clusters do
    // not, and run two at a time (scripts/tests/run-files.js).
    maxWorkers: 3,
    // Otherwise each project of each run transforms the same sources again.
    fsModuleCache: true,
    sequence: { sequencer: LongestFirst },
    reporters: ['default', ...(RESULTS === undefined ? [] : [new ResultsReporter(RESULTS)])],
    projects: [
      {
        test: {
          name: 'unit',
          include: ['src/**/*.test.ts', 'console/**/*.test.ts', 'scripts/**/*.test.ts', 'test/*/*.test.ts'],
          exclude: [...ALONE, ...END_TO_END, ...MODELS],
          environment: 'node',
          expect,
          setupFiles: [SEEDED],
          testTimeout: 120_000,
          hookTimeout: 120_000,
          // Loading the same modules for every file took a third of the processor time of all unit tests.
          isolate: false,
          execArgv: FEWER_COLLECTIONS,
        },
      },
      { test: { name: 'unit-alone', include: ALONE, environment: 'node', expect, testTimeout: 120_000 } },
      {
        test: { name: 'portable-sockets', include: OVER_SOCKETS, setupFiles: [PORTABLE], expect, testTimeout: 120_000 },
      },
      {
        test: {
          name: 'sim',
          include: ['sim/**/*.test.ts'],
          exclude: [...MODELS],
          environment: 'node',
          expect,
          testTimeout: 300_000,
        },
      },
      { test: { name: 'models', include: [...MODELS], setupFiles: [SEEDED], testTimeout: 600_000 } },
      { test: { ...endToEnd, name: 'end-to-end', include: END_TO_END, exclude: [NINE_NODES, ...WITH_EXTENSIONS] } },
      { test: { ...endToEnd, name: 'extensions', include: WITH_EXTENSIONS, env: FURNISHED } },
      { test: { ...endToEnd, name: 'nine-nodes', include: [NINE_NODES] } },
      {
        test: {
          name: 'newest-postgres',
          include: GATEWAY,
          env: { TEST_POSTGRES_BIN: NEWEST_POSTGRES, ...FURNISHED },
          environment: 'node',
          expect,
          testTimeout: 300_000,
          hookTimeout: 120_000,
        },
      },
    ].map(({ test }) => ({ plugins, test: { ...test, sequence: { groupOrder: test.name === 'nine-nodes' ? 1 : 2 } } })),
    coverage: { provider: 'v8', include: ['src/**/*.ts'], exclude: ['src/**/*.test.ts', 'src/**/*.test-support.ts'] },
  },
});
