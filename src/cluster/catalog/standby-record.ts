/**
 * What the catalog says about a cluster's part in a pair of regions (docs/internals/standby.md). A cluster without this record is a
 * primary of generation 0.
 */
import { anything, count, finite, flag, listOf, optional, recordOf, type TypeOf, text } from '../../base/shape.ts';
import type { Transaction } from '../../tablet/operation.ts';
import { TransactionRecords } from './catalog-store.ts';

export const STANDBY_SECTION = 'standby';
export const STANDBY_KEY = 'state';

/**
 * A change of the phase is in force on every node when it is answered.
 *
 *   copying     It has no restore point yet. The doors are closed, as during a restore.
 *   following   It serves reads, and applies one step after the other.
 *   promoting   No step begins any more, so the moment of the promotion is settled.
 *   primary     It takes writes.
 *   demoting    It gives up its role: writes are refused, and those under way are ending.
 *   demoted     No write is acknowledged any more. Its backup goes on, until the other cluster has been promoted.
 */
export type Phase = 'copying' | 'following' | 'promoting' | 'primary' | 'demoting' | 'demoted';

/** A restore point in the target that is followed. */
export const point = recordOf({
  /** The name of its seal. */
  seal: text,
  time_ms: finite,
  /** Of the cluster that has made it. */
  clusterId: text,
  generation: count,
  /** Where the log of that cluster's metadata ended. */
  metadataIndex: count,
  /** The highest term of its tablets. */
  term: count,
  /** What `SqlFollower.stage` has given. */
  sql: anything,
});
export type Point = TypeOf<typeof point>;

export const newTablet = recordOf({
  slotFirst: count,
  slotLast: count,
  /** The first slots of its later sections. */
  sections: optional(listOf(count)),
});
export type NewTablet = TypeOf<typeof newTablet>;

/** The way from one restore point to a later one. All of it is staged in this cluster before any of it is applied. */
export interface Step {
  /** Ascends; one that is given up leaves its number unused. */
  readonly number: number;
  readonly to: Point;
  /** It takes the whole lineage of `to`, in place of all that the cluster has. */
  readonly isCopy: boolean;
  /** From here on it is finished without the target, and a promotion includes it. */
  readonly isStaged: boolean;
  /** So many rounds of chunks are staged for certain. */
  readonly rounds: number;
  /** The first slots of all sections at `to`, if the primary has divided one. */
  readonly sections?: readonly number[] | undefined;
  /** Of a copy that discards the cluster's tablets: the new ones, until they have taken their place. */
  readonly tablets?: readonly NewTablet[] | undefined;
}

export const promotionRequest = recordOf({
  /** What is left in the target is applied first. */
  catchesUp: flag,
  /** The target is marked, which tells the old primary. */
  marks: flag,
  /** It is withdrawn unless it can catch up. */
  isAllOrNothing: optional(flag),
  /** With `isAllOrNothing`: it is withdrawn after seconds. A follower of release 0.6 ignores this, and waits for a minute. */
  failsFast: optional(flag),
  /** Its mark makes the old primary refuse writes. Release 0.6 left this out, and its marks may be those of drills. */
  demotes: optional(flag),
  time_ms: finite,
});
export type PromotionRequest = TypeOf<typeof promotionRequest>;

export interface PromotionRecord extends PromotionRequest {
  /** False when a primary only takes its own demotion back. */
  readonly replaces: boolean;
  /** The number of steps when it was asked for. */
  readonly since: number;
  /** Why it could not catch up; otherwise empty. */
  readonly shortfall: string;
}

export interface StandbyRecord {
  readonly phase: Phase;
  /** What it follows or has followed: an absolute path, or `s3://BUCKET/PREFIX`. */
  readonly target: string;
  /** How many promotions its data has gone through. */
  readonly generation: number;
  /** The last one that is wholly applied. Null while it copies, and while a former primary still has its own data. */
  readonly point: Point | null;
  readonly step: Step | null;
  /** The last number that a step was given. A change of the role uses one up, which shuts out late requests. */
  readonly steps: number;
  /** When the phase last became `primary`, by the cluster's clock. Its backups are due from then. */
  readonly promoted_ms?: number;
  /** `steps` when it last became a standby, or began to. Earlier requests for a promotion were about another role. */
  readonly roleSince?: number | undefined;
  /** `folkmoot recover` has left its tablets at different restore points, so it copies anew. */
  readonly isMixed?: boolean | undefined;
  /** A finished copy whose gap lasts until every node has its schema: in another history, a table's number may mean another table. */
  readonly unenforced?: number | undefined;
  /** Of its last promotion. After a rehearsal `generation` falls again, and its own target still has backups of this one. */
  readonly ownGeneration?: number | undefined;
  /** An operator has named the target in a command, so the nodes' option no longer counts. */
  readonly isTargetNamed?: boolean | undefined;
  /** The cluster whose restore points it takes. Left out: the one that it finds in the target. */
  readonly primaryId?: string | undefined;
  /** From the request for a promotion until the next demotion. */
  readonly promotion?: PromotionRecord | undefined;
  /** The last promotion that was withdrawn, by the time of its request. */
  readonly withdrawn?: Pick<PromotionRecord, 'time_ms' | 'shortfall'> | undefined;
  /** It has been promoted, and the target has yet to be marked. */
  readonly owesMark?: boolean | undefined;
  /** Of `demoting` and `demoted`: no command has begun this, but the mark of a promotion. */
  readonly isSelfDemoted?: boolean | undefined;
}

interface Sections {
  section(name: string): { readonly records: ReadonlyMap<string, unknown> };
}

export function standbyRecordOf(catalog: Sections): StandbyRecord | undefined {
  return catalog.section(STANDBY_SECTION).records.get(STANDBY_KEY) as StandbyRecord | undefined;
}

export function readStandbyRecord(transaction: Transaction): StandbyRecord | undefined {
  return new TransactionRecords(transaction, STANDBY_SECTION).get(STANDBY_KEY) as StandbyRecord | undefined;
}

export function phaseOf(catalog: Sections): Phase {
  return standbyRecordOf(catalog)?.phase ?? 'primary';
}

export function isReadOnly(catalog: Sections): boolean {
  return phaseOf(catalog) !== 'primary';
}

/** As a transaction of the metadata sees it. */
export function isReadOnlyIn(transaction: Transaction): boolean {
  return (readStandbyRecord(transaction)?.phase ?? 'primary') !== 'primary';
}

/** These sections are the primary's, byte for byte. The others describe this cluster's own machines. */
export function isFollowedSection(name: string): boolean {
  return /^(redis-.*|cql|access|decoy)$/.test(name);
}

export const READ_ONLY_TEXT = 'this cluster is a standby: write to its primary, or run `folkmoot standby promote`';
export const COPYING_TEXT = 'this standby is copying the backup of its primary; see `folkmoot standby status`';
