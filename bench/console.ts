/**
 * What a console costs the nodes: `npm run bench -- console`. An idle cluster is asked what a page asks, as often as the page does, and the
 * CPU time of each node is compared with that of a closed console before and after. A closed one asks nothing, but the nodes
 * record their history all the same, which is a part of the first figure.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { createCluster } from 'folkmoot/testing';
import { cpuOf_ms } from './measure/processes.ts';
import { Flags } from './options.ts';

const flags = Flags.parse('Measures the CPU time that an open and a closed console cost.', {
  nodes: { default: '3', help: 'of the cluster' },
  seconds: { default: '30', help: 'how long a row is measured' },
  settle: { default: '60', help: 'seconds for the new cluster to come to rest' },
  'warm-up': { default: '12', help: 'seconds before each row; nodes count keys for 10 after they were asked' },
});

/** Paths below /api/console/, and after how many refreshes each is asked for again. */
type Paths = Readonly<Record<string, number>>;

const ROWS: Readonly<Record<string, Paths>> = {
  Overview: { live: 1 },
  History: { live: 1, 'history?minutes=60': 10 },
  Diagnostics: { live: 1, causes: 2, tablets: 5 },
  Statements: { live: 1, statements: 5 },
};

const cluster = await createCluster({ nodes: flags.number('nodes') });
try {
  const measure = async (paths: Paths): Promise<number[]> => {
    await cpuWhileAsking(paths, flags.number('warm-up'));
    return cpuWhileAsking(paths, flags.number('seconds'));
  };
  const print = (...cells: (string | number)[]): boolean =>
    process.stdout.write(
      `| ${cells.map((cell) => (typeof cell === 'number' ? cell.toFixed(2) : cell)).join(' | ')} |\n`,
    );
  await sleep(1_000 * flags.number('settle'));
  print('page', 'its node, % of a core: closed before', 'open', 'closed after', 'cost', 'cost on another node');
  print(...Array<string>(6).fill('---'));
  let before = await measure({});
  for (const [name, paths] of Object.entries(ROWS)) {
    const open = await measure(paths);
    const after = await measure({});
    const [own = 0, ...others] = open.map((share, at) => share - ((before[at] ?? 0) + (after[at] ?? 0)) / 2);
    print(name, before[0] ?? 0, open[0] ?? 0, after[0] ?? 0, own, Math.max(0, ...others));
    before = after;
  }
} finally {
  await cluster.close();
}

/** Percent of a core, for each node. */
async function cpuWhileAsking(paths: Paths, seconds: number): Promise<number[]> {
  const cpu = (): number[] => cluster.nodes.map(({ pid = 0 }) => cpuOf_ms(pid));
  const [first, start_ms] = [cpu(), performance.now()];
  let live = { refresh_ms: 1_000, tabletsVersion: '' };
  for (let refresh = 0; performance.now() - start_ms < 1_000 * seconds; refresh++) {
    for (const [path, every] of Object.entries(paths)) {
      if (path === 'live') live = (await ask(`live?tablets=${live.tabletsVersion}`)) as typeof live;
      else if (refresh % every === 0) await ask(path);
    }
    await sleep(live.refresh_ms);
  }
  return cpu().map((used_ms, at) => (100 * (used_ms - (first[at] ?? 0))) / (performance.now() - start_ms));
}

async function ask(path: string): Promise<unknown> {
  const [node] = cluster.nodes;
  const response = await fetch(`http://${node?.host}:${node?.ports.admin}/api/console/${path}`);
  if (!response.ok) throw new Error(`${path}: ${await response.text()}`);
  return response.json();
}
