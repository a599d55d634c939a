/**
 * The work that no client waits for, done by the leader of each tablet through the log like any write: what has expired, elements of
 * collections that are gone, dropped tables, new indexes. Reads are right without it; it gives back room.
 *
 * Every 100 ms each tablet that this node leads gets one operation, in which each of its sweeps does a bounded piece. Sweeps that have more
 * to do go on as soon as the piece is durable, up to a number of pieces a period, so that users' writes keep most of the log. Tablets
 * that are not written to take turns, a few in each period.
 */
import type { Clock, Timer } from '../../base/clock.ts';
import type { Logger } from '../../base/log.ts';
import type { ClusterView, Router, TabletId, TabletView } from '../../cluster/view.ts';
import { DamagedError } from '../../storage/errors.ts';
import { Outcome, RefusedError, type TabletOperation, type Transaction } from '../../tablet/operation.ts';

const PERIOD_MS = 100;
/** Time a round may take on the main thread; the next one goes on where it stopped. */
const BUDGET_MS = 10;
/** Idle tablets that a round looks at. With 700 of them on a node, each has its turn every 9 s. */
const IDLE_TABLETS_MAX = 8;
/** A piece that has not been answered for so long never will be, and another one takes its place. */
const PATIENCE_MS = 60_000;

/** One kind of work on one tablet. */
export interface Sweep {
  /** It only removes, and goes on while the disks are full. */
  readonly freesSpace?: boolean | undefined;
  /** Does a bounded piece of work in a transaction. May run again before `settle` if the first run had no effect. */
  run(transaction: Transaction): void;
  /** The piece is durable, or with `done` false is not; with `isUnknown` it may be. True when there is more to do at once. */
  settle(done: boolean, isUnknown?: boolean): boolean;
}

/** The slots that a sweep looks at: those of a tablet. */
export interface TabletRange {
  readonly slotFirst: number;
  readonly slotLast: number;
}

export interface BackgroundParts {
  readonly router: Router;
  readonly clock: Clock;
  readonly logger: Logger;
}

export abstract class Background {
  readonly #parts: BackgroundParts;
  readonly #pieces_max: number;
  #timer: Timer | undefined;
  #nextTablet = 0;
  #nextIdle = 0;
  #byId: { readonly view: ClusterView; readonly tablets: Map<TabletId, TabletView> } | null = null;
  readonly #sweepers = new Map<TabletId, Sweeper>();

  /** `pieces_max`: of a tablet, in a period. */
  constructor(parts: BackgroundParts, pieces_max: number) {
    this.#parts = parts;
    this.#pieces_max = pieces_max;
  }

  /** The door's work on a tablet. Asked once for each. */
  protected abstract sweepsOf(tablet: TabletView): readonly Sweep[];

  start(): void {
    this.#timer = this.#parts.clock.every(PERIOD_MS, () => this.round());
  }

  stop(): void {
    this.#timer?.cancel();
    for (const sweeper of this.#sweepers.values()) sweeper.stop();
  }

  /** The timer's work. */
  round(): void {
    const { clock, router } = this.#parts;
    const led = this.#dueTablets();
    const view = router.view();
    const byId = this.#tabletsOf(view);
    const start_ms = clock.monotonic_ms();
    for (let visited = 0; visited < led.length; visited += 1) {
      const id = led[this.#nextTablet % led.length] as TabletId;
      this.#nextTablet += 1;
      const tablet = byId.get(id);
      if (tablet !== undefined) this.#sweeperOf(tablet).begin();
      if (clock.monotonic_ms() - start_ms > BUDGET_MS) return;
    }
  }

  #tabletsOf(view: ClusterView): ReadonlyMap<TabletId, TabletView> {
    if (this.#byId?.view === view) return this.#byId.tablets;
    const tablets = new Map(view.tablets.map((tablet) => [tablet.id, tablet]));
    this.#byId = { view, tablets };
    // Those that were split or merged.
    for (const id of this.#sweepers.keys()) if (!tablets.has(id)) this.#sweepers.delete(id);
    return tablets;
  }

  #dueTablets(): readonly TabletId[] {
    const { router } = this.#parts;
    const led = router.ledTablets();
    if (led.length <= IDLE_TABLETS_MAX || router.isIdle === undefined) return led;
    const first = this.#nextIdle % led.length;
    this.#nextIdle = first + IDLE_TABLETS_MAX;
    const hasTurn = (at: number): boolean => (at - first + led.length) % led.length < IDLE_TABLETS_MAX;
    return led.filter((id, at) => hasTurn(at) || !router.isIdle?.(id) || this.#sweepers.get(id)?.hasMore);
  }

  #sweeperOf(tablet: TabletView): Sweeper {
    let sweeper = this.#sweepers.get(tablet.id);
    if (sweeper === undefined) {
      sweeper = new Sweeper(this.#parts, tablet.id, this.sweepsOf(tablet), this.#pieces_max);
      this.#sweepers.set(tablet.id, sweeper);
    }
    return sweeper;
  }
}

/** The sweeps of one tablet, as one operation after the other. */
class Sweeper {
  /** Its last piece left work that can be done at once. */
  hasMore = false;
  readonly #parts: BackgroundParts;
  readonly #tablet: TabletId;
  readonly #sweeps: readonly Sweep[];
  readonly #pieces_max: number;
  #piece: Piece | null = null;
  #begun_ms = 0;
  #pieces = 0;
  #isStopped = false;
  /** Has met a defect: from then on each kind of work is done alone, so that the others go on. */
  #isCareful = false;
  #turn = 0;
  readonly #failed = new Set<Sweep>();

  constructor(parts: BackgroundParts, tablet: TabletId, sweeps: readonly Sweep[], pieces_max: number) {
    this.#parts = parts;
    this.#tablet = tablet;
    this.#sweeps = sweeps;
    this.#pieces_max = pieces_max;
  }

  begin(): void {
    if (this.#piece !== null) {
      if (this.#parts.clock.monotonic_ms() - this.#begun_ms < PATIENCE_MS) return;
      for (const sweep of this.#sweeps) sweep.settle(false, true);
    }
    this.#pieces = 0;
    this.#turn += 1;
    this.#submit(this.#isCareful ? [this.#sweeps[this.#turn % this.#sweeps.length] as Sweep] : this.#sweeps);
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Whoever leads the tablet next would meet the same: the node goes on. */
  failed(sweep: Sweep, error: unknown): void {
    this.#isCareful = true;
    if (this.#failed.has(sweep)) return;
    this.#failed.add(sweep);
    const text = 'the background has met a defect of Folkmoot and leaves a part of its work undone';
    this.#parts.logger.error({ err: error, tablet: this.#tablet }, text);
  }

  #submit(sweeps: readonly Sweep[]): void {
    this.#pieces += 1;
    this.#begun_ms = this.#parts.clock.monotonic_ms();
    this.#piece = new Piece(this, sweeps);
    this.#parts.router.submitToTablet(this.#tablet, this.#piece);
  }

  /** False for one that was given up. */
  isUnderWay(piece: Piece): boolean {
    return this.#piece === piece;
  }

  ended(piece: Piece, outcome: Outcome): void {
    const { sweeps } = piece;
    this.#piece = null;
    let more = sweeps.filter((sweep) => sweep.settle(outcome === Outcome.done, outcome === Outcome.unknown));
    if (outcome === Outcome.full && !piece.usesReserve) more = sweeps.filter(({ freesSpace }) => freesSpace);
    this.hasMore = more.length > 0;
    if (more.length > 0 && this.#pieces < this.#pieces_max && !this.#isStopped) this.#submit(more);
  }
}

class Piece implements TabletOperation {
  readonly #sweeper: Sweeper;
  readonly sweeps: readonly Sweep[];

  constructor(sweeper: Sweeper, sweeps: readonly Sweep[]) {
    this.#sweeper = sweeper;
    this.sweeps = sweeps;
  }

  get usesReserve(): boolean {
    return this.sweeps.every(({ freesSpace }) => freesSpace);
  }

  execute(transaction: Transaction): void {
    if (!this.#sweeper.isUnderWay(this)) return;
    for (const sweep of this.sweeps) {
      try {
        sweep.run(transaction);
      } catch (error) {
        if (error instanceof DamagedError || error instanceof RefusedError) throw error;
        this.#sweeper.failed(sweep, error);
        throw new RefusedError('the background met a defect');
      }
    }
  }

  complete(outcome: Outcome): void {
    if (this.#sweeper.isUnderWay(this)) this.#sweeper.ended(this, outcome);
  }
}
