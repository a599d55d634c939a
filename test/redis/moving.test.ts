/** `folkmoot import` and `export` as commands: from real Redis servers into a cluster with TLS, and back. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { startRedis } from '../../src/doors/redis/differential/redis-server.test-support.ts';
import { createCalmCluster } from '../support/calm.ts';
import { killCommands, RunningCommand } from '../support/command.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { freePorts } from '../support/ports.ts';
import { hasRedisSource } from '../support/probes.ts';
import { needs } from '../support/programs.ts';

const PATIENCE = { timeout: DEADLINE_MS };

function newFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'folkmoot-moving-'));
  onTestFinished(() => rmSync(folder, { recursive: true, maxRetries: 5 }));
  return folder;
}

async function redisIn(folder: string, ...flags: string[]) {
  const { server, client } = await startRedis('--dir', folder, ...flags);
  onTestFinished(() => void server.kill('SIGKILL'));
  const send = (lines: string) => Promise.all(lines.split('|').map((line) => client.line(line)));
  return { send, port: client.socket.remotePort, url: `redis://127.0.0.1:${client.socket.remotePort}` };
}

async function primaryOf(slots: string) {
  const { peer } = await freePorts();
  const redis = await redisIn(newFolder(), '--cluster-enabled', 'yes', '--cluster-port', String(peer));
  await redis.send(`CLUSTER ADDSLOTSRANGE ${slots}`);
  return { ...redis, peer };
}

test.skipIf(!hasRedisSource())(
  `a server, a cluster, an RDB file and an AOF move in, and all moves out${needs(hasRedisSource(), 'redis-server')}`,
  async () => {
    const [low, high] = [await primaryOf('0 8191'), await primaryOf('8192 16383')];
    await low.send(`CLUSTER MEET 127.0.0.1 ${high.port} ${high.peer}`);
    const cluster = await createCalmCluster({ nodes: 3, tls: true });
    onTestFinished(() => cluster.close());
    onTestFinished(killCommands);
    const url = `rediss://${cluster.nodes[0]?.host}:${cluster.nodes[0]?.ports.redisSingle}`;
    const start = (args: string[], environment = {}) =>
      new RunningCommand(args, { NODE_EXTRA_CA_CERTS: String(cluster.ca), ...environment });
    const succeeds = async (command: RunningCommand) =>
      expect((await command.ended).code, command.stdout + command.stderr).toBe(0);

    const folder = newFolder();
    const single = await redisIn(folder, '--appendonly', 'yes', '--appendfsync', 'always');
    await single.send('RPUSH list saved|SAVE|RPUSH list logged|CONFIG SET requirepass secret');
    await succeeds(start(['import', join(folder, 'dump.rdb'), `--to=${url}/1`]));
    await succeeds(start(['import', join(folder, 'appendonlydir'), `--to=${url}/2`]));
    await succeeds(start(['import', single.url, `--to=${url}`], { FOLKMOOT_SOURCE_PASSWORD: 'secret' }));

    for (const { send } of [low, high])
      await expect.poll(() => send('CLUSTER INFO').then(String), PATIENCE).toContain('cluster_state:ok');
    expect([await low.send('SET b 1|SET c 1'), await high.send('SET a 1')].flat()).toEqual(['OK', 'OK', 'OK']);
    const following = start(['import', low.url, `--to=${url}`, '--follow']);
    await following.printed(/Following/);
    await low.send('DEL c');
    await high.send('INCR a');
    following.signal('SIGINT');
    await succeeds(following);

    const out = newFolder();
    await succeeds(start(['export', join(out, 'dump.rdb'), `--from=${url}`]));
    const loaded = await redisIn(out);
    expect(await loaded.send('MGET a b c|LLEN list|SELECT 1|LLEN list|SELECT 2|LLEN list')).toEqual([
      ['2', '1', null],
      2,
      'OK',
      1,
      'OK',
      2,
    ]);
  },
);
