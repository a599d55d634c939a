/**
 * The batches that a replica has proposed, and the operations that wait to hear what became of them.
 *
 * Invariants:
 *   1. Those in flight belong to the current leadership, are numbered without gaps, and commit in that order.
 *   2. When the leadership ends they become orphans, whose fate the entry that commits at their index tells, or one of a later term before it.
 *   3. Every operation is completed once. A proposal that has timed out stays in flight, without its operations.
 */
import { assert } from '../base/assert.ts';
import type { Entry } from '../raft/types.ts';
import type { PendingBatch } from '../storage/overlay/overlay.ts';
import { Outcome, type TabletOperation } from './operation.ts';

export interface Proposal {
  readonly batch: PendingBatch;
  readonly operations: TabletOperation[];
  /** Those that are answered as soon as it has committed, however slow the store is: what has read of it, and unpaced writes. */
  readonly prompt: TabletOperation[];
  readonly sequence: number;
  readonly bytes: number;
  readonly proposedAt_ms: number;
  readonly index: number;
  readonly term: number;
}

export interface Completions {
  /** `operation.complete(outcome)` at the end of this turn, after all state has settled. */
  completeLater(operation: TabletOperation, outcome: Outcome): void;
  /** The same for all of them as `done`, after `delay_ms`. */
  completeAfter(delay_ms: number, operations: readonly TabletOperation[]): void;
}

export class Proposals {
  readonly #completions: Completions;
  #inFlight: Proposal[] = [];
  #head = 0;
  #inFlightBytes = 0;
  /** By log index. All are of one term: before a replica proposes again, it applies an entry of its new term, which settles them. */
  readonly #orphans = new Map<number, Proposal>();

  constructor(completions: Completions) {
    this.#completions = completions;
  }

  get inFlightBytes(): number {
    return this.#inFlightBytes;
  }

  get hasInFlight(): boolean {
    return this.#inFlight.length > 0;
  }

  get isEmpty(): boolean {
    return !this.hasInFlight && this.#orphans.size === 0;
  }

  /** Of the proposals in flight. */
  get operationCount(): number {
    return this.#inFlight.reduce((count, { operations, prompt }) => count + operations.length + prompt.length, 0);
  }

  add(proposal: Proposal): void {
    assert(proposal.index > (this.#inFlight.at(-1)?.index ?? 0), 'proposals are in the order of the log');
    this.#inFlight.push(proposal);
    this.#inFlightBytes += proposal.bytes;
  }

  /** Within one leadership, a proposed batch that is no longer in flight has committed. */
  completeAfterCommit(sequence: number, operation: TabletOperation): void {
    const head = this.#inFlight[this.#head];
    if (head === undefined || sequence < head.sequence) {
      this.#completions.completeLater(operation, Outcome.done);
      return;
    }
    const proposal = this.#at(this.#head + sequence - head.sequence);
    assert(proposal.sequence === sequence, 'batches in flight are numbered without gaps');
    proposal.prompt.push(operation);
  }

  /** Removes the proposal in flight that has committed as `entry`; null when the entry is of another leadership. */
  takeCommitted(entry: Entry): Proposal | null {
    if (!this.hasInFlight) return null;
    const proposal = this.#at(this.#head);
    if (proposal.index !== entry.index) return null;
    assert(proposal.term === entry.term, 'a leader committed an entry that it did not propose at that index');
    this.#inFlightBytes -= proposal.bytes;
    this.#head += 1;
    if (this.#head === this.#inFlight.length) {
      assert(this.#inFlightBytes === 0, 'no bytes are in flight without a proposal');
      this.#inFlight.length = 0;
      this.#head = 0;
    } else if (this.#head >= 1024) {
      this.#inFlight.splice(0, this.#head);
      this.#head = 0;
    }
    return proposal;
  }

  /** Answers the operations of a proposal that is applied; its paced writes after `delay_ms`. */
  acknowledge(proposal: Proposal, delay_ms: number): void {
    if (delay_ms > 0 && proposal.operations.length > 0) {
      this.#completions.completeAfter(delay_ms, proposal.operations.splice(0));
    }
    this.#finish(proposal, Outcome.done);
  }

  /** The leadership is over. */
  orphanAll(): void {
    assert(!this.hasInFlight || this.#orphans.size === 0, 'a leader proposes when its earlier orphans are settled');
    for (const proposal of this.#inFlight.slice(this.#head)) this.#orphans.set(proposal.index, proposal);
    this.#inFlight = [];
    this.#head = 0;
    this.#inFlightBytes = 0;
  }

  /** Answers the orphans whose fate an entry decides that is applied. */
  settleOrphans(entry: Entry): void {
    if (this.#orphans.size === 0) return;
    // In the order of their indexes, so the first that stays open ends the pass.
    for (const [index, orphan] of this.#orphans) {
      // An entry of a later term also rules out those behind it, since terms ascend in the log. On an idle tablet no entry
      // would ever come to their indexes.
      if (index > entry.index && orphan.term >= entry.term) return;
      assert(index >= entry.index, 'no entry passes an orphan unseen');
      this.#orphans.delete(index);
      // Where another entry took its place in the log it can never commit (log matching, thesis 3.5).
      this.#finish(orphan, orphan.term === entry.term ? Outcome.done : Outcome.notLeader);
    }
  }

  /** This replica will not apply the entries up to `lastIndex`, so it never learns what became of their orphans. */
  giveUpOrphans(lastIndex: number): void {
    for (const [index, orphan] of this.#orphans) {
      if (index > lastIndex) continue;
      this.#orphans.delete(index);
      this.#finish(orphan, Outcome.unknown);
    }
  }

  /** Answers `unknown` for all that was proposed until `oldest_ms`, and calls `timedOut` after each such proposal in flight. */
  expire(oldest_ms: number, timedOut: () => void): void {
    for (let i = this.#head; i < this.#inFlight.length; i++) {
      const proposal = this.#at(i);
      if (proposal.proposedAt_ms > oldest_ms) break;
      this.#finish(proposal, Outcome.unknown);
      timedOut();
    }
    for (const [index, orphan] of this.#orphans) {
      if (orphan.proposedAt_ms > oldest_ms) break;
      this.#orphans.delete(index);
      this.#finish(orphan, Outcome.unknown);
    }
  }

  #finish(proposal: Proposal, outcome: Outcome): void {
    for (const operation of proposal.operations) this.#completions.completeLater(operation, outcome);
    for (const operation of proposal.prompt) this.#completions.completeLater(operation, outcome);
    proposal.operations.length = 0;
    proposal.prompt.length = 0;
  }

  #at(position: number): Proposal {
    const proposal = this.#inFlight[position];
    assert(proposal !== undefined, 'a proposal in flight is missing');
    return proposal;
  }
}
