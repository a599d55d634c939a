// Where .ci/install puts the programs that tests find by the environment (test/support/probes.ts), and where tests keep their data.
import { existsSync, statfsSync } from 'node:fs';
import { delimiter } from 'node:path';

/** Outside the clone, which the unprivileged user who runs some of them may not be able to read. */
const PLACES = {
  REDIS_8_BIN: '/tmp/folkmoot-redis/bin/redis-server',
  VALKEY_9_BIN: '/tmp/folkmoot-valkey/bin/valkey-server',
  RCLONE_BIN: '/tmp/folkmoot-rclone/bin/rclone',
};
const RELEASE_PLACES = {
  NEWEST_POSTGRES_BIN: '/tmp/folkmoot-postgres-18/bin',
  KEYCLOAK: '/tmp/folkmoot-keycloak',
  APPLICATIONS: '/tmp/folkmoot-applications',
};
const RELEASE_TOOLS = ['helm', 'compose', 'kubernetes'].map((name) => `/tmp/folkmoot-${name}/bin`);

const MEMORY_FOLDER = '/dev/shm';
const MEMORY_BYTES_MIN = 10e9;

/** The variables for those that are there. */
export function installedPrograms() {
  return present(PLACES);
}

/** Only whole areas and releases use these, so that CI takes the same time wherever they happen to be installed. */
export function releasePrograms() {
  return { ...present(RELEASE_PLACES), PATH: [process.env['PATH'], ...RELEASE_TOOLS].join(delimiter) };
}

/**
 * A killed process keeps what it has written, synced or not. So tests show the same in memory, where they do not wait for each
 * other's syncs. `npm test` and the torture run on the disk.
 * @returns {Record<string, string>}
 */
export function inMemory() {
  if (process.env['TMPDIR'] || !existsSync(MEMORY_FOLDER)) return {};
  const { bavail, bsize } = statfsSync(MEMORY_FOLDER);
  return bavail * bsize > MEMORY_BYTES_MIN ? { TMPDIR: MEMORY_FOLDER } : {};
}

/** @param {Record<string, string>} places */
function present(places) {
  return Object.fromEntries(Object.entries(places).filter(([name, path]) => !process.env[name] && existsSync(path)));
}
