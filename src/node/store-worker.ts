/** The store thread (store-thread.ts). A flush and a merge take turns on it, step by step. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { type MessagePort, parentPort } from 'node:worker_threads';
import { hidesKeys } from '../storage/errors.ts';
import { ascending } from '../storage/lsm/changes.ts';
import { type FlushJob, type Pause, runFlush, runIngest, runMerge } from '../storage/lsm/jobs.ts';
import { setOf } from '../storage/lsm/key-ranges.ts';
import type { StoredFile } from '../storage/lsm/layout.ts';
import { CellOrder } from '../storage/overlay/cell-order.ts';
import { KeyTable } from '../storage/overlay/key-table.ts';
import { TableChanges } from '../storage/overlay/table-changes.ts';
import type { FromWorker, JobFailure, Order, SharedTables, ToWorker } from './store-thread.ts';
import { RealDisk } from './system/real-disk.ts';

const port = parentPort as MessagePort;
const disk = new RealDisk();
const paused = new Map<number, (steps: number) => void>();
/** Used again by ingestions that follow each other. Like the shared memory, it serves one at a time. */
let ownMemory = Buffer.alloc(0);
const say = (message: FromWorker): void => port.postMessage(message);

function pauseOf(job: number): Pause {
  let steps = 1;
  return async (entries) => {
    steps -= 1;
    if (steps > 0) return nextTurn();
    steps = await new Promise((resolve) => {
      paused.set(job, resolve);
      say({ job, entries });
    });
    if (steps === 0) throw new Error('the job was ended');
  };
}

function changesOf({ deleted }: FlushJob, { memory, places }: SharedTables): TableChanges {
  const ranges = deleted.length === 0 ? null : setOf(deleted);
  const tables = places.map(({ at, end }) => KeyTable.ofCopy(memory, at, end));
  return new TableChanges(tables.map((table) => ({ table, order: new CellOrder(table), ranges })));
}

function run(order: Order, pause: Pause): Promise<StoredFile[]> {
  if ('merge' in order) return runMerge(disk, order.merge, pause);
  if ('ingest' in order) return runIngest(disk, order.ingest, slicesOf(order.slices), pause);
  ownMemory = Buffer.alloc(0);
  return runFlush(disk, order.flush, ascending(changesOf(order.flush, order.tables)), pause);
}

/** One copy of all is quicker than copying each block out of shared memory, which goes byte by byte where it is not aligned. */
function slicesOf({ memory, places }: SharedTables): Buffer[] {
  if (ownMemory.length < memory.byteLength) ownMemory = Buffer.allocUnsafeSlow(memory.byteLength);
  ownMemory.set(new Uint8Array(memory, 0, places.at(-1)?.end ?? 0));
  return places.map(({ at, end }) => ownMemory.subarray(at, end));
}

function failureOf(error: Error): JobFailure {
  const failure = { message: error.message, code: (error as NodeJS.ErrnoException).code };
  return hidesKeys(error) ? { ...failure, damage: { path: error.path, lo: error.lo, hi: error.hi } } : failure;
}

port.on('message', (message: ToWorker) => {
  const { job } = message;
  if ('steps' in message) {
    paused.get(job)?.(message.steps);
    paused.delete(job);
    return;
  }
  run(message, pauseOf(job)).then(
    (files) => say({ job, files }),
    (error: Error) => say({ job, failure: failureOf(error) }),
  );
});
say({ job: 0, files: [] });
