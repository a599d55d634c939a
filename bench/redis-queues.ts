/** Streams, blocking queues, pub/sub, scripts and BullMQ beside redis-server. The method is in queues/report.ts. */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Endpoint } from './load/client.ts';
import { describeMachine, makeWorkFolder } from './measure/machine.ts';
import { cpuOf_ms } from './measure/processes.ts';
import { Flags } from './options.ts';
import { queuesPage, type Results, type Round, type RowResult, tableLine } from './queues/report.ts';
import { ROWS, type Row, type Target } from './queues/rows.ts';
import { ask, connectRedis } from './servers/ask-redis.ts';
import { endServersWithThisProcess } from './servers/child.ts';
import type { Deployment } from './servers/deployment.ts';
import { FolkmootCluster } from './servers/folkmoot.ts';
import { ReplicatedRedis } from './servers/redis.ts';
import { sum } from './statistics.ts';

const flags = Flags.parse('Measures queues, pub/sub and scripts beside the redis-server of this machine.', {
  rounds: { default: '3', help: 'rounds of each row, after one to warm up' },
  seconds: { default: '2', help: 'how long a round lasts' },
  only: { default: '', help: 'a regular expression for the rows to measure; no report is written then' },
  out: { default: 'bench/results', help: 'the folder for the report' },
  profile: { default: '', help: 'a folder for CPU profiles of the nodes' },
});
const [rounds, seconds] = [flags.number('rounds'), flags.number('seconds')];
/** CLUSTER KEYSLOT {q} */
const SLOT = 11_958;

async function targetOf(deployment: Deployment): Promise<Target> {
  const { side, nodes, folders, waitReplicas } = deployment;
  // A node's single-endpoint port follows its cluster port, and the ports of Redis's replicas follow the primary's.
  const servers = nodes.flatMap(({ host, port }) =>
    (side === 'redis' ? [...folders.keys()] : [1]).map((offset) => ({ host, port: port + offset })),
  );
  const range = (await deployment.slots()).find(({ first, last }) => first <= SLOT && SLOT <= last);
  const leader = servers[range?.node ?? 0] as Endpoint;
  const wait = waitReplicas > 0 ? [`WAIT ${waitReplicas} 0`] : [];
  const closers: Target['closers'] = [];
  const connect: Target['connect'] = () => {
    const client = connectRedis(leader, 60_000);
    closers.push(() => client.close());
    return (...lines) => Promise.all([...lines, ...wait].map((line) => ask(client, ...line.split(' '))));
  };
  return { leader, servers, connect, closers };
}

async function runRound({ pids }: Deployment, loops: Awaited<ReturnType<Row>>): Promise<Round> {
  const cpuBefore_ms = sum(pids.map(cpuOf_ms));
  const start_ms = performance.now();
  let count = 0;
  await Promise.all(
    loops.map(async (once) => {
      for (; performance.now() < start_ms + seconds * 1_000; count += 1) await once();
    }),
  );
  return {
    perSecond: (count * 1_000) / (performance.now() - start_ms),
    cpu_us: ((sum(pids.map(cpuOf_ms)) - cpuBefore_ms) * 1_000) / count,
  };
}

async function measure(row: Row, deployments: readonly Deployment[]): Promise<RowResult> {
  const result: RowResult = { folkmoot: [], redis: [] };
  const sides = [];
  for (const deployment of deployments) {
    const target = await targetOf(deployment);
    sides.push({ deployment, target, loops: await row(target) });
  }
  for (let round = 0; round <= rounds; round += 1) {
    for (const { deployment, loops } of sides.reverse()) {
      const measured = await runRound(deployment, loops);
      if (round > 0) result[deployment.side].push(measured);
    }
  }
  await Promise.all(sides.flatMap(({ target }) => target.closers.map((close) => close())));
  return result;
}

const root = fileURLToPath(new URL('../..', import.meta.url));
const folder = makeWorkFolder(root, undefined);
endServersWithThisProcess(() => rmSync(folder, { recursive: true, force: true }));
const results: Results = { machine: describeMachine(root, folder), rounds, seconds, rows: {} };
const runtimeFlags = () => flags.list('profile').flatMap((path) => ['--cpu-prof', `--cpu-prof-dir=${resolve(path)}`]);
const deployments = [
  await FolkmootCluster.create({ root, folder: join(folder, 'folkmoot'), nodeCount: 3, runtimeFlags }),
  await ReplicatedRedis.create(join(folder, 'redis')),
];
for (const [name, row] of Object.entries(ROWS)) {
  if (!new RegExp(flags.text('only')).test(name)) continue;
  const result = await measure(row, deployments);
  results.rows[name] = result;
  console.log(tableLine(name, result));
}
if (flags.text('only') === '') {
  const out = resolve(root, flags.text('out'));
  mkdirSync(out, { recursive: true });
  writeFileSync(join(out, 'redis-queues.md'), queuesPage(results));
  writeFileSync(join(out, 'redis-queues.json'), `${JSON.stringify(results, null, 2)}\n`);
}
await Promise.all(deployments.map((deployment) => deployment.stop()));
