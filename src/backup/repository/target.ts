import { FolkmootError } from '../../base/errors.ts';

/** Where a repository keeps its files. Names have `/` between their parts. Failures are `FolkmootError`s. */
export interface Target {
  readonly location: string;
  /** Atomic, and durable when it resolves. */
  write(name: string, bytes: Buffer): Promise<void>;
  /** Null when there is no such file. */
  read(name: string): Promise<Buffer | null>;
  /** The names and sizes of all files below a folder. */
  list(folder: string): Promise<Map<string, number>>;
  /** The first files and folders directly in a folder whose names sort after `after`: in order, and without the folder's name. */
  names(folder: string, after: string, count_max: number): Promise<string[]>;
  remove(name: string): Promise<void>;
  /** Where folders have owners: makes one at the top for this account, unless it is there. */
  makeFolder(folder: string): Promise<void>;
}

/** The target is there, and has answered with an error. Other failures are of a target that is silent or gone. */
export class ErrorAnswer extends FolkmootError {}

const REQUESTS_MAX = 16;
/** Seals are small, and a chain has tens of thousands. */
export const SEAL_READS_MAX = 64;

/** Hides the latency of a target. A batch begins when the one before has ended. */
export async function inBatches<Item, Result>(
  items: readonly Item[],
  work: (item: Item) => Promise<Result>,
  size = REQUESTS_MAX,
): Promise<Result[]> {
  const results: Result[] = [];
  for (let at = 0; at < items.length; at += size) {
    results.push(...(await Promise.all(items.slice(at, at + size).map(work))));
  }
  return results;
}

/** Unlike `Promise.all` it leaves nothing running, and of several failures it throws the first in the list. */
export async function sideBySide<Result>(works: readonly Promise<Result>[]): Promise<Result[]> {
  await Promise.allSettled(works);
  return Promise.all(works);
}
