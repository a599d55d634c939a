/** An hour of ordinary load on a constant amount of live data, to see whether anything drifts: `npm run bench -- soak`. */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { RESULTS } from './comparison.ts';
import { pause } from './load/run.ts';
import { describeMachine, makeWorkFolder } from './measure/machine.ts';
import { Flags } from './options.ts';
import { endServersWithThisProcess } from './servers/child.ts';
import { FolkmootCluster } from './servers/folkmoot.ts';
import { NodeSampler } from './soak/nodes.ts';
import { Samples } from './soak/samples.ts';
import { soakSvg } from './soak/svg.ts';
import { Traffic } from './soak/traffic.ts';
import { openWorkloads } from './soak/workloads.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const SAMPLES_MAX = 120;
const LOOK_S = 5;
const SAVE_S = 60;

const flags = Flags.parse('Runs a job queue, a cache and a time series on three nodes, and draws them over time.', {
  minutes: { default: '60', help: 'how long; the live data stops growing within five' },
  load: { default: '1', help: 'multiplies the rates, and so the live data' },
  root: { default: '', help: 'the folder of another built package to measure' },
  out: { default: '', help: 'the folder for soak.svg and soak.json, in place of bench/results' },
});
const [length_s, load] = [flags.number('minutes') * 60, flags.number('load')];
if (!(length_s > 0 && load > 0)) {
  console.error('--minutes and --load must be above 0.');
  process.exit(2);
}
const root = resolve(flags.text('root') || ROOT);
const out = resolve(flags.text('out') || RESULTS);
mkdirSync(out, { recursive: true });

const folder = makeWorkFolder(ROOT, undefined);
endServersWithThisProcess(() => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
const step_s = Math.ceil(length_s / SAMPLES_MAX / LOOK_S) * LOOK_S;
const samples = new Samples({ machine: describeMachine(root, folder), load, step_s });
const cluster = await FolkmootCluster.create({ root, folder, nodeCount: 3 });
const workloads = await openWorkloads(cluster, load);
const nodes = new NodeSampler(cluster);
await nodes.look();
const traffic = workloads.map((workload) => new Traffic(workload));

function save(): void {
  writeFileSync(join(out, 'soak.json'), samples.json());
  writeFileSync(join(out, 'soak.svg'), soakSvg(samples));
}

console.log(`${join(out, 'soak.svg')} is drawn anew every minute.`);
const start_ms = performance.now();
let sampled_ms = start_ms;
try {
  for (let at_s = LOOK_S; at_s < length_s + LOOK_S; at_s += LOOK_S) {
    await pause(Math.max(0, start_ms + at_s * 1_000 - performance.now()));
    await nodes.look();
    if (at_s % step_s === 0) {
      const seconds = (performance.now() - sampled_ms) / 1_000;
      sampled_ms += seconds * 1_000;
      samples.add([...traffic.flatMap((each) => each.take(seconds)), ...nodes.take(seconds)]);
    }
    if (at_s % SAVE_S === 0) save();
  }
} finally {
  save();
  console.log(samples.table());
}
process.exit(traffic.some(({ hasFailed }) => hasFailed) ? 1 : 0);
