/** SQL's part in backup and restore. Its data does not pass through tablets. */
import { FolkmootError } from '../base/errors.ts';
import type { Seal, SealPart } from './repository/types.ts';

/** Adds to one chain. When `complete` fails with a retriable error, `prepare` may follow again. */
export interface SqlCapture {
  /** Before each seal: copies the base if the chain needs one, and the log so far. With `mayCopyBase` false it rejects instead of copying one. */
  prepare(mayCopyBase?: boolean): Promise<void>;
  /** Copies the log up to what `SealGuest.mark` gave. By their names in the seal; none when the cluster has no SQL. */
  complete(mark: unknown): Promise<Record<string, SealPart>>;
  /** A seal lists those parts now. */
  committed(): void;
  close(): void | Promise<void>;
}

export interface SqlRestore {
  /** Before the cluster is touched: throws if it cannot take this backup. */
  check(lineage: readonly Seal[]): Promise<void>;
  /** Reads all its files, and changes nothing. */
  verify(lineage: readonly Seal[]): Promise<void>;
  /** Recovers it beside the cluster's own data. A failure after the doors have closed leaves a cluster that can take no other moment. */
  prepare(lineage: readonly Seal[]): Promise<void>;
  /** While the doors are closed. May be repeated after an interruption. */
  restore(lineage: readonly Seal[]): Promise<void>;
}

/** For a chain that is about to end, and is not worth another copy. */
export function needsBase(what: string): FolkmootError {
  return new FolkmootError('NOT_FOUND', `${what} would have to be copied again`, 'Use the newer full backup.');
}
