/**
 * What this machine has for the tests, beyond Node.js. A test that lacks something is skipped and says so in its name (`needs`).
 * `.ci/install release` installs all of it.
 */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type Binaries, type BinaryWishes, findBinaries } from '../../src/pg/server/binaries.ts';
import { findSystemUser } from '../../src/pg/server/system-user.ts';
import { needs } from './programs.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const outputs = new Map<string, string | null>();

/** What a program prints, asked once; null when it fails. */
function outputOf(program: string, ...args: readonly string[]): string | null {
  const key = [program, ...args].join('\0');
  if (!outputs.has(key)) {
    const { status, stdout } = spawnSync(program, args, { cwd: ROOT, encoding: 'utf8' });
    outputs.set(key, status === 0 ? stdout : null);
  }
  return outputs.get(key) ?? null;
}

/** Whether a program can be run with these arguments. */
export function works(program: string, ...args: readonly string[]): boolean {
  return outputOf(program, ...args) !== null;
}

function installed(path: string): string | undefined {
  return existsSync(join(ROOT, path)) ? join(ROOT, path) : undefined;
}

// Servers

function redisVersion(): number {
  return Number(/v=(\d+)\./.exec(outputOf('redis-server', '--version') ?? '')?.[1] ?? 0);
}

/** Redis 7, whose replies and error texts the door is compared with. */
export const hasRedis = (): boolean => redisVersion() === 7;
/** Any that data can be imported from. */
export const hasRedisSource = (): boolean => redisVersion() >= 7;

/** The programs of current releases, where the environment names them. */
export const CURRENT = { redis: process.env['REDIS_8_BIN'] ?? '', valkey: process.env['VALKEY_9_BIN'] ?? '' };
export const hasCurrent = CURRENT.redis !== '' && CURRENT.valkey !== '';

export const RCLONE = process.env['RCLONE_BIN'] ?? 'rclone';
export const hasS3 = (): boolean => outputOf(RCLONE, 'serve', 's3', '--help')?.includes('--auth-key') === true;

export const systemUser = await findSystemUser();

async function findPostgres(wishes: Omit<BinaryWishes, 'user'>): Promise<Binaries | null> {
  const search = await findBinaries({ user: systemUser, ...wishes });
  return 'binaries' in search ? search.binaries : null;
}

/** With the client programs, which the npm package lacks, and with `pgrep`, by which tests find a server's processes. */
function isComplete(folder: string): boolean {
  const hasAll = ['postgres', 'psql', 'pg_basebackup', 'pg_dump'].every((name) => existsSync(join(folder, name)));
  return hasAll && spawnSync('pgrep', ['-V']).error === undefined;
}

const found = await findPostgres({ packageSearchedFrom: [] });
/** The installation that a node would choose. */
export const systemPostgres = found !== null && isComplete(found.folder) ? found : null;

/** The oldest that is installed, unless the test project names another (vitest.config.ts). */
export const GATEWAY_POSTGRES_BIN =
  process.env['TEST_POSTGRES_BIN'] ??
  [15, 16, 17, 18].map((version) => `/usr/lib/postgresql/${version}/bin`).find(isComplete) ??
  systemPostgres?.folder ??
  '';
export const hasPostgres = GATEWAY_POSTGRES_BIN !== '';
export const needsPostgres = needs(
  hasPostgres,
  process.env['TEST_POSTGRES_BIN'] === undefined ? 'PostgreSQL 15 or newer with psql' : 'NEWEST_POSTGRES_BIN',
);

/** Whether the build in `GATEWAY_POSTGRES_BIN` has it. */
export function hasExtension(name: string): boolean {
  const shared = hasPostgres ? outputOf(join(GATEWAY_POSTGRES_BIN, 'pg_config'), '--sharedir') : null;
  return shared !== null && existsSync(join(shared.trim(), 'extension', `${name}.control`));
}

export const hasDebianExtensions = (): boolean =>
  GATEWAY_POSTGRES_BIN.startsWith('/usr/lib/postgresql/') && ['postgis', 'pg_cron'].every(hasExtension);

/** The programs of PostgreSQL 18, clients included; empty without them. */
export const NEWEST_POSTGRES_BIN = process.env['NEWEST_POSTGRES_BIN'] ?? '';

function packagedPostgres(folder: string | undefined): Promise<Binaries | null> | null {
  if (folder === undefined) return null;
  return findPostgres({ path: '', systemFolder: '/nowhere', packageSearchedFrom: [join(folder, 'here')] });
}

/** From npm: the version that package.json pins for the demo, and the newest that is supported. */
export const PACKAGED_POSTGRES = [
  { name: 'the pinned PostgreSQL from npm', programs: await packagedPostgres(ROOT) },
  {
    name: 'PostgreSQL 19 from npm',
    programs: await packagedPostgres(installed('node_modules/.postgres-19/node_modules')),
  },
] as const;

/** Whether `--postgres=auto` opens that door. */
export const nodesFindPostgres = found !== null || PACKAGED_POSTGRES[0].programs !== null;

// Languages and their drivers

/** Debian's first: a Python of a version manager seldom has Debian's packages. */
export function pythonWith(modules: string): string | undefined {
  return ['/usr/bin/python3', 'python3'].find((path) => works(path, '-c', `import ${modules}`));
}

export const GO_PACKAGES = '/usr/share/gocode';

/** Debian's first: it has its library compiled, so that a build takes a fraction of the time. */
export function goWith(driver: string): string | undefined {
  if (!existsSync(`${GO_PACKAGES}/src/github.com/${driver}`)) return undefined;
  return ['/usr/bin/go', 'go'].find((path) => works(path, 'version'));
}

export function rubyWith(library: string): string | undefined {
  return ['/usr/bin/ruby', 'ruby'].find((path) => works(path, '-e', `require "${library}"`));
}

/** The libraries that Maven has fetched for a folder with a pom.xml. */
export const jarsOf = (folder: string): string | undefined => installed(`${folder}/target/dependency`);
export const NODE_20 = installed(`node_modules/.node-20/node_modules/node-linux-${process.arch}/bin/node`);
export const GO_EXAMPLES = installed('node_modules/.go-examples');
export const RUST_SHOP = installed('node_modules/.cargo-target/debug/shop');
export const GO_SENTINEL = installed('node_modules/.go-sentinel/client');
/** The folder of Keycloak 26.7, after `kc.sh build --db=postgres`; empty without it. */
export const KEYCLOAK = process.env['KEYCLOAK'] ?? '';
export const CQL_LIBRARIES = installed('node_modules/.cql-libraries');
export const CQLSH = installed('node_modules/.cqlsh');
/** pytest with psycopg and redis-py. */
export const PYTEST = installed('node_modules/.pytest');
export const LANGCHAIN = installed('node_modules/.langchain');
export const QUEUE_LIBRARIES = process.env['QUEUE_LIBRARIES'] ?? installed('node_modules/.queue-libraries');
export const SEARCH_LIBRARIES = installed('node_modules/.search-libraries');

// Tools and privileges

export const hasOpenssl = (): boolean => works('openssl', 'version');
/** Debian's folder is only on root's PATH. */
export const haproxy = (): string | undefined => ['haproxy', '/usr/sbin/haproxy'].find((path) => works(path, '-v'));
export const hasIpv6 = (): boolean =>
  Object.values(networkInterfaces()).some((addresses) => addresses?.some(({ address }) => address === '::1'));
export const hasPrlimit = (): boolean => works('prlimit', '--version');
export const hasGnuTar = (): boolean => outputOf('tar', '--version')?.includes('GNU') === true;
export const hasCommit = (commit: string): boolean => works('git', 'cat-file', '-e', `${commit}^{commit}`);

/** The browser for the console's tests. */
export const CHROMIUM =
  process.env['CHROMIUM_BIN'] ?? outputOf('sh', '-c', 'command -v chromium || command -v chromium-browser')?.trim();
