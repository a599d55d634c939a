/**
 * How long clients cannot write during a cutover with `folkmoot import --follow`: `npm run bench -- cutover`. For each number of keys
 * it moves a Redis into a new cluster of three nodes, and then back, while one client overwrites random keys. The pause lasts from
 * CLIENT PAUSE at the source to the end of the command.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { createCluster } from 'folkmoot/testing';
import type { Endpoint } from './load/client.ts';
import { Flags } from './options.ts';
import { freePorts } from './servers/addresses.ts';
import { ask, askOnce, connectRedis } from './servers/ask-redis.ts';
import { ServerProcess } from './servers/child.ts';
import { waitUntil } from './servers/deployment.ts';
import { REDIS_SERVER } from './servers/redis.ts';

const flags = Flags.parse('Measures how long a cutover from Redis, and one back to it, holds writes.', {
  keys: { default: '10000,1000000', help: 'one run for each' },
  'value-bytes': { default: '100', help: 'of each key' },
  rate: { default: '1000', help: 'writes a second while the import runs' },
  seconds: { default: '11', help: 'of following before the cutover; the lag is printed every five' },
});

const FOLKMOOT = fileURLToPath(new URL('../../bin/folkmoot.js', import.meta.url));
const HOST = '127.0.0.1';
const START_TIMEOUT_MS = 60_000;
const REPLY_TIMEOUT_MS = 120_000;
const TICK_MS = 10;

const rows: string[] = [];
for (const keys of flags.list('keys').map(Number)) await measure(keys);
process.stdout.write('| keys | way | first pass, s | largest lag, s | compared at the cutover | pause, ms |\n');
process.stdout.write(`|--:|---|--:|--:|--:|--:|\n${rows.join('')}`);

async function measure(keys: number): Promise<void> {
  const redis = { host: HOST, port: await freePorts([HOST], 1) };
  const settings = ['--bind', HOST, '--port', String(redis.port), '--save', '', '--enable-debug-command', 'local'];
  const server = new ServerProcess(REDIS_SERVER, settings);
  try {
    await waitUntil('Redis', START_TIMEOUT_MS, async () => (await askOnce(redis, 'PING')) === 'PONG');
    await tell([redis], 'DEBUG', 'POPULATE', String(keys), 'key', flags.text('value-bytes'));
    const cluster = await createCluster({ nodes: 3, startTimeout_ms: START_TIMEOUT_MS });
    try {
      const nodes = cluster.nodes.map(({ host, ports }) => ({ host, port: ports.redisSingle }));
      await cutOver('into the cluster', keys, [redis], nodes[0] as Endpoint);
      await cutOver('back to Redis', keys, nodes, redis);
    } finally {
      await cluster.close();
    }
  } finally {
    await server.stop();
  }
}

/** `sources`: all nodes of the source. */
async function cutOver(way: string, keys: number, sources: readonly Endpoint[], target: Endpoint): Promise<void> {
  const source = sources[0] as Endpoint;
  const url = ({ host, port }: Endpoint): string => `redis://${host}:${port}`;
  const stopWriting = keepWriting(source, keys);
  const began_ms = performance.now();
  const words = [FOLKMOOT, 'import', url(source), `--to=${url(target)}`, '--follow'];
  const command = spawn(process.execPath, words, { stdio: ['ignore', 'pipe', 'inherit'] });
  const ended = once(command, 'close');
  let printed = '';
  command.stdout.setEncoding('utf8').on('data', (text: string) => {
    printed += text;
    process.stderr.write(text);
  });
  const until = async (isReached: () => boolean): Promise<void> => {
    while (!isReached()) {
      if (command.exitCode !== null) throw new Error('the import has ended');
      await pause(TICK_MS);
    }
  };
  try {
    await until(() => printed.includes('Following'));
    const firstPass_s = (performance.now() - began_ms) / 1_000;
    await pause(1_000 * flags.number('seconds'));
    await until(
      () => Math.max(printed.lastIndexOf('Ready'), printed.indexOf('Following')) > printed.lastIndexOf('Comparing'),
    );
    const paused_ms = performance.now();
    await tell(sources, 'CLIENT', 'PAUSE', '3600000', 'WRITE');
    command.kill('SIGINT');
    if ((await ended)[0] !== 0) throw new Error('the cutover has failed');
    const pause_ms = performance.now() - paused_ms;
    const lag_s = Math.max(0, ...Array.from(printed.matchAll(/^follow, lag ([\d.]+)/gm), ([, lag]) => Number(lag)));
    const compared = /^check: (\d+)/m.exec(printed)?.[1];
    rows.push(
      `| ${[keys, way, firstPass_s.toFixed(1), lag_s.toFixed(1), compared, pause_ms.toFixed(0)].join(' | ')} |\n`,
    );
  } finally {
    command.kill('SIGKILL');
    stopWriting();
  }
  await tell(sources, 'CLIENT', 'UNPAUSE');
}

/** Returns what stops it. Writes that the pause holds end with the connection. */
function keepWriting(source: Endpoint, keys: number): () => void {
  const connection = connectRedis(source, REPLY_TIMEOUT_MS);
  const began_ms = performance.now();
  let sent = 0;
  const timer = setInterval(() => {
    for (; sent < ((performance.now() - began_ms) * flags.number('rate')) / 1_000; sent += 1) {
      const value = String(sent).padEnd(flags.number('value-bytes'), '.');
      connection.send('SET', `key:${Math.floor(Math.random() * keys)}`, value).catch(() => undefined);
    }
  }, TICK_MS);
  return () => {
    clearInterval(timer);
    connection.close();
  };
}

async function tell(servers: readonly Endpoint[], ...words: string[]): Promise<void> {
  const connections = servers.map((server) => connectRedis(server, REPLY_TIMEOUT_MS));
  try {
    await Promise.all(connections.map((connection) => ask(connection, ...words)));
  } finally {
    for (const connection of connections) connection.close();
  }
}
