/**
 * Writes beside three members of etcd, the one peer with the same guarantee: `npm run bench -- etcd --etcd=PROGRAM`.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { reportComparison } from './comparison.ts';
import { runPuts } from './load/etcd-puts.ts';
import { describeMachine, makeWorkFolder, output } from './measure/machine.ts';
import { measurePoint, POINTS, VALUE_BYTES } from './measure/points.ts';
import { cpuOf_ms } from './measure/processes.ts';
import { Flags } from './options.ts';
import { endServersWithThisProcess } from './servers/child.ts';
import { ETCD_CLIENT_PORT, startMembers } from './servers/etcd.ts';
import { FolkmootCluster } from './servers/folkmoot.ts';
import { sum } from './statistics.ts';

const REPOSITORY = fileURLToPath(new URL('../..', import.meta.url));
const HOSTS = ['127.0.79.1', '127.0.79.2', '127.0.79.3'];

const flags = Flags.parse('Writes random keys to three nodes and to three members of etcd.', {
  etcd: { default: 'etcd', help: 'its program' },
  keys: { default: '1000000', help: 'keys of 16 + 64 bytes to choose from' },
  clients: { default: '50,200', help: 'either or both' },
  rounds: { default: '3', help: 'rounds, the sides in turn, each on new servers' },
  seconds: { default: '5', help: 'how long a point runs before it is measured, and then is' },
  data: { default: '', help: 'where to put the data; a folder in the temporary folder, if that is on a disk' },
});
const SETS = POINTS.filter(({ name }) => flags.list('clients').some((clients) => name === `set-${clients}`));
const folder = makeWorkFolder(REPOSITORY, flags.text('data') || undefined);
const data = join(folder, 'data');
const keyCount = flags.number('keys');
const window_ms = flags.number('seconds') * 1_000;
const times = { warmup_ms: window_ms, window_ms };

interface Figures {
  readonly rate: number;
  readonly cpu_us: number;
}

async function measureFolkmoot(): Promise<Figures[]> {
  const cluster = await FolkmootCluster.create({ root: REPOSITORY, folder: data, nodeCount: 3 });
  const all: Figures[] = [];
  for (const point of SETS) {
    const { opsPerSecond, serverCpu_us, errors } = await measurePoint(cluster, point, keyCount, times);
    if (errors > 0) throw new Error(`Folkmoot refused ${errors} writes`);
    all.push({ rate: opsPerSecond, cpu_us: sum(serverCpu_us) });
  }
  await cluster.stop();
  return all;
}

async function measureEtcd(): Promise<Figures[]> {
  const addresses = HOSTS.map((host) => ({ host }));
  const { servers, leader } = await startMembers(flags.text('etcd'), data, addresses);
  const url = `http://${HOSTS[leader.place]}:${ETCD_CLIENT_PORT}`;
  const all: Figures[] = [];
  for (const { clients } of SETS) {
    const cpu_ms = { begin: 0, end: 0 };
    const onWindow = (edge: 'begin' | 'end'): void => {
      cpu_ms[edge] = sum(servers.map(({ pid }) => cpuOf_ms(pid)));
    };
    const puts = await runPuts({ url, clients, keyCount, valueBytes: VALUE_BYTES }, { ...times, onWindow });
    all.push({ rate: (puts * 1_000) / window_ms, cpu_us: ((cpu_ms.end - cpu_ms.begin) * 1_000) / puts });
  }
  await Promise.all(servers.map((server) => server.kill()));
  return all;
}

endServersWithThisProcess(() => rmSync(folder, { recursive: true, force: true }));
const machine = describeMachine(REPOSITORY, folder);
const sides = [measureFolkmoot, measureEtcd].map((measure) => ({ measure, rounds: [] as Figures[][] }));
for (let round = 0; round < flags.number('rounds'); round++) {
  for (const { measure, rounds } of round % 2 === 0 ? sides : sides.toReversed()) {
    rounds.push(await measure());
    rmSync(data, { recursive: true, force: true });
  }
}
const TITLES = { rate: 'writes a second', cpu_us: 'CPU per write, µs' };
const rows = SETS.flatMap(({ clients }, index) =>
  (['rate', 'cpu_us'] as const).map((figure) => ({
    name: `${figure}-${clients}`,
    title: `${clients} clients, ${TITLES[figure]}`,
    rounds: sides.map(({ rounds }) => rounds.map((round) => (round[index] as Figures)[figure])),
  })),
);
const etcd = /Version: (\S+)/.exec(output(flags.text('etcd'), '--version'))?.[1] ?? 'unknown';
const settings = { keys: keyCount, seconds: flags.number('seconds'), rounds: flags.number('rounds'), etcd };
reportComparison({ machine, settings, sides: ['Folkmoot', 'etcd'], rows });
process.exit(0);
