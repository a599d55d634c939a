/**
 * What every replica knows of its state, whether or not it leads: how far it is applied, and whether it is fit to be read. Anybody may ask,
 * and only the transitions below change it. `Tablet` builds on it, and ends its leadership where a transition calls for that.
 *
 *   installing   from `beginInstall` to `finishInstall`, also across a restart
 *   unreadable   from `becomeUnreadable` to `becomeReadable`
 *   damaged      from `becomeDamaged`, for good
 */
import { assert } from '../base/assert.ts';
import { decodeConfChange } from '../raft/conf-change.ts';
import type { Raft } from '../raft/raft.ts';
import { type ConfState, type Entry, EntryType, type SnapshotMeta } from '../raft/types.ts';

/** Entries that a replica may miss and still count as caught up: less than one turn under load makes. */
export const CAUGHT_UP_ENTRIES = 64;

export abstract class ReplicaState {
  readonly raft: Raft;
  #appliedTerm: number;
  #confState: ConfState;
  #installing = false;
  #damaged = false;
  #isUnreadable = false;
  #consistentIndex = 0;
  /** Where the log ended that was found when the node started. */
  #earlierLog = { index: 0, term: 0 };
  /** The commit index in the last append of a leader. */
  #leaderCommit = Number.POSITIVE_INFINITY;

  constructor(raft: Raft, appliedTerm: number, confState: ConfState) {
    this.raft = raft;
    this.#appliedTerm = appliedTerm;
    this.#confState = confState;
  }

  /** Term of the entry applied last. */
  get appliedTerm(): number {
    return this.#appliedTerm;
  }

  get confState(): ConfState {
    return this.#confState;
  }

  /** A snapshot's content replaces the state: nothing may be read or appended. */
  get installing(): boolean {
    return this.#installing;
  }

  /** The state is not what was written: nothing of it is served any more. */
  get damaged(): boolean {
    return this.#damaged;
  }

  /** A read of the state has failed: nothing is served until that succeeds. It still votes and applies, which reads nothing (failed-reads.ts). */
  get isUnreadable(): boolean {
    return this.#isUnreadable;
  }

  /** Below this applied index the state is a mixture, see `TabletMeta`. */
  get consistentIndex(): number {
    return this.#consistentIndex;
  }

  /**
   * Whether everything is applied that an earlier life of this replica can have applied. After a restart the state may have gone
   * back, as far as the store lags behind; what was committed then is in the log that was found, or below the first entry of
   * a later term (leader completeness, thesis 3.6.3). What a node has read of an unreadable replica may be older than what is applied.
   */
  get isCurrent(): boolean {
    if (this.#isUnreadable) return false;
    return this.raft.appliedIndex >= this.#earlierLog.index || this.#appliedTerm > this.#earlierLog.term;
  }

  /** It leads, or has applied nearly all that its leader has committed. */
  get hasCaughtUp(): boolean {
    if (this.raft.isLeader) return true;
    return !this.#installing && this.raft.appliedIndex + CAUGHT_UP_ENTRIES >= this.#leaderCommit;
  }

  protected get isSound(): boolean {
    return !this.#damaged && !this.#isUnreadable;
  }

  /** The state is that of one index of the log: neither part of a snapshot nor a mixture. */
  protected get isWhole(): boolean {
    return !this.#installing && this.raft.appliedIndex >= this.#consistentIndex;
  }

  /** The node has started, and found this replica with that record in the store, and a log that ends in `lastTerm`. */
  recover(meta: { readonly installing: boolean; readonly consistentIndex: number }, lastTerm: number): void {
    assert(this.#earlierLog.index === 0 && !this.#installing, 'a replica is recovered once, before it takes part');
    this.#installing = meta.installing;
    this.#consistentIndex = meta.consistentIndex;
    this.#earlierLog = { index: this.raft.lastIndex, term: lastTerm };
  }

  noteLeaderCommit(index: number): void {
    this.#leaderCommit = index;
  }

  /** Also while it is installing: a snapshot that broke off is followed by another. */
  beginInstall(): void {
    this.#installing = true;
  }

  finishInstall({ term, confState }: SnapshotMeta, consistentIndex: number): void {
    assert(this.#installing, 'only a snapshot that has begun is finished');
    assert(term >= this.#appliedTerm, 'a snapshot is no older than the state that it replaces');
    this.#appliedTerm = term;
    this.#confState = confState;
    this.#consistentIndex = consistentIndex;
    this.#installing = false;
  }

  becomeUnreadable(): void {
    assert(!this.#isUnreadable, 'a replica that becomes unreadable was readable');
    this.#isUnreadable = true;
  }

  becomeReadable(): void {
    assert(this.#isUnreadable, 'a replica that becomes readable was unreadable');
    this.#isUnreadable = false;
  }

  becomeDamaged(): void {
    assert(!this.#damaged, 'a replica is found damaged once');
    this.#damaged = true;
  }

  /** Takes the term of an entry that is applied, and the members if it changes them. */
  protected advanceTo(entry: Entry): void {
    assert(!this.#installing, 'nothing is applied while a snapshot is installed');
    assert(entry.term >= this.#appliedTerm, 'the terms of applied entries ascend');
    if (entry.type === EntryType.confChange) this.#confState = this.raft.applyConfChange(decodeConfChange(entry.data));
    this.#appliedTerm = entry.term;
  }
}
