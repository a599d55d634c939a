/** BullMQ jobs that are added, run and removed. */
import { Queue, Worker } from 'bullmq';
import type { Endpoint } from '../load/client.ts';
import { CLIENTS } from './work.ts';

/** Each function adds a job, and resolves when it has been run. `closers` gets what ends the queue and its worker. */
export function bullMqCallers(leader: Endpoint, closers: (() => unknown)[]): (() => Promise<unknown>)[] {
  const options = { connection: leader, prefix: '{q}' };
  const queue = new Queue<number>('jobs', options);
  const worker = new Worker<number>('jobs', async () => undefined, { ...options, concurrency: CLIENTS });
  const waiting = new Map<number, () => void>();
  worker.on('completed', ({ data }) => waiting.get(data)?.());
  closers.push(() => Promise.all([worker.close(), queue.close()]));
  return Array.from(
    { length: CLIENTS },
    (_, index) => () =>
      Promise.all([
        new Promise<void>((resolve) => waiting.set(index, resolve)),
        queue.add('job', index, { removeOnComplete: true }),
      ]),
  );
}
