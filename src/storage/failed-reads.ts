/** What a failed call of the system says about a file: at first nothing (docs/internals/damage.md#reads-that-fail). */
import { errnoOf } from '../base/errors.ts';

/** Reads that have failed for so long without a success are taken for a fault of the disk. Outages of a storage network are shorter. */
export const READ_PATIENCE_MS = 30_000;

/** EBADMSG and EUCLEAN, by which Linux's file systems report their own damage. Node.js has no names for them. */
const BAD_METADATA = [74, 117];
const FILE_FAULTS: readonly unknown[] = ['EIO', 'ENOENT', 'ESTALE'];
const SHORTAGES: readonly unknown[] = ['ENOMEM', 'EMFILE', 'ENFILE'];

/** The system has refused a call, as opposed to a bug or a verdict of ours. */
export function isSystemError(error: unknown): boolean {
  const { code, errno } = (error ?? {}) as { code?: unknown; errno?: unknown };
  return typeof errno === 'number' || /^E[A-Z]+$/.test(String(code));
}

/** The error, or one of its causes, is the file's own if it lasts. */
export function isFileFault(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  const { code, errno = 0 } = error as { code?: unknown; errno?: number };
  return FILE_FAULTS.includes(code) || BAD_METADATA.includes(-errno) || isFileFault(error.cause);
}

/** The error, or one of its causes, is a lack of memory or of descriptors. No rebuild would cure that. */
export function isShortage(error: unknown): boolean {
  return error instanceof Error && (SHORTAGES.includes(errnoOf(error)) || isShortage(error.cause));
}
