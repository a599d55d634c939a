/** What deleted rows cost the reader of a queue's head. */
import { readFileSync } from 'node:fs';
import { intValue } from '../cql/client.ts';
import { rowCountOf } from '../cql/session.ts';
import { pause } from '../load/run.ts';
import { spreadOf, sum } from '../statistics.ts';
import { fillPartition, withTable } from './cql-table.ts';
import type { LatencyRow } from './row.ts';

const ROWS = 100_000;
const STEP_ROWS = 100;
const WARMUP_READS = 1_000;
const WINDOW_READS = 50;
/** Followers apply the deletion meanwhile, and the kernel books the time of threads that fall asleep. */
const SETTLE_MS = 2;

/** Finer than the ticks of /proc/PID/stat. */
function servingCpu_us(pids: readonly number[]): number {
  return sum(pids.map((pid) => Number.parseInt(readFileSync(`/proc/${pid}/schedstat`, 'latin1'), 10))) / 1_000;
}

export const CQL_QUEUE: LatencyRow = {
  name: 'cql-queue',
  method:
    'A partition has 100,000 stored rows. A client reads its head with LIMIT 1, deletes the first 100 rows by key, and repeats. ' +
    'CPU is that of the three serving threads during a read: the median of 50 reads at first, and of the worst 50 in a row later.',
  measure: (setup) =>
    withTable(setup, async (session, cluster) => {
      const count = Math.round(ROWS * setup.scale);
      await fillPartition(session, count);
      await cluster.untilStored();
      const head = await session.prepare('SELECT c FROM t WHERE k = 0 LIMIT 1');
      const remove = await session.prepare('DELETE FROM t WHERE k = 0 AND c = ?');
      const read_us = async (): Promise<number> => {
        await pause(SETTLE_MS);
        const before_us = servingCpu_us(cluster.pids);
        if (rowCountOf(await session.execute(head)) !== 1) throw new Error('the queue has no head');
        await pause(1);
        return servingCpu_us(cluster.pids) - before_us;
      };
      for (let i = 0; i < WARMUP_READS; i++) await session.execute(head);
      const reads_us: number[] = [];
      while (reads_us.length < WINDOW_READS) reads_us.push(await read_us());
      for (let c = 0; c < count; c += STEP_ROWS) {
        reads_us.push(await read_us());
        await session.batch(
          remove,
          Array.from({ length: STEP_ROWS }, (_, i) => [intValue(c + i)]),
        );
      }
      const [first_us = Number.NaN, ...later_us] = Array.from(
        { length: Math.ceil(reads_us.length / WINDOW_READS) },
        () => spreadOf(reads_us.splice(0, WINDOW_READS)).median,
      );
      return {
        'CPU to read the head while it is consumed / at first': Math.max(...later_us) / first_us,
        'CPU at first, µs': first_us,
        'CPU while it is consumed, µs': Math.max(...later_us),
      };
    }),
};
