/** What further processes on a machine add: `npm run bench -- processes`. */

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { IS_SMOKE, shortInSmoke } from './all/record.ts';
import { type ComparedRow, reportComparison } from './comparison.ts';
import { describeMachine, makeWorkFolder } from './measure/machine.ts';
import { fill, measurePoint, POINTS, type Point } from './measure/points.ts';
import { Flags } from './options.ts';
import { endServersWithThisProcess } from './servers/child.ts';
import { FolkmootCluster } from './servers/folkmoot.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const UNCACHED_KEYS = IS_SMOKE ? 5_000 : 500_000;
const WARMUP_MS = shortInSmoke(2_000);

const flags = Flags.parse('Compares two processes on a machine with one, for reads that miss the read cache.', {
  rounds: { default: '3', help: 'turns of each side' },
  seconds: { default: '6', help: 'length of each measurement' },
});
const folder = makeWorkFolder(ROOT, undefined);
const remove = (path: string): void => rmSync(path, { recursive: true, force: true, maxRetries: 5 });
endServersWithThisProcess(() => remove(folder));
const [rounds, window_ms] = [flags.number('rounds'), flags.number('seconds') * 1_000];

/** One machine without replicas, with two processes and with one. The read cache is off, so every read goes to the store. */
async function uncachedRows(): Promise<ComparedRow[]> {
  const point = POINTS.find(({ name }) => name === 'get-50-p16') as Point;
  const sides: { cluster: FolkmootCluster; rates: number[] }[] = [];
  for (const processes of [2, 1]) {
    const setup = { root: ROOT, folder: join(folder, `uncached-${processes}`), nodeCount: 1, processes };
    const cluster = await FolkmootCluster.create({ ...setup, flags: ['--read-cache-bytes=0'] });
    await fill(cluster, UNCACHED_KEYS);
    await cluster.untilStored();
    sides.push({ cluster, rates: [] });
  }
  for (let round = 0; round < rounds; round += 1) {
    for (const { cluster, rates } of sides) {
      const result = await measurePoint(cluster, point, UNCACHED_KEYS, { warmup_ms: WARMUP_MS, window_ms });
      if (result.errors > 0) throw new Error(`${result.errors} reads were refused: ${result.errorSamples[0]}`);
      rates.push(result.opsPerSecond);
    }
  }
  for (const { cluster } of sides) await cluster.kill();
  const title = 'one machine, two processes: uncached GETs a second, pipeline 16';
  return [{ name: 'uncached', title, rounds: sides.map(({ rates }) => rates) }];
}

const machine = describeMachine(ROOT, folder);
const rows = await uncachedRows();
reportComparison({
  machine,
  settings: { rounds, seconds: flags.number('seconds') },
  sides: ['several processes', 'one process'],
  rows,
});
process.exit();
