/** The writes that a leader has evaluated and not yet proposed, and the operations that wait for them. The transaction opens the batch. */
import { assert } from '../base/assert.ts';
import { Outcome, type TabletOperation } from './operation.ts';
import type { Completions, Proposal } from './proposals.ts';
import type { LeaderTransaction } from './tablet-transaction.ts';

export class OpenBatch {
  readonly #transaction: LeaderTransaction;
  readonly #completions: Completions;
  #operations: TabletOperation[] = [];
  #prompt: TabletOperation[] = [];
  /** Sequence of the newest batch at the last tick. */
  #sequenceAtTick = 0;
  /** Sequence of the last batch for which the log had no room. */
  #sequenceNotAdmitted = 0;
  /** Sequence of the last batch that holds more than removals. */
  #sequenceWithWrite = 0;

  constructor(transaction: LeaderTransaction, completions: Completions) {
    this.#transaction = transaction;
    this.#completions = completions;
  }

  get operationCount(): number {
    return this.#operations.length + this.#prompt.length;
  }

  get waitsForLog(): boolean {
    return this.is(this.#sequenceNotAdmitted);
  }

  /** Whether every operation that wrote into the batch was taken as a removal, on a full disk. */
  get onlyRemoves(): boolean {
    return !this.is(this.#sequenceWithWrite);
  }

  /** Whether the batch with that sequence is still open. */
  is(sequence: number): boolean {
    return sequence === this.#transaction.batchSequence && this.#transaction.batch !== null;
  }

  /** The operation shares the fate of the batch. `isPaced`: see `Tablet.submit`. */
  add(operation: TabletOperation, isPaced: boolean): void {
    (isPaced ? this.#operations : this.#prompt).push(operation);
  }

  noteWrite(): void {
    this.#sequenceWithWrite = this.#transaction.batchSequence;
  }

  foundNoRoomInLog(): void {
    this.#sequenceNotAdmitted = this.#transaction.batchSequence;
  }

  /** True when the batch was already open at the tick before. */
  tick(): boolean {
    const isOverdue = this.is(this.#sequenceAtTick);
    this.#sequenceAtTick = this.#transaction.batchSequence;
    return isOverdue;
  }

  /** Closes the batch, which Raft has taken as the entry at `index`. */
  toProposal(index: number, term: number, bytes: number, proposedAt_ms: number): Proposal {
    const { batch, batchSequence: sequence } = this.#transaction;
    assert(batch !== null, 'only an open batch is proposed');
    const operations = this.#operations;
    const prompt = this.#prompt;
    this.#close();
    return { batch, operations, prompt, sequence, bytes, proposedAt_ms, index, term };
  }

  /** Closes the batch, which will have no effect. */
  drop(): void {
    for (const operation of this.#operations) this.#completions.completeLater(operation, Outcome.notLeader);
    for (const operation of this.#prompt) this.#completions.completeLater(operation, Outcome.notLeader);
    this.#close();
  }

  #close(): void {
    this.#operations = [];
    this.#prompt = [];
    this.#transaction.batch = null;
    this.#transaction.receipts = undefined;
  }
}
