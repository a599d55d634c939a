import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { Cluster } from 'folkmoot/testing';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { PortName } from '../../src/base/ports.ts';
import { hasPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import { createCalmCluster } from '../support/calm.ts';
import { GO_EXAMPLES, jarsOf, pythonWith } from '../support/probes.ts';
import { needs } from '../support/programs.ts';

const EXAMPLES = fileURLToPath(new URL('../../examples', import.meta.url));

let cluster: Cluster;

beforeAll(async () => {
  cluster = await createCalmCluster({
    nodes: 3,
    options: { postgres: hasPostgres ? 'on' : 'off' },
  });
  if (hasPostgres) await cluster.waitFor(({ postgres }) => postgres?.availability === 'serving');
}, 180_000);

afterAll(() => cluster.close());

/** What an example prints, by line. */
async function run(name: string): Promise<string[]> {
  const node = cluster.nodes[0];
  const file = fileURLToPath(new URL(`../../examples/${name}`, import.meta.url));
  const address = `${node?.host}:${node?.ports.redis}`;
  const { stdout, stderr } = await promisify(execFile)(process.execPath, [file, address], { timeout: 60_000 });
  expect(stderr).toBe('');
  return stdout.trim().split('\n');
}

test('the queue loses no job of a worker that dies', async () => {
  expect(await run('queue.js')).toEqual([
    '100 jobs are waiting',
    'eve takes job 1',
    'ann and bob have done 99 jobs',
    '1 job of eve is put back',
    '100 jobs are done',
    'a batch: a b c',
  ]);
});

test('the leaderboard knows the best and the neighbours', async () => {
  expect(await run('leaderboard.js')).toEqual([
    'the best: 1. ada 310, 2. dora 275, 3. cleo 275',
    'finn scores and has 280',
    'around finn: 1. ada 310, 2. finn 280, 3. dora 275',
    '4 of 6 have 200 or more',
  ]);
});

test('the rate limiter counts each visitor for itself', async () => {
  const lines = await run('rate-limiter.js');
  expect(lines.filter((line) => line.endsWith('of ann: welcome'))).toHaveLength(5);
  expect(lines.slice(5)).toEqual([
    'request 6 of ann: too many',
    'request 7 of ann: too many',
    'request 1 of bob: welcome',
    'ann may come back within the minute: true',
  ]);
});

test.skipIf(!hasPostgres)(
  `the three programs of the README read what they wrote${needs(hasPostgres, 'PostgreSQL')}`,
  async () => {
    const { host, ports } = cluster.nodes[0] as (typeof cluster.nodes)[number];
    const actual = { 5432: ports.postgres, 5433: ports.postgresRead, 6379: ports.redis, 9042: ports.cql };
    const readme = readFileSync(new URL('../../README.md', import.meta.url), 'utf8');
    const printed: string[] = [];
    for (const [, text = ''] of readme.matchAll(/```js\n(.*?)```/gs)) {
      const program = text.replace(
        /127\.0\.0\.1:(\d+)/g,
        (_all, port: keyof typeof actual) => `${host}:${actual[port]}`,
      );
      const args = ['--input-type=module', '--eval', program];
      printed.push((await promisify(execFile)(process.execPath, args, { cwd: EXAMPLES, timeout: 60_000 })).stdout);
    }
    expect(printed).toEqual(['Oulu\n', 'Oulu\n', 'Oulu\n']);
  },
);

describe('getting started', () => {
  const JARS = jarsOf('examples/java');

  /** The command that runs a source file or is built from it, or null where language or driver is missing. */
  type Runner = readonly [string, ...string[]] | null;
  const node: Runner = [process.execPath];
  const java: Runner = JARS !== undefined ? ['java', '-XX:TieredStopAtLevel=1', '-cp', `${JARS}/*`] : null;
  const runnerOf = (program: string | undefined, ...args: string[]): Runner =>
    program === undefined ? null : [program, ...args];
  const python = (driver: string): Runner => runnerOf(pythonWith(driver));
  const go = (name: string): Runner => runnerOf(GO_EXAMPLES && `${GO_EXAMPLES}/${name}`);

  const programs: readonly (readonly [string, PortName, Runner])[] = [
    ['node/redis.js', 'redis', node],
    ['node/cql.js', 'cql', node],
    ['node/postgres.js', 'postgres', node],
    ['python/hello_redis.py', 'redis', python('redis')],
    ['python/hello_cql.py', 'cql', python('cassandra')],
    ['python/hello_postgres.py', 'postgres', python('psycopg')],
    ['java/HelloRedis.java', 'redis', java],
    ['java/HelloCql.java', 'cql', java],
    ['java/HelloPostgres.java', 'postgres', java],
    ['go/redis/main.go', 'redisSingle', go('redis')],
    ['go/cql/main.go', 'cql', go('cql')],
    ['go/postgres/main.go', 'postgres', go('postgres')],
  ];
  for (const [file, port, runner] of programs) {
    const canRun = runner !== null && (port !== 'postgres' || hasPostgres);
    test.skipIf(!canRun)(
      `${file} reads what it wrote${needs(canRun, 'what .ci/install release installs')}`,
      async () => {
        const [program = '', ...args] = runner ?? [];
        const address = `${cluster.nodes[0]?.host}:${cluster.nodes[0]?.ports[port]}`;
        const source = file.endsWith('.go') ? [] : [file];
        const options = { cwd: EXAMPLES, timeout: 230_000 };
        const { stdout } = await promisify(execFile)(program, [...args, ...source, address], options);
        expect(stdout).toBe('Oulu\n');
      },
      240_000,
    );
  }
});
