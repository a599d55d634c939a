/** The table that a file is imported into, and what the URL says about the file. */
import type { RawColumn } from '../cassandra/raw-connection.ts';
import type { ImportOptions } from './import-options.ts';

/** Of each column: partition_key, clustering, static or regular. */
export type Kinds = ReadonlyMap<string, string>;

export interface Destination {
  readonly columns: readonly RawColumn[];
  readonly kinds: Kinds;
  readonly options: ImportOptions;
}

export function isKey(kinds: Kinds, name: string): boolean {
  return kinds.get(name) === 'partition_key' || kinds.get(name) === 'clustering';
}

export function isText({ type }: RawColumn): boolean {
  return type.kind === 'native' && (type.name === 'text' || type.name === 'ascii');
}
