/**
 * Which tablets are flushed next.
 *
 *   overdue   it has waited for `flushInterval_ms`, or holds the oldest segment of a WAL that is past its bound
 *   due       it holds much, or the node is short of memory or disk
 *
 * Overdue ones go first, in the order of their last flushes, so that no load keeps a tablet from its turn.
 *
 * Small flushes cost more merges. A tablet that is written without a pause therefore waits
 * longer. It does not wait for ever, because what it has deleted keeps its room, and counts in its size, until it is flushed.
 * Its first such wait is shorter, by a part that differs between tablets and between nodes. Otherwise all would be flushed in one wave
 * each minute, by a store thread that has just started, and a majority of every tablet would be busy at once.
 */

import type { Clock } from '../../base/clock.ts';
import type { Tablet, TabletLimits } from '../tablet.ts';
import { isLarge } from './write-pace.ts';

/** In so many parts of the flush interval is looked which tablets are due. */
const FLUSH_ROUNDS = 20;
/** A short interval has fewer rounds, down to two: an idle node is not to wake hundreds of times a second. */
const ROUND_MS_MIN = 50;
/** When all tablets together hold so much of one's limit, the largest are flushed, until the others hold less than the second part. */
const PRESSED_PART = 3 / 4;
const RELIEVED_PART = 11 / 16;
/** Times `flushChangesMax`: a flush holds the store for a second or two. */
const CHANGES_FACTOR_MAX = 5;
/** Fewer changes are not worth waiting for more. */
const BUSY_CHANGES_MIN = 1_000;
/** From the flush that prepares a split or merge to the one that its writers wait for. */
const KEEP_FREE_MS = 2_000;

/** The fractions of their multiples lie evenly between 0 and 1, however many there are. */
const TABLET_STEP = (Math.sqrt(5) - 1) / 2;
const NODE_STEP = Math.SQRT2 - 1;

export interface FlushScheduleOptions {
  readonly node: number;
  readonly clock: Pick<Clock, 'monotonic_ms'>;
  readonly flushInterval_ms: number;
  readonly busyFlushInterval_ms?: number | undefined;
  readonly flushChangesMax: number;
  readonly limits: Pick<TabletLimits, 'overlayBytesMax'>;
}

/** What the node as a whole needs of the next flush. */
export interface Pressure {
  /** The memory that all tablets hold. */
  readonly heldBytes: number;
  readonly isShortOfDisk: boolean;
  /** The tablets that keep the WAL past its bound. */
  readonly holders: readonly number[];
}

type Scheduled = Pick<Tablet, 'id' | 'overlay' | 'installing'>;

interface Turn {
  flushedAt_ms: number;
  /** As of the last round. */
  appliedIndex: number;
  isWritten: boolean;
  /** It was busy when it was flushed last, and has had changes since. */
  wasBusy: boolean;
}

export class FlushSchedule {
  readonly round_ms: number;
  readonly #options: FlushScheduleOptions;
  readonly #turns = new Map<number, Turn>();
  #keptFreeUntil_ms = 0;

  constructor(options: FlushScheduleOptions) {
    const { flushInterval_ms } = options;
    this.#options = options;
    this.round_ms = Math.max(flushInterval_ms / FLUSH_ROUNDS, Math.min(ROUND_MS_MIN, flushInterval_ms / 2));
  }

  add(tablet: Scheduled): void {
    const { clock, flushInterval_ms } = this.#options;
    // Spread over the interval, so that the tablets take their turns.
    const age_ms = ((tablet.id % FLUSH_ROUNDS) / FLUSH_ROUNDS) * flushInterval_ms;
    this.#turns.set(tablet.id, {
      flushedAt_ms: clock.monotonic_ms() - age_ms,
      appliedIndex: 0,
      isWritten: false,
      wasBusy: false,
    });
  }

  remove(tablet: number): void {
    this.#turns.delete(tablet);
  }

  /** The tablet has something to flush again. It keeps its place in the interval, however long it had nothing. */
  changed(tablet: Scheduled): void {
    const turn = this.#turns.get(tablet.id);
    const { clock, flushInterval_ms } = this.#options;
    if (turn === undefined || flushInterval_ms === 0) return;
    const now_ms = clock.monotonic_ms();
    turn.wasBusy = false;
    turn.flushedAt_ms = now_ms - ((now_ms - turn.flushedAt_ms) % flushInterval_ms);
  }

  /** To be called every `round_ms`. */
  noteRound(unflushed: Iterable<Scheduled>): void {
    for (const { id, overlay } of unflushed) {
      const turn = this.#turns.get(id);
      if (turn === undefined) continue;
      turn.isWritten = overlay.appliedIndex !== turn.appliedIndex;
      turn.appliedIndex = overlay.appliedIndex;
    }
  }

  /** Since when changes may have been waiting for a flush to take them; now, when there are none. */
  waitingSince_ms(unflushed: Iterable<Scheduled>): number {
    let since_ms = this.#options.clock.monotonic_ms();
    for (const { id, overlay } of unflushed)
      if (overlay.cellCount > 0) since_ms = Math.min(since_ms, this.#turns.get(id)?.flushedAt_ms ?? since_ms);
    return since_ms;
  }

  /** For a moment no long flush begins unless memory demands it. */
  keepStoreFree(): void {
    this.#keptFreeUntil_ms = this.#options.clock.monotonic_ms() + KEEP_FREE_MS;
  }

  /** The tablets of the next flush; their wait begins anew. */
  takeDue<T extends Scheduled>(unflushed: Iterable<T>, { heldBytes, isShortOfDisk, holders }: Pressure): T[] {
    const { clock, flushChangesMax, limits } = this.#options;
    const now_ms = clock.monotonic_ms();
    // Many tablets with a little each fill the memory, too.
    const isPressed = heldBytes >= limits.overlayBytesMax * PRESSED_PART;
    let excessBytes = isPressed ? heldBytes - limits.overlayBytesMax * RELIEVED_PART : 0;
    const holding = new Set(holders);
    const overdue: { tablet: T; turn: Turn }[] = [];
    const due: typeof overdue = [];
    const others: typeof overdue = [];
    for (const tablet of unflushed) {
      const { id, overlay } = tablet;
      const turn = this.#turns.get(id);
      // A flush passes over one that is installing, so it would be due again at once, and for ever.
      if (turn === undefined || tablet.installing) continue;
      // No flush frees entries that are not applied (log/stuck-tails.ts).
      const freesWal = holding.has(id) && overlay.appliedIndex > overlay.flushedIndex;
      if (freesWal || this.#hasWaited(tablet, turn, now_ms)) overdue.push({ tablet, turn });
      else if (isShortOfDisk || this.#holdsMuch(tablet)) due.push({ tablet, turn });
      else if (isPressed) others.push({ tablet, turn });
    }
    overdue.sort((a, b) => a.turn.flushedAt_ms - b.turn.flushedAt_ms);
    for (const list of [due, others]) list.sort((a, b) => b.tablet.overlay.heldBytes - a.tablet.overlay.heldBytes);
    for (const { tablet } of [...overdue, ...due]) excessBytes -= tablet.overlay.appliedBytes;
    for (const each of others) {
      if (excessBytes <= 0) break;
      excessBytes -= each.tablet.overlay.appliedBytes;
      due.push(each);
    }
    const taken: T[] = [];
    let changes = 0;
    for (const { tablet, turn } of [...overdue, ...due]) {
      const count = tablet.overlay.cellCount;
      if (taken.length > 0 && changes + count > flushChangesMax) continue;
      changes += count;
      turn.flushedAt_ms = now_ms;
      turn.wasBusy = isBusy(turn, count);
      taken.push(tablet);
    }
    return taken;
  }

  #hasWaited({ id, overlay: { cellCount } }: Scheduled, turn: Turn, now_ms: number): boolean {
    const { node, flushInterval_ms, busyFlushInterval_ms = flushInterval_ms, flushChangesMax } = this.#options;
    if (cellCount >= flushChangesMax && now_ms < this.#keptFreeUntil_ms) return false;
    const waited_ms = now_ms - turn.flushedAt_ms;
    if (!isBusy(turn, cellCount)) return waited_ms >= flushInterval_ms;
    const earlier = turn.wasBusy ? 0 : (id * TABLET_STEP + node * NODE_STEP) % 1;
    return waited_ms >= busyFlushInterval_ms - earlier * (busyFlushInterval_ms - flushInterval_ms);
  }

  #holdsMuch({ overlay }: Scheduled): boolean {
    const { flushChangesMax, limits } = this.#options;
    const { cellCount, scanWork } = overlay;
    return isLarge(overlay, limits) || cellCount >= CHANGES_FACTOR_MAX * flushChangesMax || scanWork >= flushChangesMax;
  }
}

function isBusy({ isWritten }: Turn, changes: number): boolean {
  return isWritten && changes >= BUSY_CHANGES_MIN;
}
