/** Reads elements whose keys are a prefix and an id. */

import type { ElementSpace } from '../collections/element-space.ts';
import { ElementGathering } from '../collections/gathering.ts';
import { idKey, idOfKey, type StreamId } from './id.ts';

export interface IdRange {
  /** Both inclusive. */
  readonly start: StreamId;
  readonly end: StreamId;
  readonly count: number;
  readonly reverse?: boolean;
}

export interface Entry {
  readonly id: StreamId;
  readonly value: Buffer;
}

export function readRange(
  space: ElementSpace,
  prefix: string,
  { start, end, count, reverse = false }: IdRange,
): Entry[] {
  const found: Entry[] = [];
  if (start > end || count <= 0) return found;
  const gathering = new ElementGathering();
  const visit = (key: string, value: Buffer): boolean => {
    // An entry and its buffer.
    gathering.hold(2, value.length);
    return found.push({ id: idOfKey(key), value }) < count;
  };
  space.scan(prefix + idKey(start), `${prefix + idKey(end)}\0`, reverse, visit);
  return found;
}
