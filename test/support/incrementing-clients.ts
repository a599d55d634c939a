/** Unmodified clients that increment a new counter with every call: a counter above 1 is a write that was repeated. */

import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import cassandra from 'cassandra-driver';
import type { Cluster } from 'folkmoot/testing';
import { Cluster as RedisCluster } from 'ioredis';
import { createCluster as createRedisCluster } from 'redis';
import { pythonWith, SEARCH_LIBRARIES } from './probes.ts';
import { Program } from './programs.ts';

export interface Load {
  /** The numbers of the calls that were answered with success so far. */
  done(): number[];
  stop(): Promise<void>;
}

export interface IncrementingClient {
  readonly name: string;
  /** What docs/retries.md says of it. */
  readonly repeatsAfterLostConnection: boolean;
  /** Call number n increments `prefix:n`. */
  start(cluster: Cluster, prefix: string): Promise<Load>;
}

type Start = IncrementingClient['start'];

const PROGRAM = fileURLToPath(new URL('incrementing-program.py', import.meta.url));
const CALLS_AT_ONCE = 8;
const AFTER_FAILURE_MS = 50;

export const python = pythonWith('cassandra, redis.cluster');

/** The libraries for search come with the redis-py that pip installs today. Debian's is older. */
export const hasCurrentRedisPy = SEARCH_LIBRARIES !== undefined;
const CURRENT_PYTHON = ['env', `PYTHONPATH=${SEARCH_LIBRARIES}`, 'python3'];

export const CLIENTS: readonly IncrementingClient[] = [
  { name: 'ioredis', repeatsAfterLostConnection: true, start: ioredis({}) },
  {
    name: 'ioredis, retryDelayOnFailover: 0',
    repeatsAfterLostConnection: false,
    start: ioredis({ retryDelayOnFailover: 0 }),
  },
  { name: 'node-redis', repeatsAfterLostConnection: false, start: nodeRedis },
  { name: 'redis-py', repeatsAfterLostConnection: true, start: inPython('redis', 'default') },
  { name: 'CQL for Node.js', repeatsAfterLostConnection: false, start: nodeCql },
  { name: 'CQL for Python', repeatsAfterLostConnection: true, start: inPython('cql', 'default') },
  { name: 'CQL for Python, FallthroughRetryPolicy', repeatsAfterLostConnection: false, start: inPython('cql', 'once') },
  ...(hasCurrentRedisPy
    ? [
        {
          name: 'redis-py 8, no retries',
          repeatsAfterLostConnection: false,
          start: inPython('redis', 'once', CURRENT_PYTHON),
        },
      ]
    : []),
];

export function cqlClient({ nodes }: Cluster): cassandra.Client {
  return new cassandra.Client({
    contactPoints: nodes.map(({ host }) => host),
    protocolOptions: { port: nodes[0]?.ports.cql ?? 0 },
    localDataCenter: 'datacenter1',
    credentials: { username: 'cassandra', password: 'cassandra' },
  });
}

function ioredis(options: { retryDelayOnFailover?: number }): Start {
  return async ({ nodes }, prefix) => {
    const client = new RedisCluster(
      nodes.map(({ host, ports }) => ({ host, port: ports.redis })),
      options,
    );
    client.on('error', () => undefined);
    return callInLoops(
      (number) => client.incr(`${prefix}:${number}`),
      () => client.disconnect(),
    );
  };
}

async function nodeRedis({ nodes }: Cluster, prefix: string): Promise<Load> {
  const client = createRedisCluster({
    rootNodes: nodes.map(({ host, ports }) => ({ url: `redis://${host}:${ports.redis}` })),
  });
  await client.on('error', () => undefined).connect();
  return callInLoops(
    (number) => client.incr(`${prefix}:${number}`),
    () => client.destroy(),
  );
}

async function nodeCql(cluster: Cluster, prefix: string): Promise<Load> {
  const client = cqlClient(cluster);
  const text = 'UPDATE repeats.counters SET n = n + 1 WHERE name = ?';
  return callInLoops(
    (number) => client.execute(text, [`${prefix}:${number}`], { prepare: true }),
    () => client.shutdown(),
  );
}

export interface PythonLoad extends Load {
  /** Whether that call has returned, with success or not. */
  hasEnded(number: number): boolean;
}

type Settings = 'default' | 'once';

function inPython(door: 'redis' | 'cql', settings: Settings, command = [python ?? '']): Start {
  return ({ nodes }, prefix) =>
    runPython(command, [door, settings, prefix, ...nodes.map(({ host, ports }) => `${host}:${ports[door]}`)]);
}

/** The plain `Redis` client of today's redis-py. */
export function plainRedisPy(settings: Settings, prefix: string, address: string): Promise<PythonLoad> {
  return runPython(CURRENT_PYTHON, ['redisSingle', settings, prefix, address]);
}

async function runPython([command = '', ...before]: readonly string[], args: readonly string[]): Promise<PythonLoad> {
  const program = new Program(command, [...before, '-W', 'ignore', PROGRAM, ...args]);
  await program.printed(/done/);
  return {
    done: () => [...program.stdout.matchAll(/^(\d+) done$/gm)].map((match) => Number(match[1])),
    hasEnded: (number) => new RegExp(`^${number} `, 'm').test(program.stdout),
    stop: async () => {
      program.process.stdin?.end();
      await program.ended;
    },
  };
}

function callInLoops(call: (number: number) => Promise<unknown>, close: () => unknown): Load {
  const done: number[] = [];
  let calls = 0;
  let isStopped = false;
  const loop = async (): Promise<void> => {
    while (!isStopped) {
      const number = calls++;
      try {
        await call(number);
        done.push(number);
      } catch {
        await pause(AFTER_FAILURE_MS);
      }
    }
  };
  for (let count = 0; count < CALLS_AT_ONCE; count += 1) void loop();
  return {
    done: () => [...done],
    stop: async () => {
      isStopped = true;
      await close();
    },
  };
}
