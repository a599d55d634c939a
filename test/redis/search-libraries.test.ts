/** Unmodified libraries that need JSON and search, at work while the leader of their database is killed. */
import { fileURLToPath } from 'node:url';
import type { ClusterNode } from 'folkmoot/testing';
import { expect, onTestFinished, test } from 'vitest';
import { RespConnection } from '../../src/clients/redis/resp-connection.ts';
import { createCalmCluster } from '../support/calm.ts';
import { killCommands, RunningCommand } from '../support/command.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { untilBalanced } from '../support/load.ts';
import { LANGCHAIN, SEARCH_LIBRARIES } from '../support/probes.ts';
import { needs } from '../support/programs.ts';

const PROGRAM = fileURLToPath(new URL('../support/libraries/search.py', import.meta.url));
const NODE_PROGRAM = fileURLToPath(new URL('../support/libraries/langchain.mjs', import.meta.url));
const ROUNDS = 5;
const hasLibraries = SEARCH_LIBRARIES !== undefined && LANGCHAIN !== undefined;

const roundsOf = ({ stdout }: RunningCommand): number => stdout.split('\n').length - 1;

test.skipIf(!hasLibraries)(
  `redis-om, redisvl, LangGraph and LangChain go on, and find every write that was acknowledged${needs(hasLibraries, 'what .ci/install release installs')}`,
  async () => {
    const options = { postgres: 'off', 'redis-keys': 'together', 'request-timeout-ms': DEADLINE_MS };
    const cluster = await createCalmCluster({ tablets: 3, sentinel: true, options });
    onTestFinished(async () => {
      await killCommands();
      await cluster.close();
    });
    await untilBalanced(cluster);
    const first = cluster.nodes[0] as ClusterNode;
    const sentinel = new RespConnection(first.host, first.ports.sentinel ?? 0, { timeout_ms: DEADLINE_MS });
    onTestFinished(() => sentinel.close());
    async function leader(): Promise<ClusterNode | undefined> {
      const address = String(await sentinel.send('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'mymaster'));
      return cluster.nodes.find(({ host, ports }) => address === `${host},${ports.redisSingle}`);
    }
    const victim = await leader();
    const entry = cluster.nodes.find((node) => node !== victim) as ClusterNode;

    const url = `redis://${entry.host}:${entry.ports.redisSingle}?socket_timeout=${DEADLINE_MS / 1_000}`;
    const programs = ['redis-om', 'redisvl', 'LangGraph'].map(
      (library) => new RunningCommand([library, url], { PYTHONPATH: SEARCH_LIBRARIES ?? '' }, ['python3'], PROGRAM),
    );
    programs.push(new RunningCommand([LANGCHAIN ?? '', url], {}, [process.execPath], NODE_PROGRAM));
    const untilAllWork = () =>
      Promise.all(programs.map((program) => program.printed(new RegExp(`^${roundsOf(program) + ROUNDS}$`, 'm'))));
    await untilAllWork();
    await expect.poll(async () => (await leader())?.name).toBe(victim?.name);
    await cluster.kill(victim as ClusterNode);
    await untilAllWork();

    for (const program of programs) program.signal('SIGTERM');
    for (const program of programs) {
      const { code, stdout, stderr } = await program.ended;
      expect(code, stderr).toBe(0);
      expect(stdout).toContain(`found ${roundsOf(program) - 1}\n`);
    }
  },
);
