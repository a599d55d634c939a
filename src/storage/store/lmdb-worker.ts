/** The store thread (lmdb-thread.ts): it sorts and writes one job at a time. Any failure but a full disk ends it. */

import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import { StoreFullError } from '../errors.ts';
import { CellOrder } from '../overlay/cell-order.ts';
import { KeyTable } from '../overlay/key-table.ts';
import { RangeSet } from '../overlay/range-set.ts';
import { TableChanges } from '../overlay/table-changes.ts';
import { FILE_NAME } from './file-names.ts';
import { openDatabase } from './lmdb-database.ts';
import { StoreRoom } from './lmdb-store-room.ts';
import type { FromStoreThread, StoreJob, ToStoreThread } from './lmdb-thread.ts';
import { LmdbWrite } from './lmdb-write.ts';

const port = parentPort as MessagePort;
const database = openDatabase(workerData as string);

/** The two threads speak in turn. */
function say(message: FromStoreThread): Promise<ToStoreThread> {
  port.postMessage(message);
  return new Promise((resolve) => port.once('message', resolve));
}

async function write(job: StoreJob): Promise<'done' | 'full'> {
  const ranges = new RangeSet();
  for (const { lo, hi } of job.ranges) ranges.add(lo, hi);
  const parts = job.tables.map(({ at, end }) => {
    const table = KeyTable.ofCopy(job.memory, at, end);
    return { table, order: new CellOrder(table), ranges };
  });
  // The serving thread may have written since the last job.
  database.resetReadTxn();
  try {
    await new LmdbWrite(database, {
      room: new StoreRoom(`${job.path}/${FILE_NAME}`),
      changes_max: job.changes_max,
      inSteps: false,
      between: async (changes) => void (await say(changes)),
    }).run(job.ranges, new TableChanges(parts), job.trailer);
    return 'done';
  } catch (error) {
    if (error instanceof StoreFullError) return 'full';
    throw error;
  }
}

for (let job = await say('ready'); typeof job === 'object'; ) job = await say(await write(job));
await database.close();
// Ends this thread only. A preloaded module with a timer would keep it alive.
process.exit(0);
