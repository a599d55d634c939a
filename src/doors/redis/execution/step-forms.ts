/**
 * The results of the door's own steps. One for this node is handed over as it is, and only one for another node becomes RESP. Those
 * bytes are what earlier releases send and read.
 */
import { writeTree } from '../protocol/reply-tree.ts';
import type { ReplyWriter } from '../protocol/reply-writer.ts';
import { arrayElements, bulkPayload, integerRows, integerValue } from '../protocol/resp-reader.ts';
import type { ScanPlace } from './scan.ts';

/** The asker may keep a result for long, so that must not share memory with the tablet's state or with a larger text. */
export interface StepForm<Result> {
  write(reply: ReplyWriter, result: Result): void;
  /** Never of an error. */
  read(reply: Buffer): Result;
}

export const textOf = (element: Buffer): string | undefined => bulkPayload(element)?.latin1Slice();

const numberOf = (element: Buffer | undefined): number => integerValue(element as Buffer) as number;
const textsOf = (elements: readonly Buffer[]): string[] => elements.map(textOf) as string[];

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
    return { count: numberOf(count), key: textOf(key as Buffer) };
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
    return { keys: KEY_LIST.read(keys), next: Number(textOf(next)) };
  },
};
