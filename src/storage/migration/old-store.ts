import type { ByteKey, OrderedStore, ScrubbedPart } from '../ordered-store.ts';

/** The store of cluster versions below 5, with what a migration needs of it. */
export interface OldStore extends OrderedStore {
  /** As its root says, whatever its pages hold. */
  readonly entryCount: number;
  /** The part of the file that holds data. */
  readonly usedBytes: number;
  /** As `scrub`, at full speed. */
  check(from: ByteKey, bytes: number): Promise<ScrubbedPart>;
  /** The next start checks it whole. */
  suspectDamage(): void;
  /** Ends a compaction that is under way, and refuses later ones. */
  stopCompacting(): Promise<void>;
}
