/** What a subject is given to do. */
import type { LoadTimes } from '../load/run.ts';
import type { Subject } from './subjects.ts';

export const CLIENTS = 50;

export type Fill = (subject: Subject, keys: number) => Promise<unknown>;

export interface Outcome {
  /** Requests a second. */
  readonly rate: number;
  /** The load's own CPU time for a request, and the latencies, where it measures them. */
  readonly clientCpu_us?: number;
  readonly p50_us?: number;
  readonly p99_us?: number;
}

export interface Work {
  readonly fill?: Fill;
  /** Rejects after an error or a miss. */
  run(subject: Subject, keys: number, times: LoadTimes): Promise<Outcome>;
  /** The node that has most of the work; the first when left out. */
  busiestNode?(subject: Subject): Promise<number>;
}

export function outcomeOf(result: Required<Omit<Outcome, 'rate'>> & { readonly opsPerSecond: number }): Outcome {
  const { opsPerSecond, clientCpu_us, p50_us, p99_us } = result;
  return { rate: opsPerSecond, clientCpu_us, p50_us, p99_us };
}

/** Rows that share a fill share its data. */
export function oncePerSubject<T>(make: (subject: Subject, keys: number) => Promise<T>): typeof make {
  const made = new WeakMap<Subject, Promise<T>>();
  return (subject, keys) => {
    const result = made.get(subject) ?? make(subject, keys);
    made.set(subject, result);
    return result;
  };
}
