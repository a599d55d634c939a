/** What a burst of writes leaves behind: flushes beside reads, bytes for the device, and memory. */
import { pause, runLoad } from '../load/run.ts';
import { deviceBytesWritten } from '../measure/device.ts';
import { fill, POINTS, type Point, planFor } from '../measure/points.ts';
import { memoryOf } from '../measure/processes.ts';
import { FolkmootCluster } from '../servers/folkmoot.ts';
import { spreadOf } from '../statistics.ts';
import type { LatencyRow } from './row.ts';

const GET = POINTS.find(({ name }) => name === 'get-50') as Point;
const KEYS = 1_000_000;
const WARMUP_KEYS = 1_000;
const READ_MS = 30_000;
const QUIET_MS = 20_000;

export const BURST: LatencyRow = {
  name: 'burst',
  method:
    'Three nodes that have served reads for three seconds are given a million keys as fast as they take them. Then 50 clients read ' +
    'random keys for 30 seconds. Memory is that of the largest node, 20 seconds after everything is stored.',
  async measure({ root, folder, scale }) {
    const cluster = await FolkmootCluster.create({ root, folder, nodeCount: 3 });
    try {
      const keys = Math.round(KEYS * scale);
      await fill(cluster, WARMUP_KEYS);
      await runLoad(await planFor(cluster, GET, WARMUP_KEYS), { warmup_ms: 0, window_ms: 3_000 });
      const before_bytes = deviceBytesWritten(folder);
      const written = await fill(cluster, keys);
      // The load process compiles its own code in its first moments.
      const read = await runLoad(await planFor(cluster, GET, keys), { warmup_ms: 500, window_ms: READ_MS * scale });
      if (written.errors + read.errors + read.misses > 0) throw new Error(`errors or misses: ${read.errorSamples}`);
      console.log(`  reads in each second: ${read.rates.map(Math.round).join(' ')}`);
      await cluster.untilStored();
      const device_bytes = deviceBytesWritten(folder) - before_bytes;
      await pause(QUIET_MS * scale);
      const { min, median } = spreadOf(read.rates);
      return {
        'slowest second of reads / the median second': min / median,
        'reads in the median second': median,
        'longest read, ms': read.max_us / 1_000,
        'keys written a second': keys / written.seconds,
        'device bytes for a key and node': device_bytes / keys / cluster.pids.length,
        'anonymous memory of a quiet node, MiB':
          Math.max(...cluster.pids.map((pid) => memoryOf(pid).anonymous_bytes)) / 2 ** 20,
      };
    } finally {
      await cluster.kill();
    }
  },
};
