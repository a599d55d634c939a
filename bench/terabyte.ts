/** What flushes and merges cost a node that has the layout of a terabyte, in sparse files: `npm run bench -- terabyte`. */
import { readFileSync, rmSync, statSync, watch, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { RESULTS, reportComparison } from './comparison.ts';
import type { Endpoint } from './load/client.ts';
import type { LoadPlan } from './load/plan.ts';
import { KEY, valueText } from './load/requests.ts';
import { pause, runLoad } from './load/run.ts';
import { monotonic_us, readProfile } from './measure/cpu-profile.ts';
import { describeMachine, makeWorkFolder } from './measure/machine.ts';
import { type Point, planFor } from './measure/points.ts';
import { cpuOf_ms, memoryOf } from './measure/processes.ts';
import { Flags } from './options.ts';
import { ask, connectRedis } from './servers/ask-redis.ts';
import { endServersWithThisProcess } from './servers/child.ts';
import { FolkmootCluster } from './servers/folkmoot.ts';
import { sum } from './statistics.ts';
import { addSparseStripes, type SparseShape } from './store/sparse-store.ts';

const REPOSITORY = fileURLToPath(new URL('../..', import.meta.url));
const KEYS = 4_000_000;
const RATE = 1_000;
const PING_PAUSE_MS = 2;
const AFTER_FLUSHALL_MS = 15_000;
const COMMIT_POLL_MS = 50;
const PROFILE_LINES = 40;
const SMALL = { stripes: 550, tablets: 16, runsMin: 1, runsMax: 1, keys: KEYS };
const SET: Point = {
  name: 'set',
  title: 'SET',
  shape: { command: ['SET', KEY, valueText(200)], expects: '+', members: 1 },
  isWrite: true,
  clients: 50,
  pipeline: 1,
};
const TITLES = {
  start: 'CPU of the start, s',
  memory: 'anonymous memory, MB',
  rate: 'SETs a second',
  cpu: 'CPU, % of a core',
  written: 'bytes written, MB a second',
  stored: 'of them for the store, MB a second',
  stall: 'most CPU of the serving thread that a PING waits for, ms',
  wait: 'longest PING, ms',
  emptyingStall: 'most CPU that a PING waits for after FLUSHALL, ms',
  emptyingGap: 'longest time without a commit of the store after FLUSHALL, s',
};
type Figures = Record<keyof typeof TITLES, number>;

const flags = Flags.parse('One node takes 1,000 SETs of 200 bytes a second, with the layout of 1 TB and of 9 GB.', {
  files: { default: '65000', help: 'sparse ones of 16 MiB, each the oldest run of a stripe' },
  tablets: { default: '2000', help: 'of the large node' },
  runs: { default: '3,11', help: 'the fewest and the most in its stripes' },
  warmup: { default: '12', help: 'seconds of load before the window' },
  seconds: { default: '30', help: 'of the window' },
  profile: { default: 'no', help: 'with yes, only the large node runs, and its busiest functions are printed' },
  data: { default: '', help: 'where to put the data; a folder in the temporary folder, if that is on a disk' },
  out: { default: RESULTS, help: 'where to write terabyte.md' },
});
const isProfiled = flags.text('profile') === 'yes';
const folder = makeWorkFolder(REPOSITORY, flags.text('data') || undefined);
const machine = describeMachine(REPOSITORY, folder);
endServersWithThisProcess(() => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));

/** All that the process has given to `write`, also for its sockets. */
function writtenBy_bytes(pid: number): number {
  return Number(/^wchar: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, 'latin1'))?.[1]);
}

/** Returns what tells the bytes of all files that have been made in the folder since, and of each manifest. */
function watchStore(store: string): () => number {
  const sizes = new Map<string, number>();
  let manifests_bytes = 0;
  watch(store, (event, name) => {
    if (name === null || name.endsWith('.new')) return;
    const size = statSync(join(store, name), { throwIfNoEntry: false })?.size ?? 0;
    if (name !== 'manifest') sizes.set(name, Math.max(size, sizes.get(name) ?? 0));
    else if (event === 'rename') manifests_bytes += size;
  }).unref();
  return () => manifests_bytes + sum([...sizes.values()]);
}

/** Finer than the ticks of `stat`. */
function servingCpuOf_ms(pid: number): number {
  return Number.parseInt(readFileSync(`/proc/${pid}/task/${pid}/schedstat`, 'latin1'), 10) / 1e6;
}

async function pingFor(cluster: FolkmootCluster, duration_ms: number): Promise<Pick<Figures, 'stall' | 'wait'>> {
  const [pid = 0] = cluster.pids;
  const connection = connectRedis(cluster.nodes[0] as Endpoint, 60_000);
  const most = { stall: 0, wait: 0 };
  for (const end_ms = performance.now() + duration_ms; performance.now() < end_ms; await pause(PING_PAUSE_MS)) {
    const [cpu_ms, sent_ms] = [servingCpuOf_ms(pid), performance.now()];
    await ask(connection, 'PING');
    most.wait = Math.max(most.wait, performance.now() - sent_ms);
    most.stall = Math.max(most.stall, servingCpuOf_ms(pid) - cpu_ms);
  }
  connection.close();
  return most;
}

async function longestGap_s(manifest: string, duration_ms: number): Promise<number> {
  let longest_ms = 0;
  const begin_ms = Date.now();
  for (; Date.now() < begin_ms + duration_ms; await pause(COMMIT_POLL_MS))
    longest_ms = Math.max(longest_ms, Date.now() - Math.max(begin_ms, statSync(manifest).mtimeMs));
  return longest_ms / 1_000;
}

/** The SETs go on. */
async function measureEmptying(cluster: FolkmootCluster, plan: LoadPlan, store: string) {
  const connection = connectRedis(cluster.nodes[0] as Endpoint, 60_000);
  const [{ stall }, emptyingGap] = await Promise.all([
    pingFor(cluster, AFTER_FLUSHALL_MS),
    longestGap_s(join(store, 'manifest'), AFTER_FLUSHALL_MS),
    runLoad(plan, { warmup_ms: 0, window_ms: AFTER_FLUSHALL_MS }),
    ask(connection, 'FLUSHALL').finally(() => connection.close()),
  ]);
  return { emptyingStall: stall, emptyingGap };
}

async function measure(name: string, shape: SparseShape & { readonly tablets: number }): Promise<Figures> {
  const own = join(folder, name);
  let runtimeFlags: string[] = [];
  const setup = { root: REPOSITORY, folder: own, nodeCount: 1, flags: [`--tablets=${shape.tablets}`] };
  const cluster = await FolkmootCluster.create({ ...setup, runtimeFlags: () => runtimeFlags });
  await cluster.stop();
  const store = join(cluster.folders[0] as string, 'store');
  addSparseStripes(store, shape);
  if (isProfiled) runtimeFlags = ['--cpu-prof', `--cpu-prof-dir=${own}`];
  await cluster.startNode(0);
  const [pid = 0] = cluster.pids;
  const start = cpuOf_ms(pid) / 1_000;
  await cluster.untilBalanced();

  const window_ms = flags.number('seconds') * 1_000;
  const edges: { at_us: number; cpu_ms: number; written_bytes: number; stored_bytes: number }[] = [];
  const storedBytes = watchStore(store);
  let pings = Promise.resolve({ stall: Number.NaN, wait: Number.NaN });
  const onWindow = (edge: 'begin' | 'end'): void => {
    const bytes = { written_bytes: writtenBy_bytes(pid), stored_bytes: storedBytes() };
    edges.push({ at_us: monotonic_us(), cpu_ms: cpuOf_ms(pid), ...bytes });
    if (edge === 'begin') pings = pingFor(cluster, window_ms);
  };
  const plan = { ...(await planFor(cluster, SET, KEYS)), rate: RATE };
  const load = await runLoad(plan, { warmup_ms: flags.number('warmup') * 1_000, window_ms, onWindow });
  const [first, last] = edges;
  if (load.errors > 0 || !first || !last) throw new Error(`SETs have failed: ${load.errorSamples.join('; ')}`);
  const figures = {
    start,
    memory: memoryOf(pid).anonymous_bytes / 1e6,
    rate: load.opsPerSecond,
    cpu: (100 * (last.cpu_ms - first.cpu_ms)) / window_ms,
    written: (last.written_bytes - first.written_bytes) / 1_000 / window_ms,
    stored: (last.stored_bytes - first.stored_bytes) / 1_000 / window_ms,
    ...(await pings),
    ...(await measureEmptying(cluster, plan, store)),
  };
  console.log(name, figures);
  await cluster.stop();
  if (isProfiled) {
    const { functions } = readProfile(own, { from_us: first.at_us, to_us: last.at_us });
    for (const [where, time_us] of [...functions].sort((a, b) => b[1] - a[1]).slice(0, PROFILE_LINES))
      console.log(`${(time_us / 1_000).toFixed(0).padStart(7)} ms  ${where}`);
  }
  return figures;
}

const [runsMin = 1, runsMax = runsMin] = flags.list('runs').map(Number);
const settings = { files: flags.number('files'), tablets: flags.number('tablets'), seconds: flags.number('seconds') };
const large = await measure('large', { ...settings, stripes: settings.files, runsMin, runsMax, keys: KEYS });
if (!isProfiled) {
  const small = await measure('small', SMALL);
  const rows = Object.entries(TITLES).map(([name, title]) => ({
    name,
    title,
    rounds: [large, small].map((figures) => [figures[name as keyof Figures]]),
  }));
  const report = reportComparison({
    machine,
    settings: { ...settings, runs: `${runsMin} to ${runsMax}` },
    sides: ['large', '9 GB'],
    rows,
  });
  writeFileSync(join(flags.text('out'), 'terabyte.md'), report);
}
process.exit();
