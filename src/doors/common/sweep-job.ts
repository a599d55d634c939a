/** One sweep as a job of the scheduler: one piece after the other, each an operation on its tablet. */
import type { Clock } from '../../base/clock.ts';
import type { Logger } from '../../base/log.ts';
import type { Job } from '../../base/scheduler.ts';
import type { Router, TabletId } from '../../cluster/view.ts';
import { isStateFault } from '../../storage/errors.ts';
import { Outcome, RefusedError, type TabletOperation, type Transaction } from '../../tablet/operation.ts';
import { Budget } from './budget.ts';
import { type PrefetchingSweep, SweepPrefetch } from './sweep-prefetch.ts';

/** A sweep that has caught up waits at least so long for its `due_ms`, so that one log entry does the work of many moments. */
export const REST_MS = 100;
const RETRY_MS_MAX = 1_000;
/** A piece that has not been answered for so long never will be, and another one takes its place. */
const PATIENCE_MS = 60_000;
export const NEVER = Number.POSITIVE_INFINITY;

/**
 * One kind of work on one tablet. It runs when this node begins to lead, when the cluster version changes or the time jumps, after
 * a piece that failed, at `Background.wake`, and as the fields below ask. Otherwise it sleeps.
 */
export interface Sweep extends PrefetchingSweep {
  /** It only removes, and goes on while the disks are full. */
  readonly freesSpace?: boolean | undefined;
  /** It runs so long after any write to the tablet. Left out: writes bring it no work. */
  readonly afterWrite_ms?: number | undefined;
  /** The time of day at which it has work again. Read when `settle` has returned false. */
  readonly due_ms?: number | undefined;
  /** It has work that waits for something else, and so is behind although `settle` has returned false. */
  readonly isHeldUp?: boolean | undefined;
  /** Works until the budget is spent. */
  run(transaction: Transaction, budget: Budget): void;
  /**
   * The piece is durable, or with `done` false is not, and may not have run; with `isUnknown` it may be durable. True when there is
   * more to do at once.
   */
  settle(done: boolean, isUnknown?: boolean): boolean;
}

export interface BackgroundParts {
  readonly router: Pick<Router, 'view' | 'scheduler' | 'watchTablets' | 'leads' | 'submitToTablet'>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** What the jobs of one tablet share. */
export interface SweptTablet {
  readonly id: TabletId;
  /** In which this node leads it; 0 while it does not. */
  term: number;
  /** No job has run since all were told of a write, so they need not hear of the next. */
  isWriteTold: boolean;
}

export class SweepJob implements Job {
  readonly name: string;
  readonly #parts: BackgroundParts;
  readonly #tablet: SweptTablet;
  readonly #sweep: Sweep;
  #piece: TabletOperation | null = null;
  /** The shortest delay that was asked for while the piece was under way. */
  #asked_ms = NEVER;
  #giveUp_ms = 0;
  #failures = 0;
  #puts = 0;
  #executedAt_ms = 0;
  /** Before the next piece, when the last one has left work. */
  #pause_ms = 0;
  #hasMetDefect = false;
  /** A piece that waits for the disk has not begun, and a new one takes its place. */
  readonly #prefetch = new SweepPrefetch(() => {
    this.#piece = null;
    if (this.#tablet.term !== 0) this.wake(0);
  });

  constructor(parts: BackgroundParts, tablet: SweptTablet, name: string, sweep: Sweep) {
    this.name = name;
    this.#parts = parts;
    this.#tablet = tablet;
    this.#sweep = sweep;
  }

  wake(delay_ms: number): void {
    const { router, clock } = this.#parts;
    this.#asked_ms = Math.min(this.#asked_ms, delay_ms);
    router.scheduler.plan(this, this.#piece === null ? delay_ms : this.#giveUp_ms - clock.monotonic_ms());
  }

  written(): void {
    this.wake(this.#sweep.afterWrite_ms ?? NEVER);
  }

  /** A piece that is under way is still settled. */
  suspend(): void {
    const { scheduler } = this.#parts.router;
    scheduler.cancel(this);
    scheduler.setBehind(this, false);
  }

  run(backlog_ms: number): void {
    const { router, clock } = this.#parts;
    if (this.#piece !== null) this.#sweep.settle(false, true);
    const piece: TabletOperation = {
      usesReserve: this.#sweep.freesSpace === true,
      execute: (transaction) => {
        if (this.#piece === piece) this.#execute(transaction, backlog_ms);
      },
      complete: (outcome) => {
        if (this.#piece === piece) this.#complete(outcome);
      },
    };
    this.#piece = piece;
    this.#giveUp_ms = clock.monotonic_ms() + PATIENCE_MS;
    this.#asked_ms = NEVER;
    this.#tablet.isWriteTold = false;
    if (router.leads(this.#tablet.id)) router.submitToTablet(this.#tablet.id, piece);
    else piece.complete(Outcome.notLeader);
    if (this.#piece === piece) router.scheduler.plan(this, PATIENCE_MS);
  }

  #execute(transaction: Transaction, backlog_ms: number): void {
    const { clock, logger } = this.#parts;
    try {
      const puts = (transaction.puts ?? 0) - this.#puts;
      const keysMax = this.#prefetch.fetch(transaction, this.#sweep, backlog_ms > 0 ? puts : 0);
      const now_ms = clock.monotonic_ms();
      const budget = new Budget(clock, backlog_ms, puts, keysMax);
      this.#sweep.run(transaction, budget);
      // Clients would wait for what the sweep heaps up. But on a full disk it is the store that waits, for removals.
      const yields = transaction.isStoreBehind === true && transaction.isOnReserve !== true;
      this.#pause_ms = yields ? Math.min(REST_MS, budget.lead_ms(now_ms - this.#executedAt_ms)) : 0;
      this.#executedAt_ms = now_ms;
      this.#puts = transaction.puts ?? 0;
    } catch (error) {
      if (isStateFault(error) || error instanceof RefusedError) throw error;
      // Whoever leads the tablet next would meet the same: the node goes on.
      const text = 'the background has met a defect of Folkmoot and leaves a part of its work undone';
      if (!this.#hasMetDefect) logger.error({ err: error, tablet: this.#tablet.id, job: this.name }, text);
      this.#hasMetDefect = true;
      throw new RefusedError('the background met a defect');
    }
  }

  #complete(outcome: Outcome): void {
    const { scheduler } = this.#parts.router;
    const done = outcome === Outcome.done;
    const hasMore = this.#sweep.settle(done, outcome === Outcome.unknown);
    this.#piece = null;
    this.#failures = done ? 0 : this.#failures + 1;
    if (this.#tablet.term === 0) return;
    if (outcome !== Outcome.notLeader) scheduler.setBehind(this, hasMore || !done || this.#sweep.isHeldUp === true);
    scheduler.cancel(this);
    scheduler.plan(this, done && hasMore ? this.#pause_ms : Math.min(this.#asked_ms, this.#rest_ms()));
  }

  #rest_ms(): number {
    if (this.#failures > 0) return Math.min(this.#failures * REST_MS, RETRY_MS_MAX);
    return Math.max(REST_MS, (this.#sweep.due_ms ?? NEVER) - this.#parts.clock.wall_ms());
  }
}
