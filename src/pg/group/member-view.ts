/** What a node knows when it decides on its server (next-step.ts). The watchers only measure; what they find arrives here. */
import type { NodeId } from '../../cluster/view.ts';
import type { DurableState } from './durable-state.ts';
import type { GroupRecord } from './group-record.ts';

export interface MemberView {
  readonly self: NodeId;
  readonly record: GroupRecord;
  readonly state: DurableState;
  readonly server: ServerView;
  /** Another node's lease as primary may rest on this node. */
  readonly supportsFormerPrimary: boolean;
  /** The record is known not to be an old one. */
  readonly isRecordCurrent: boolean;
  /** False while a lease may rest on promises of this node's life before, which it has forgotten. */
  readonly mayVote: boolean;
  /** How long the group has been in this phase of this epoch, as far as the node knows. */
  readonly phaseFor_ms: number;
  /** So many other voters are alive that they can find every acknowledged transaction without this one. */
  readonly othersSuffice: boolean;
  /** `takesPart` has held since this node's process began. */
  readonly hasTakenPart: boolean;
  /** So many other voters are witnesses (`isWitness`) that they can elect without this one. */
  readonly witnessesSuffice: boolean;
  /** Enough voters stand by this node as primary. */
  readonly holdsLease: boolean;
  /** The same among the voters that an open change leads to. */
  readonly holdsNextLease: boolean;
  /** The epoch after which this node is to be primary, for all that its operator knows; 0 for none. */
  readonly preparesFor: number;
  /** It has followed the record's primary, and has no connection to that node any more. */
  readonly hasLostPrimary: boolean;
  /** The election follows a stop of the whole group, whose primary had unlogged tables. */
  readonly followsCommonStop?: boolean;
}

export interface ServerView {
  readonly is: 'absent' | 'stopped' | 'busy' | 'standby' | 'primary';
  /** The name under which it follows the primary of the record; empty for nobody, or for another primary. */
  readonly follows: string;
  /**
   * For a standby, when somebody has to know: what it has replayed. When it follows nobody that is everything it has.
   */
  readonly replayed: bigint;
  /**
   * For the primary of this epoch, once it was shut down cleanly: where the last record begins that it wrote; else
   * null.
   */
  readonly lastRecord: bigint | null;
  /** It was shut down cleanly as a primary, and no process has run since. */
  readonly isDormant?: boolean;
  /** The epoch in which this process of it was made primary; 0 for none. */
  readonly primaryEpoch: number;
  readonly timeline: number;
  /** Where that timeline began. */
  readonly fork: bigint;
  readonly systemIdentifier: string;
  /** The names and the number that its commits wait for, as `ruleOf` says them. */
  readonly rule: string;
  /** For the epoch's first record: how many voters have it; -1 while it is not written. */
  readonly flushedBy: number;
  /** How many of the new voters have the barrier of the record's revision; -1 while it is not written. */
  readonly barrierFlushedBy: number;
  /** How often in a row a standby did not start, or a rewind failed. */
  readonly failures: number;
  /** What is there is a copy that is not consistent without log that it does not have. */
  readonly isPartial: boolean;
  /** It follows a primary that does not have the log which it needs, or has another history. */
  readonly isRefused: boolean;
  /** How often it was found retrying at one position of this epoch's log (retry-watch.ts). */
  readonly retryLoops: number;
}

/** What stall-watch.ts or retry-watch.ts has just found. */
export type Symptom = 'stall' | 'retry-loop';
