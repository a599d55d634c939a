/** The life of a cluster with far more data than memory: `npm run bench -- large`. Needs root, for control groups. */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { ClusterStatus } from 'folkmoot/testing';
import { RESULTS } from './comparison.ts';
import { readCheckpoint, saveCheckpoint } from './large/checkpoint.ts';
import { loadRows, openDoors, Sample } from './large/data-set.ts';
import { FailureLog } from './large/failure-log.ts';
import { loadKeys } from './large/load-keys.ts';
import { type Failures, withRetries } from './large/retries.ts';
import { Traffic } from './large/traffic.ts';
import { Histogram } from './load/histogram.ts';
import { pause } from './load/run.ts';
import { describeMachine, makeWorkFolder } from './measure/machine.ts';
import { memoryOf } from './measure/processes.ts';
import { Flags } from './options.ts';
import { isEven } from './scale/growth.ts';
import { endServersWithThisProcess, ServerProcess } from './servers/child.ts';
import { MemoryCap } from './servers/control-group.ts';
import { waitUntil } from './servers/deployment.ts';
import { FolkmootCluster } from './servers/folkmoot.ts';
import { type Reading, Samples } from './soak/samples.ts';
import { soakSvg } from './soak/svg.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const NODES_MAX = 4;
const STEP_S = 10;
const TIMEOUT_MS = 6 * 3_600_000;
const DOWN_MS = 10_000;
/** Each is a step, so that the report shows whether loading slows down. */
const LOAD_PARTS = 5;

const flags = Flags.parse(
  'Loads keys and CQL rows, then restarts, kills and adds a node, backs up and restores. A sample is checked after each step.',
  {
    count: { default: '50000000', help: 'keys of 16 + 200 bytes, and as many rows with a text of 50' },
    mebibytes: { default: '1024', help: 'of memory for a node, with its page cache' },
    rate: { default: '500', help: 'random requests a second at each door after loading; a fifth are writes' },
    seconds: { default: '120', help: 'of the step with nothing but those requests' },
    folder: {
      default: '',
      help: 'keeps the data here; a run with the same folder goes on after the last finished step',
    },
    out: { default: RESULTS, help: 'where to write large.md, large.json, large.svg and large-failures.jsonl' },
  },
);
const count = flags.number('count');
const folder = flags.text('folder') || makeWorkFolder(ROOT, undefined);
mkdirSync(folder, { recursive: true });
const checkpoint = readCheckpoint(folder);
const caps = Array.from({ length: NODES_MAX }, () => new MemoryCap(flags.number('mebibytes') * 2 ** 20));
const remove = (path: string): void => rmSync(path, { recursive: true, force: true, maxRetries: 5 });
endServersWithThisProcess(() => {
  for (const cap of caps) cap.remove();
  if (flags.text('folder') === '') remove(folder);
});

const setup = {
  root: ROOT,
  folder: join(folder, 'nodes'),
  nodeCount: 3,
  spareCount: 1,
  launcher: (index: number) => caps[index]?.launcher ?? [],
};
let cluster = await (checkpoint.addresses ? FolkmootCluster.reopen(setup, checkpoint.addresses) : createCluster());
let doors = openDoors(cluster);
const machine = describeMachine(ROOT, folder);
const samples = new Samples({ machine, load: flags.number('rate'), step_s: STEP_S });
for (const readings of checkpoint.readings) samples.add(readings);
const sample = new Sample(count, checkpoint.known);
const failures = new FailureLog(join(flags.text('out'), 'large-failures.jsonl'), checkpoint.rows.length > 0);
const traffic = new Traffic(failures);
let steps = 0;
let peak_bytes = 0;
const heading = [
  `${count.toLocaleString('en')} keys and as many rows, ${flags.text('mebibytes')} MiB a node, ${flags.text('rate')} requests a second at each door. All share ${machine.cores} cores.`,
  '',
  '| step | from minute | seconds | 99th percentile, ms | longest wait, ms | errors | most memory of a node, MB | stores afterwards, GB | Folkmoot |',
  '|---|--:|--:|--:|--:|--:|--:|--:|---|',
];

function createCluster(): Promise<FolkmootCluster> {
  remove(setup.folder);
  return FolkmootCluster.create(setup);
}

function adminOf(index: number): string {
  const { host, port = 0 } = cluster.nodes[index] ?? {};
  return `${host}:${port + 2}`;
}

/** Zeros for a node that does not run. */
async function stateOf(index: number) {
  try {
    const { pid } = cluster.processOf(index);
    const text = await (await fetch(`http://${adminOf(index)}/metrics`)).text();
    const metric = (name: string): number =>
      Number(new RegExp(`^folkmoot_${name}\\S* (\\S+)$`, 'm').exec(text)?.[1] ?? 0);
    return {
      memory: memoryOf(pid).anonymous_bytes,
      store: metric('store_size_bytes'),
      stalls: metric('store_blocking_reads_total'),
    };
  } catch {
    return { memory: 0, store: 0, stalls: 0 };
  }
}

async function readNodes() {
  const states = await Promise.all(caps.map((_, index) => stateOf(index)));
  peak_bytes = Math.max(peak_bytes, ...states.map(({ memory }) => memory));
  return states;
}

setInterval(async () => {
  const states = await readNodes();
  const ofNodes = states.flatMap(({ memory, store, stalls }, index): Reading[] => [
    ['Memory without the page cache, MB', `node ${index + 1}`, memory / 1e6],
    ['Store, GB', `node ${index + 1}`, store / 1e9],
    ['Blocking reads since its start', `node ${index + 1}`, stalls],
  ]);
  const readings = [...traffic.readings(STEP_S), ...ofNodes];
  checkpoint.readings.push(readings);
  samples.add(readings);
  writeFileSync(join(flags.text('out'), 'large.json'), samples.json());
  writeFileSync(join(flags.text('out'), 'large.svg'), soakSvg(samples, 'More data than memory'));
}, STEP_S * 1_000);

/** `then`: what becomes of the sample. */
async function step(
  name: string,
  work: () => Promise<unknown>,
  then: 'nothing' | 'checked' | 'changed' = 'changed',
): Promise<void> {
  if (++steps <= checkpoint.rows.length) return;
  const minute = Math.round((samples.count * STEP_S) / 60);
  const from_ms = performance.now();
  [traffic.waits, peak_bytes] = [new Histogram(), 0];
  failures.beginStep(name);
  await work();
  const seconds = (performance.now() - from_ms) / 1_000;
  if (then !== 'nothing')
    await sample.check(doors, then === 'changed', (door) => failuresOf(door, 'sample')).finally(save);
  if (traffic.lost > 0) throw new Error(`${traffic.lost} reads found nothing`);
  if (caps.some(({ kills }) => kills > 0)) throw new Error('the kernel has killed a node for lack of memory');
  const stores = (await readNodes()).flatMap(({ store }) => (store > 0 ? (store / 1e9).toFixed(2) : []));
  const { waits } = traffic;
  const felt =
    waits.max_us === 0 ? ['', ''] : [waits.percentile_us(0.99), waits.max_us].map((us) => Math.round(us / 1_000));
  const cells = [
    name,
    minute,
    seconds.toFixed(1),
    ...felt,
    failures.count,
    Math.round(peak_bytes / 1e6),
    stores.join(', '),
    machine.commit,
  ];
  checkpoint.rows.push(`| ${cells.join(' | ')} |`);
  save();
  const lines = [...heading, ...checkpoint.rows];
  console.log(lines.at(-1));
  const report = [...lines, '', ...failures.summary(), '', '![Over time](large.svg)', ''];
  writeFileSync(join(flags.text('out'), 'large.md'), report.join('\n'));
}

function save(): void {
  saveCheckpoint(folder, { ...checkpoint, addresses: cluster.addresses });
}

/** For requests that are sent again. */
function failuresOf(door: string, request: string): Failures {
  const failed = (error: unknown): void => {
    failures.add(door, request, error);
    if (failures.count === 1)
      console.warn(String(error), ...cluster.nodes.map((_, index) => cluster.processOf(index).log));
  };
  return { failed };
}

async function folkmoot(...words: string[]): Promise<void> {
  const command = new ServerProcess(process.execPath, [
    join(ROOT, 'bin/folkmoot.js'),
    ...words,
    `--host=${adminOf(0)}`,
  ]);
  const telling = setInterval(() => console.log(command.log.trimEnd().split('\n').at(-1)), 60_000);
  await command.exited;
  clearInterval(telling);
  if (command.child.exitCode !== 0) throw new Error(command.log);
}

async function addNode(): Promise<void> {
  if (cluster.nodes.length < NODES_MAX) await cluster.addNode();
  save();
  await waitUntil('an even cluster', TIMEOUT_MS, async () => {
    await pause(2_000);
    const status = await withRetries(failuresOf('admin', 'status'), async () =>
      (await fetch(`http://${adminOf(0)}/api/status`)).json(),
    );
    return isEven(status as ClusterStatus, NODES_MAX);
  });
}

async function load(what: string, door: string, work: typeof loadKeys): Promise<void> {
  const progress = {
    loaded: (loaded: number) => traffic.count(`${what} loaded`, loaded),
    ...failuresOf(door, 'load'),
  };
  const endOf = (part: number): number => Math.floor((count * part) / LOAD_PARTS);
  for (let part = 1; part <= LOAD_PARTS; part += 1)
    await step(
      `load ${what}, to ${endOf(part).toLocaleString('en')}`,
      () => work(cluster, endOf(part - 1), endOf(part), progress),
      'nothing',
    );
}

async function restore(): Promise<void> {
  await Promise.all([cluster.kill(), ...Object.values(doors).map((door) => door.close())]);
  // A resumed run begins this step anew, with empty nodes.
  saveCheckpoint(folder, { ...checkpoint, addresses: undefined });
  cluster = await createCluster();
  // The command itself goes on where it has failed.
  await withRetries(failuresOf('admin', 'restore'), () =>
    folkmoot('restore', join(folder, 'backup'), `--scratch=${join(folder, 'scratch')}`),
  );
  doors = openDoors(cluster);
}

const startAgain = async (index: number): Promise<void> => {
  if (!cluster.processOf(index).running) await cluster.startNode(index);
};

await load('keys', 'Redis', loadKeys);
await load('rows', 'CQL', loadRows);
const stopTraffic = traffic.start(doors, sample, flags.number('rate'));
await step('read and write at random', () => pause(flags.number('seconds') * 1_000));
await step('stop a node', () => cluster.processOf(1).stop());
await step('start it', () => startAgain(1));
await step('until it leads again', () => cluster.untilBalanced(TIMEOUT_MS));
await step('kill a node', () =>
  cluster
    .processOf(2)
    .kill()
    .then(() => pause(DOWN_MS)),
);
await step('start it', () => startAgain(2));
await step('add a fourth, until it has its share', addNode);
stopTraffic();
await step('back up', () => folkmoot('backup', join(folder, 'backup')), 'checked');
await step('restore into three new nodes', restore);
process.exit();
