/**
 * How far a replica has come as the leader of its tablet. Raft's role changes at once, and this follows at the end of the turn.
 *
 *   following ── begin ──> elected ── an entry of its term is applied ──> established ── end ──> following
 */
import { assert } from '../base/assert.ts';
import type { Raft } from '../raft/raft.ts';
import type { ReplicaId } from '../raft/types.ts';

export class Leadership {
  readonly #raft: Raft;
  #phase: 'following' | 'elected' | 'established' = 'following';
  #termStartIndex = 0;
  #isPoisoned = false;
  #heir: ReplicaId = 0;
  /** The batch of requests during which the lease was last found to hold, and the time by which expiry was judged then. */
  #leasedIn = Number.NaN;
  #leasedAt_ms = 0;

  constructor(raft: Raft) {
    this.#raft = raft;
  }

  get hasBegun(): boolean {
    return this.#phase !== 'following';
  }

  get isEstablished(): boolean {
    return this.#phase === 'established';
  }

  /** A batch was dropped after evaluation: nothing is evaluated until what is in flight has drained. */
  get isPoisoned(): boolean {
    return this.#isPoisoned;
  }

  /** Who is to lead, while the handover waits for what was evaluated before it; otherwise 0. */
  get heir(): ReplicaId {
    return this.#heir;
  }

  begin(): void {
    assert(!this.hasBegun && this.#raft.isLeader, 'a leadership begins with an election, after the last has ended');
    this.#phase = 'elected';
    this.#termStartIndex = this.#raft.lastIndex;
  }

  /** True once in a term: when the entry with which it began is applied. */
  establishIfDue(): boolean {
    if (this.#phase !== 'elected' || this.#raft.appliedIndex < this.#termStartIndex) return false;
    this.#phase = 'established';
    return true;
  }

  end(): void {
    this.#phase = 'following';
    this.#isPoisoned = false;
    this.#heir = 0;
  }

  poison(): void {
    this.#isPoisoned = true;
  }

  heal(): void {
    assert(this.#isPoisoned, 'only a poisoned leader heals');
    this.#isPoisoned = false;
  }

  /** False when Raft refuses the transfer. While `mustWait` the heir is only noted, and the caller tries again. */
  handTo(heir: ReplicaId, mustWait: boolean): boolean {
    this.#heir = mustWait ? heir : 0;
    return mustWait || this.#raft.transferLeader(heir);
  }

  /** Asks Raft, which reads the clock, only once for the operations of one batch of requests that run at one `now_ms`. */
  hasLease(requestBatch: number, now_ms: number): boolean {
    if (this.#leasedIn === requestBatch && this.#leasedAt_ms === now_ms) return true;
    if (!this.#raft.hasLease()) return false;
    this.#leasedIn = requestBatch;
    this.#leasedAt_ms = now_ms;
    return true;
  }
}
