/** What a standby's follower needs besides the tablets: the restore points of a target, and SQL. */
import type { Point, Step } from '../../cluster/catalog/standby-record.ts';
import type { ObjectRef, Promotion, Seal } from '../repository/types.ts';

/** Restore points in their order, each of which goes on from the one before. */
export interface Stretch {
  /** They begin with a full backup, since nothing in the target goes on from where the standby is. */
  readonly isCopy: boolean;
  /** At least one. Where they pass into a new chain, two are of one moment, and the second lists no objects of tablets. */
  readonly seals: readonly Seal[];
}

export interface FeedLimits {
  /** Restore points of a later time are left for later. A copy takes at least a full backup. */
  readonly time_ms: number;
  /** Restore points of an earlier generation are ignored. */
  readonly generation: number;
  /** A promotion waits for the answer: no search is put off, and a target without any backup is an error. */
  readonly isForPromotion?: boolean;
  /** The primary is being replaced, so no seal is held back, even if the target could not be marked. */
  readonly isFinal?: boolean;
}

export type { Promotion };

export interface Feed {
  /**
   * What follows the seal of that name; null when nothing does yet. It is a bounded part of a backlog, unless it is a copy. Its cost does
   * not grow with the length of a chain.
   */
  next(after: string | null, limits: FeedLimits): Promise<Stretch | null>;
  /** What `next` gave before, from `after` (null for a copy) to `last`. Null when the target no longer has it. */
  again(after: string | null, last: string): Promise<Stretch | null>;
  get(object: ObjectRef): Promise<Buffer>;
  /** Keeps `--keep` from deleting what follows that seal. Cheap to repeat, and never rejects. No step waits for it, since a target may take no writes. */
  claim(seal: string): Promise<void>;
  /** Once it has resolved, the old primary reports no restore point as saved that a later `next` would not find. */
  markPromoted(promotion: Promotion): Promise<void>;
  /** The highest generation that the target is marked with. */
  promotion(): Promise<Promotion | null>;
}

/** Every method may be repeated, also by another process, and one that has been replaced may still call it for an earlier step. */
export interface SqlFollower {
  /**
   * Makes the SQL of these seals as durable in this cluster as a commit, and lets nobody read it yet. The step may still be given up.
   * Resolves with a little JSON for `Point.sql`.
   */
  stage(step: Step, stretch: Stretch): Promise<unknown>;
}

/** Told again and again why PostgreSQL is not ready. */
export type OnWait = (reason: string) => void;

/** Needs no target. Every method may be repeated. */
export interface SqlRole {
  /** Of a staged step: resolves when reads at the SQL door see it. */
  apply(step: Step, onWait?: OnWait): Promise<void>;
  /** While `promoting`: resolves when every group has a primary with exactly that point. Null: with the cluster's own data. */
  promote(point: Point | null, onWait?: OnWait): Promise<void>;
  /** While `demoting`: resolves when no client can commit any more. Restore points can still be made. */
  quiesce(): Promise<void>;
  /** Throws when a promotion could never end. */
  checkWhole(): Promise<void>;
  /** Rejects while one is enabled: neither a demoted cluster nor a second primary may read from its publisher. */
  checkSubscriptions(): Promise<void>;
}
