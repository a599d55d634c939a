/**
 * Which tablets are flushed next: those that have waited for `flushInterval_ms`, and those that hold much.
 *
 * The store writes a whole page for each that a flush touches, so under writes to random keys the bytes for a change fall with the number
 * of changes in a flush. A tablet that is written without a pause therefore waits longer, while memory and disk allow it.
 */

import type { Clock } from '../../base/clock.ts';
import type { Tablet, TabletLimits } from '../tablet.ts';
import { isLarge } from './write-pace.ts';

/** In so many parts of the flush interval is looked which tablets are due. */
const FLUSH_ROUNDS = 20;
/** A short interval has fewer rounds, down to two: an idle node is not to wake hundreds of times a second. */
const ROUND_MS_MIN = 50;
/** When all tablets together hold so much of one's limit, each is flushed. */
const PRESSED_PART = 3 / 4;
/** Times `flushChangesMax`: a flush holds the store for a second or two. */
const BUSY_CHANGES_FACTOR = 5;
/** Fewer changes are not worth waiting for more. */
const BUSY_CHANGES_MIN = 1_000;
/** The log grows for as long as a tablet waits. */
export const BUSY_FREE_BYTES_MIN = 4 * 1024 ** 3;
/** From the flush that prepares a split or merge to the one that its writers wait for. */
const KEEP_FREE_MS = 2_000;

export interface FlushScheduleOptions {
  readonly clock: Pick<Clock, 'monotonic_ms'>;
  readonly flushInterval_ms: number;
  readonly busyFlushInterval_ms?: number | undefined;
  readonly flushChangesMax: number;
  readonly limits: Pick<TabletLimits, 'overlayBytesMax'>;
  /** What the disk has left. */
  readonly freeBytes: () => number;
}

type Scheduled = Pick<Tablet, 'id' | 'overlay' | 'installing'>;

interface Turn {
  flushedAt_ms: number;
  /** As of the last round. */
  appliedIndex: number;
  isWritten: boolean;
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
    this.#turns.set(tablet.id, { flushedAt_ms: clock.monotonic_ms() - age_ms, appliedIndex: 0, isWritten: false });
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

  /** For a moment no long flush begins unless memory demands it. */
  keepStoreFree(): void {
    this.#keptFreeUntil_ms = this.#options.clock.monotonic_ms() + KEEP_FREE_MS;
  }

  /** The tablets of the next flush; their wait begins anew. `heldBytes` is the memory that all of them hold. */
  takeDue<T extends Scheduled>(unflushed: Iterable<T>, heldBytes: number): T[] {
    const { clock, flushChangesMax, limits } = this.#options;
    const now_ms = clock.monotonic_ms();
    // Many tablets with a little each fill the memory, too.
    const isPressed = heldBytes >= limits.overlayBytesMax * PRESSED_PART;
    const due: T[] = [];
    let changes = 0;
    // Those with the most first: under a load that never ends the others would not get their turn.
    for (const tablet of [...unflushed].sort((a, b) => b.overlay.heldBytes - a.overlay.heldBytes)) {
      const turn = this.#turns.get(tablet.id);
      // A flush passes over one that is installing, so it would be due again at once, and for ever.
      if (turn === undefined || tablet.installing) continue;
      const count = tablet.overlay.cellCount;
      if (due.length > 0 && changes + count > flushChangesMax) continue;
      if (!isPressed && !this.#isDue(tablet, turn, now_ms)) continue;
      changes += count;
      turn.flushedAt_ms = now_ms;
      due.push(tablet);
    }
    return due;
  }

  #isDue({ overlay }: Scheduled, turn: Turn, now_ms: number): boolean {
    const { flushInterval_ms, busyFlushInterval_ms = flushInterval_ms, flushChangesMax, limits } = this.#options;
    if (isLarge(overlay, limits)) return true;
    const { cellCount } = overlay;
    const hasRoom = this.#options.freeBytes() >= BUSY_FREE_BYTES_MIN;
    if (cellCount >= flushChangesMax) {
      if (!hasRoom || cellCount >= BUSY_CHANGES_FACTOR * flushChangesMax) return true;
      if (overlay.scanWork >= flushChangesMax) return true;
      if (now_ms < this.#keptFreeUntil_ms) return false;
    }
    const isBusy = turn.isWritten && hasRoom && cellCount >= BUSY_CHANGES_MIN;
    return now_ms - turn.flushedAt_ms >= (isBusy ? busyFlushInterval_ms : flushInterval_ms);
  }
}
