/** More data than memory, on slow volumes: `npm run bench -- cold`. Needs root, for control groups. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { RESULTS, saveComparison } from './comparison.ts';
import { keyText } from './load/keys.ts';
import { runLoad } from './load/run.ts';
import { deviceOf } from './measure/device.ts';
import { describeMachine, makeWorkFolder } from './measure/machine.ts';
import { planFor } from './measure/points.ts';
import { Flags } from './options.ts';
import { endServersWithThisProcess } from './servers/child.ts';
import { capReads, MemoryCap } from './servers/control-group.ts';
import { rootOfCommit, type Subject, startFolkmoot, startKvrocks } from './speed/subjects.ts';
import { checked, load, pointOf } from './store/many-keys.ts';
import { COPIES, freshSeed, inTurns, type Side } from './store/part.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const HOT_RATE = 200;
const WARMUP_MS = 3_000;
const LOADS = { reads: pointOf(false, 1), 'pipelined reads': pointOf(false, 16), overwrites: pointOf(true, 16) };

const flags = Flags.parse(
  '50 clients read and overwrite keys at random, while another reads one key 200 times a second. Each of three servers has a limit of memory, and after loading one of reads.',
  {
    keys: { default: '3000000', help: 'of 16 + 200 bytes' },
    mebibytes: { default: '512', help: 'of memory for a server, with its page cache' },
    reads: { default: '3000', help: 'a second from the volume of a server' },
    rounds: { default: '3', help: 'turns of each side' },
    seconds: { default: '20', help: 'of a turn' },
    beside: { default: 'kvrocks', help: 'kvrocks (KVROCKS_BIN) and earlier commits, with commas' },
    out: { default: RESULTS, help: 'where to write cold.json and cold.md' },
  },
);
const keys = flags.number('keys');
const folder = makeWorkFolder(ROOT, undefined);
const machine = describeMachine(ROOT, folder);
const undo: (() => void)[] = [];
endServersWithThisProcess(() => {
  for (const each of undo.splice(0)) each();
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
});

async function start(name: string, own: string): Promise<Subject> {
  const mebibytes = flags.number('mebibytes');
  const caps = Array.from({ length: COPIES }, () => new MemoryCap(mebibytes * 2 ** 20));
  for (const cap of caps) undo.push(() => cap.remove());
  const launcher = (index: number): readonly string[] => caps[index]?.launcher ?? [];
  if (name === 'kvrocks') return startKvrocks(own, { launcher, mebibytes });
  const root = name === 'tree' ? ROOT : await rootOfCommit(name);
  return startFolkmoot(name === 'tree' ? 'tree' : 'commit', name, { root, folder: own, launcher });
}

const sides: Side[] = [];
for (const name of ['tree', ...flags.list('beside')]) {
  const side = { subject: await start(name, join(folder, name)), folder: join(folder, name) };
  console.log(`${name} has loaded ${Math.round(await load(side, 0, keys))} keys a second`);
  await side.subject.untilQuiet();
  for (const pid of side.subject.pids) undo.push(capReads(pid, deviceOf(folder), flags.number('reads')));
  sides.push(side);
}

const rows = [];
for (const [name, point] of Object.entries(LOADS)) {
  const turns = await inTurns(sides, flags.number('rounds'), async ({ subject }) => {
    const times = { warmup_ms: WARMUP_MS, window_ms: flags.number('seconds') * 1_000 };
    const one = await planFor(subject, LOADS.reads, 1);
    const [all, hot] = await Promise.all([
      runLoad({ ...(await planFor(subject, point, keys)), seed: freshSeed() }, times).then(checked),
      runLoad({ ...one, shape: { ...one.shape, hotKey: keyText(0) }, rate: HOT_RATE }, times).then(checked),
    ]);
    const figures = [all.opsPerSecond, hot.p99_us / 1_000] as const;
    console.log(`${subject.name}: ${Math.round(figures[0])} ${name} a second, hot key ${figures[1].toFixed(1)} ms`);
    return figures;
  });
  const column = (at: 0 | 1): number[][] => turns.map((side) => side.map((figures) => figures[at]));
  rows.push(
    { name, title: `${name} a second`, rounds: column(0) },
    { name: `beside ${name}`, title: `99th percentile of the hot key beside ${name}, ms`, rounds: column(1) },
  );
}
saveComparison(flags.text('out'), 'cold', {
  machine,
  settings: Object.fromEntries(
    ['keys', 'mebibytes', 'reads', 'rounds', 'seconds'].map((name) => [name, flags.number(name)]),
  ),
  sides: sides.map(({ subject }) => subject.name),
  rows,
});
process.exit();
