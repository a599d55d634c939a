import { parentPort } from 'node:worker_threads';

/** Lets a worker thread end once its work is done. Deno's port cannot be closed. */
export function leaveParent(): void {
  if (parentPort?.close === undefined) parentPort?.unref();
  else parentPort.close();
}
