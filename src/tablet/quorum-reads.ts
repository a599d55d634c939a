/**
 * Reads that a leader has evaluated without a lease. Their results are the newest only if it still led afterwards, which a quorum has to
 * confirm (thesis 6.4). The reads of one turn share one question.
 */
import type { Raft } from '../raft/raft.ts';
import type { TabletOperation } from './operation.ts';

/** A read has no effect: the router may ask again, here or elsewhere, until the operation's own deadline. */
const TIMEOUT_MS = 1_000;

interface Read {
  readonly operation: TabletOperation;
  /** Sequence of the newest batch in flight that it saw; 0 for none. */
  readonly dependsOn: number;
}

interface Question {
  readonly reads: readonly Read[];
  readonly context: number;
  readonly askedAt_ms: number;
}

/** Each read is given to exactly one of these. */
export interface ReadOutcomes {
  confirmed(dependsOn: number, operation: TabletOperation): void;
  failed(operation: TabletOperation): void;
}

export class QuorumReads {
  readonly #outcomes: ReadOutcomes;
  readonly #unasked: Read[] = [];
  /** Oldest first. */
  readonly #asked: Question[] = [];
  #context = 0;

  constructor(outcomes: ReadOutcomes) {
    this.#outcomes = outcomes;
  }

  get unaskedCount(): number {
    return this.#unasked.length;
  }

  get isEmpty(): boolean {
    return this.#unasked.length + this.#asked.length === 0;
  }

  add(dependsOn: number, operation: TabletOperation): void {
    this.#unasked.push({ operation, dependsOn });
  }

  ask(raft: Pick<Raft, 'readIndex'>, now_ms: number): void {
    const context = ++this.#context;
    const reads = this.#unasked.splice(0);
    if (raft.readIndex(context)) this.#asked.push({ reads, context, askedAt_ms: now_ms });
    else this.#fail(reads);
  }

  /** One confirmation covers every question before it. */
  confirm(context: number): void {
    while (this.#asked[0] !== undefined && this.#asked[0].context <= context) {
      for (const { dependsOn, operation } of this.#takeOldest()) this.#outcomes.confirmed(dependsOn, operation);
    }
  }

  expire(now_ms: number): void {
    while (this.#asked[0] !== undefined && this.#asked[0].askedAt_ms <= now_ms - TIMEOUT_MS)
      this.#fail(this.#takeOldest());
  }

  /** The leadership is over. */
  failAll(): void {
    this.#fail(this.#unasked.splice(0));
    while (this.#asked.length > 0) this.#fail(this.#takeOldest());
  }

  #takeOldest(): readonly Read[] {
    return (this.#asked.shift() as Question).reads;
  }

  #fail(reads: readonly Read[]): void {
    for (const { operation } of reads) this.#outcomes.failed(operation);
  }
}
