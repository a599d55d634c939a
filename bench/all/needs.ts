/** The peers and tools of the benchmarks: where `.ci/install bench` puts each, and how a benchmark is told of it. */
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { JAVA } from '../servers/cassandra.ts';
import { postgresProgram } from '../servers/postgres.ts';

export interface Need {
  readonly title: string;
  readonly cure: string;
  /** Undefined if it is missing. Empty for a tool whose version says nothing about the figures. */
  version(): string | undefined;
  readonly env?: Readonly<Record<string, string>>;
  readonly flags?: readonly string[];
}

const INSTALL = 'run `.ci/install bench`';
const placeOf = (variable: string, installed: string): string => process.env[variable] || installed;
const REDIS = placeOf('REDIS_8_BIN', '/tmp/folkmoot-redis/bin/redis-server');
const KVROCKS = placeOf('KVROCKS_BIN', '/tmp/folkmoot-kvrocks/bin/kvrocks');
const RCLONE = placeOf('RCLONE_BIN', '/tmp/folkmoot-rclone/bin/rclone');
const CASSANDRA = placeOf('CASSANDRA_HOME', '/tmp/folkmoot-cassandra');
const NEWEST_POSTGRES = placeOf('NEWEST_POSTGRES_BIN', '/tmp/folkmoot-postgres-18/bin');

export const NEEDS = {
  redis: {
    title: 'Redis',
    cure: `${INSTALL}, or name redis-server 8 or newer in REDIS_8_BIN`,
    version: () => versionOf(REDIS, /v=((?:[89]|\d\d)\.[\d.]+)/),
    env: { REDIS_8_BIN: REDIS },
  },
  kvrocks: {
    title: 'Kvrocks',
    cure: `${INSTALL}, or set KVROCKS_BIN`,
    version: () => versionOf(KVROCKS),
    env: { KVROCKS_BIN: KVROCKS },
  },
  cassandra: {
    title: 'Cassandra',
    cure: `${INSTALL}, or name the folder above its lib/ in CASSANDRA_HOME`,
    version: cassandraVersion,
    flags: [`--cassandra=${CASSANDRA}`],
  },
  java: {
    title: 'Java',
    cure: `${INSTALL}, or put the java of Java 17 first on PATH`,
    version: () => versionOf(JAVA, /^\w+ (17[\d.]*)/),
  },
  postgres: { title: 'PostgreSQL', cure: `${INSTALL}, or set POSTGRES_BIN`, version: postgresVersion },
  pgvector: {
    title: 'pgvector',
    cure: `${INSTALL}, or name the programs of a PostgreSQL that has it in NEWEST_POSTGRES_BIN`,
    version: pgvectorVersion,
    env: { POSTGRES_BIN: NEWEST_POSTGRES },
  },
  pgbouncer: { title: 'PgBouncer', cure: INSTALL, version: () => versionOf('pgbouncer') },
  etcd: { title: 'etcd', cure: INSTALL, version: () => versionOf('etcd') },
  rclone: { ...tool('rclone', RCLONE), cure: `${INSTALL}, or set RCLONE_BIN`, env: { RCLONE_BIN: RCLONE } },
  'redis-cli': tool('redis-cli'),
  ip: tool('ip', 'ip', '-V'),
  nft: tool('nft'),
  taskset: { ...tool('taskset'), cure: 'install util-linux' },
  root: {
    title: 'The right to make control groups and network namespaces',
    cure: 'run as root',
    version: () => (process.getuid?.() === 0 ? '' : undefined),
  },
} satisfies Record<string, Need>;

export type NeedName = keyof typeof NEEDS;

function tool(title: string, program = title, flag = '--version'): Need {
  return { title, cure: INSTALL, version: () => (outputOf(program, flag) === undefined ? undefined : '') };
}

function outputOf(program: string, flag: string): string | undefined {
  const { status, stdout } = spawnSync(program, [flag], { encoding: 'utf8' });
  return status === 0 ? stdout : undefined;
}

function versionOf(program: string, pattern = /(\d+(?:\.\d+)+)/): string | undefined {
  return pattern.exec(outputOf(program, '--version') ?? '')?.[1];
}

function cassandraVersion(): string | undefined {
  const lib = join(CASSANDRA, 'lib');
  return existsSync(lib) ? /cassandra-(?:all-)?([\d.]+)\.jar/.exec(readdirSync(lib).join())?.[1] : undefined;
}

function postgresVersion(): string | undefined {
  try {
    return versionOf(postgresProgram('pgbench'));
  } catch {
    // No folder has its programs.
    return undefined;
  }
}

function pgvectorVersion(): string | undefined {
  const shared = outputOf(join(NEWEST_POSTGRES, 'pg_config'), '--sharedir')?.trim();
  const control = shared === undefined ? '' : join(shared, 'extension', 'vector.control');
  return existsSync(control) ? /default_version = '(.+)'/.exec(readFileSync(control, 'utf8'))?.[1] : undefined;
}
