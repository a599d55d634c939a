/** What a subject is given to do. */
import type { LoadTimes } from '../load/run.ts';
import type { Subject } from './subjects.ts';

export const CLIENTS = 50;

export type Fill = (subject: Subject, keys: number) => Promise<unknown>;

export interface Work {
  readonly fill?: Fill;
  /** Resolves with requests a second; rejects after an error or a miss. */
  run(subject: Subject, keys: number, times: LoadTimes): Promise<number>;
  /** The node that has most of the work; the first when left out. */
  busiestNode?(subject: Subject): Promise<number>;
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
