/**
 * Writes that last long enough to reach the store, beside Redis and another commit: `npm run bench -- sustained --against=HEAD~1`.
 * A few seconds of load stay in the overlay, and hide what the store costs.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { RESULTS, saveComparison } from './comparison.ts';
import { deviceBytesWritten } from './measure/device.ts';
import { describeMachine, makeWorkFolder } from './measure/machine.ts';
import { fill, measurePoint, POINTS, type Point } from './measure/points.ts';
import { cpuOf_ms, type Memory, memoryOf } from './measure/processes.ts';
import { Flags } from './options.ts';
import { endServersWithThisProcess } from './servers/child.ts';
import type { Deployment } from './servers/deployment.ts';
import { FolkmootCluster } from './servers/folkmoot.ts';
import { buildCommit } from './servers/other-build.ts';
import { ReplicatedRedis } from './servers/redis.ts';
import { sum } from './statistics.ts';

const REPOSITORY = fileURLToPath(new URL('../..', import.meta.url));
const POINT = POINTS.find(({ name }) => name === 'set-50-p16') as Point;

const flags = Flags.parse('Loads keys, overwrites them for a minute, and counts CPU time and what the disk is given.', {
  keys: { default: '1000000', help: 'keys of 16 + 64 bytes' },
  seconds: { default: '60', help: 'how long they are overwritten; 0 only loads them' },
  rounds: { default: '3', help: 'rounds, the sides in turn, each on new servers' },
  against: { default: '', help: 'a commit to measure as well' },
  data: { default: '', help: 'where to put the data; a folder in the temporary folder, if that is on a disk' },
  out: { default: RESULTS, help: 'where to write sustained-KEYS.json and sustained-KEYS.md' },
});
const folder = makeWorkFolder(REPOSITORY, flags.text('data') || undefined);
const keyCount = flags.number('keys');
const seconds = flags.number('seconds');

const ROWS = {
  load_s: 'loading the keys, s',
  loadDevice_bytes: 'bytes to the device per loaded key and server',
  memory_bytes: 'memory (RSS) per key and server, bytes',
  anonymous_bytes: 'of that, not backed by a file',
  rate: 'SETs a second, 50 clients, pipeline 16',
  cpu_us: 'CPU of all servers per SET, µs',
  p99_ms: '99th percentile, ms',
  device_bytes: 'bytes to the device per SET and server',
  heap_mb: 'anonymous memory per server, MB',
} as const;
type Figures = Partial<Record<keyof typeof ROWS, number>>;

function meanMemory({ pids }: Deployment, kind: keyof Memory): number {
  return sum(pids.map((pid) => memoryOf(pid)[kind])) / pids.length;
}

async function measureLoading(target: Deployment): Promise<Figures> {
  const empty = { rss: meanMemory(target, 'rss_bytes'), anonymous: meanMemory(target, 'anonymous_bytes') };
  const before_bytes = deviceBytesWritten(folder);
  const loaded = await fill(target, keyCount);
  if (loaded.errors > 0) throw new Error(`${target.side} refused ${loaded.errors} writes`);
  await target.untilStored();
  return {
    load_s: loaded.seconds,
    loadDevice_bytes: (deviceBytesWritten(folder) - before_bytes) / keyCount / target.pids.length,
    memory_bytes: (meanMemory(target, 'rss_bytes') - empty.rss) / keyCount,
    anonymous_bytes: (meanMemory(target, 'anonymous_bytes') - empty.anonymous) / keyCount,
  };
}

async function measureOverwriting(target: Deployment): Promise<Figures> {
  const { pids } = target;
  const before = { bytes: deviceBytesWritten(folder), cpu_ms: sum(pids.map(cpuOf_ms)) };
  const result = await measurePoint(target, POINT, keyCount, { warmup_ms: 0, window_ms: seconds * 1_000 });
  if (result.errors > 0) throw new Error(`${target.side} refused ${result.errors} writes: ${result.errorSamples[0]}`);
  const heap_bytes = meanMemory(target, 'anonymous_bytes');
  // What is still in memory is written now, and belongs to these writes.
  await target.untilStored();
  const cpu_ms = sum(pids.map(cpuOf_ms)) - before.cpu_ms;
  return {
    rate: result.opsPerSecond,
    cpu_us: (cpu_ms * 1_000) / result.operations,
    p99_ms: result.p99_us / 1_000,
    device_bytes: (deviceBytesWritten(folder) - before.bytes) / result.operations / pids.length,
    heap_mb: heap_bytes / 2 ** 20,
  };
}

async function main(): Promise<void> {
  endServersWithThisProcess(() => rmSync(folder, { recursive: true, force: true }));
  const machine = describeMachine(REPOSITORY, folder);
  const data = join(folder, 'data');
  const folkmoot = (root: string) => () => FolkmootCluster.create({ root, folder: data, nodeCount: 3 });
  const against = flags.text('against');
  const sides: { name: string; create: () => Promise<Deployment>; rounds: Figures[] }[] = [
    { name: 'Folkmoot', create: folkmoot(REPOSITORY), rounds: [] },
    { name: 'Redis', create: () => ReplicatedRedis.create(data), rounds: [] },
  ];
  if (against !== '')
    sides.push({ name: against, create: folkmoot(buildCommit(REPOSITORY, against, folder)), rounds: [] });
  for (let round = 0; round < flags.number('rounds'); round++) {
    for (const side of round % 2 === 0 ? sides : sides.toReversed()) {
      const target = await side.create();
      const figures = { ...(await measureLoading(target)), ...(seconds > 0 ? await measureOverwriting(target) : {}) };
      console.log(`round ${round + 1} ${side.name} ${JSON.stringify(figures)}`);
      side.rounds.push(figures);
      await target.stop();
      rmSync(data, { recursive: true, force: true });
    }
  }
  const rows = (Object.entries(ROWS) as [keyof Figures, string][]).map(([name, title]) => ({
    name,
    title,
    rounds: sides.map(({ rounds }) => rounds.flatMap((figures) => figures[name] ?? [])),
  }));
  saveComparison(flags.text('out'), `sustained-${keyCount}`, {
    machine,
    settings: { keys: keyCount, seconds, rounds: flags.number('rounds'), Redis: machine.redis },
    sides: sides.map(({ name }) => name),
    rows: rows.filter(({ rounds }) => rounds.flat().length > 0),
  });
}

main().then(
  () => process.exit(0),
  (error: unknown) => {
    console.error(error);
    process.exit(1);
  },
);
