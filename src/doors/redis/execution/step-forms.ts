/** The results of the steps that visit tablets. Their bytes are what earlier releases send and read. */
import { writeTree } from '../protocol/reply-tree.ts';
import { arrayElements, bulkText, integerRows, integerValue } from '../protocol/resp-reader.ts';
import type { StepForm } from '../protocol/step-form.ts';
import type { ScanPlace } from './scan.ts';

const numberOf = (element: Buffer | undefined): number => integerValue(element as Buffer) as number;
const textsOf = (elements: readonly Buffer[]): string[] => elements.map(bulkText) as string[];

export const DONE: StepForm<undefined> = { write: (reply) => reply.ok(), read: () => undefined };

export const COUNT: StepForm<number> = { write: (reply, count) => reply.integer(count), read: numberOf };

export const INTEGER_ROWS: StepForm<number[][]> = { write: writeTree, read: integerRows };

export const KEY_LIST: StepForm<string[]> = { write: writeTree, read: (reply) => textsOf(arrayElements(reply) ?? []) };

export interface DrawnKey {
  /** The keys that it was drawn from. */
  readonly count: number;
  /** Undefined when there is none, or when too many have expired there. */
  readonly key: string | undefined;
}

export const DRAWN_KEY: StepForm<DrawnKey> = {
  write: (reply, { count, key }) => writeTree(reply, [count, key]),
  read(reply) {
    const [count, key] = arrayElements(reply) ?? [];
    return { count: numberOf(count), key: bulkText(key as Buffer) };
  },
};

export interface Scanned<Place> {
  readonly keys: string[];
  readonly next: Place;
}

export const SCANNED_SLOTS: StepForm<Scanned<ScanPlace>> = {
  write: (reply, { keys, next }) => writeTree(reply, [next.slot, next.position, ...keys]),
  read(reply) {
    const [slot, position, ...keys] = arrayElements(reply) ?? [];
    return { keys: textsOf(keys), next: { slot: numberOf(slot), position: numberOf(position) } };
  },
};

/** Its bytes are also the reply of SCAN. */
export const SCANNED_DATABASE: StepForm<Scanned<number>> = {
  write: (reply, { keys, next }) => writeTree(reply, [String(next), keys]),
  read(reply) {
    const [next, keys] = arrayElements(reply) as [Buffer, Buffer];
    return { keys: KEY_LIST.read(keys), next: Number(bulkText(next)) };
  },
};
