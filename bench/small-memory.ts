/**
 * A store larger than the node's memory: `npm run bench -- small-memory`, as root. Each node runs in a control group, whose limit it finds
 * by itself. It is loaded, overwritten and read; starts and idle CPU are measured with an empty store and with the full one.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type ComparedRow, RESULTS, saveComparison } from './comparison.ts';
import { KEY, valueText } from './load/requests.ts';
import { pause } from './load/run.ts';
import { describeMachine, makeWorkFolder } from './measure/machine.ts';
import { fillWith, measurePoint, POINTS, type Point } from './measure/points.ts';
import { cpuOf_ms, diskOf_bytes, memoryOf, readOf_bytes } from './measure/processes.ts';
import { Flags } from './options.ts';
import { endServersWithThisProcess } from './servers/child.ts';
import { MemoryCap } from './servers/control-group.ts';
import { FolkmootCluster } from './servers/folkmoot.ts';
import { sum } from './statistics.ts';

const REPOSITORY = fileURLToPath(new URL('../..', import.meta.url));
const MIB = 2 ** 20;
const SAMPLE_MS = 50;
const PROGRESS_MS = 10_000;
/** After a start the compiler still works. */
const REST_MS = 2_000;

const flags = Flags.parse('Loads, overwrites and reads more data than a node has memory.', {
  nodes: { default: '3', help: 'nodes, each with all the data' },
  memory: { default: '512', help: 'MiB for each node, the page cache included' },
  keys: { default: '600000', help: 'keys of 16 bytes' },
  'value-bytes': { default: '1024', help: 'the size of their values' },
  seconds: { default: '20', help: 'how long they are overwritten, and then read' },
  'limit-seconds': { default: '600', help: 'when loading, overwriting and reading together are given up' },
  'idle-seconds': { default: '5', help: 'how long idle nodes are watched' },
  data: { default: '', help: 'where to put the data; a folder in the temporary folder, if that is on a disk' },
  out: { default: RESULTS, help: 'where to write small-memory.json and small-memory.md' },
});
const folder = makeWorkFolder(REPOSITORY, flags.text('data') || undefined);
const nodeCount = flags.number('nodes');
const keyCount = flags.number('keys');
const rows: ComparedRow[] = [];

function note(name: string, title: string, value: number): void {
  rows.push({ name, title, rounds: [[value]] });
  console.log(`${title}: ${value.toFixed(1)}`);
}

async function measureRestart(cluster: FolkmootCluster, store: 'empty' | 'full'): Promise<void> {
  await cluster.stop();
  const begun_ms = performance.now();
  await Promise.all(cluster.nodes.map((_, index) => cluster.startNode(index)));
  note(`ready-${store}`, `start until ready, ${store} store, s`, (performance.now() - begun_ms) / 1_000);
  await cluster.untilBalanced();
  await pause(REST_MS);
  const idle_ms = flags.number('idle-seconds') * 1_000;
  const before_ms = sum(cluster.pids.map(cpuOf_ms));
  await pause(idle_ms);
  const share = (sum(cluster.pids.map(cpuOf_ms)) - before_ms) / idle_ms / nodeCount;
  note(`idle-${store}`, `idle node after that, % of a core`, share * 100);
}

async function measureLoad(cluster: FolkmootCluster): Promise<void> {
  const named = (name: string): Point => POINTS.find((point) => point.name === name) as Point;
  const small = named('set-50-p16');
  const command = ['SET', KEY, valueText(flags.number('value-bytes'))];
  const set: Point = { ...small, shape: { ...small.shape, command } };
  const loaded = await fillWith(cluster, set, keyCount);
  note('load', 'loading, keys a second', keyCount / loaded.seconds);
  let failures = loaded.errors;
  for (const point of [set, named('get-50')]) {
    const times = { warmup_ms: 0, window_ms: flags.number('seconds') * 1_000 };
    const result = await measurePoint(cluster, point, keyCount, times);
    note(`${point.name}-rate`, `${point.title}: a second`, result.opsPerSecond);
    note(`${point.name}-p99`, `${point.title}: 99th percentile, ms`, result.p99_us / 1_000);
    failures += result.errors + result.misses;
    for (const sample of result.errorSamples) console.log(sample);
  }
  note('failures', 'requests refused, or keys not found', failures);
  note('disk', 'disk of a node, MiB', sum(cluster.folders.map(diskOf_bytes)) / nodeCount / MIB);
}

/** Rejects when one of the running nodes ends. */
async function whenNodeEnds(cluster: FolkmootCluster): Promise<never> {
  const servers = cluster.nodes.map((_, index) => cluster.processOf(index));
  const { child, log } = await Promise.race(servers.map((server) => server.exited.then(() => server)));
  throw new Error(`a node has ended (${child.signalCode ?? child.exitCode}):\n${log}`);
}

async function whenTimeIsUp(): Promise<never> {
  await pause(flags.number('limit-seconds') * 1_000);
  throw new Error('the load has not ended within --limit-seconds');
}

function tellProgress({ pids: [pid], folders: [own = ''] }: FolkmootCluster): void {
  if (pid === undefined) return;
  const sizes = { disk: diskOf_bytes(own), anonymous: memoryOf(pid).anonymous_bytes, read: readOf_bytes(pid) };
  const words = Object.entries(sizes).map(([name, bytes]) => `${name} ${Math.round(bytes / MIB)}`);
  console.log(`  ${process.uptime().toFixed(0)} s, first node, MiB: ${words.join(', ')}`);
}

const caps: MemoryCap[] = [];
endServersWithThisProcess(() => {
  for (const cap of caps) cap.remove();
  rmSync(folder, { recursive: true, force: true });
});
const machine = describeMachine(REPOSITORY, folder);
while (caps.length < nodeCount) caps.push(new MemoryCap(flags.number('memory') * MIB));
const launcher = (index: number): readonly string[] => (caps[index] as MemoryCap).launcher;
const cluster = await FolkmootCluster.create({ root: REPOSITORY, folder: join(folder, 'data'), nodeCount, launcher });
let peak_bytes = 0;
setInterval(() => {
  for (const pid of cluster.pids) peak_bytes = Math.max(peak_bytes, memoryOf(pid).anonymous_bytes);
}, SAMPLE_MS);
setInterval(tellProgress, PROGRESS_MS, cluster);
try {
  await measureRestart(cluster, 'empty');
  await Promise.race([measureLoad(cluster), whenNodeEnds(cluster), whenTimeIsUp()]);
  await measureRestart(cluster, 'full');
} catch (error) {
  console.error(error);
  process.exitCode = 1;
}
note('peak', 'most anonymous memory of a node, MiB', peak_bytes / MIB);
note('kills', 'nodes killed by the kernel', sum(caps.map(({ kills }) => kills)));
const settings = Object.fromEntries(
  ['nodes', 'memory', 'keys', 'value-bytes', 'seconds'].map((name) => [name, flags.number(name)]),
);
saveComparison(flags.text('out'), 'small-memory', { machine, settings, sides: ['Folkmoot'], rows });
process.exit();
