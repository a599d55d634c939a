/**
 * Tells long work of the main thread from a thread that is stuck. An operation that has touched much data, or a script that is
 * still within its limit, announces itself to liveness, and peers keep up their support (docs/internals/liveness.md).
 *
 * One for each node: its operations run one at a time, though one may read another tablet meanwhile.
 */
import type { Raft } from '../raft/raft.ts';
import type { ByteKey, Visitor } from '../storage/ordered-store.ts';
import type { Overlay } from '../storage/overlay/overlay.ts';

/** Between two announcements: about a millisecond. An entry is a step, and so is each KB of its value. */
const STEPS = 1_024;
const STEP_BYTES_SHIFT = 10;

/** As `Liveness` has them. */
export interface WorkListener {
  announceWork(): void;
  mainLoopTurn(): void;
}

export class LongWork {
  /**
   * The operation that ran last held its tablet's lease at an announcement. The state does not change while it runs, so that
   * moment is as good a linearization point as its end. Asking at the beginning instead would cost every write.
   */
  hadLease = false;
  readonly #listener: WorkListener | undefined;
  #raft: Raft | null = null;
  #steps = 0;
  #isAnnounced = false;
  #visit: Visitor = () => false;

  constructor(listener?: WorkListener) {
    this.#listener = listener;
  }

  /** The leader of `raft` evaluates an operation. */
  begin(raft: Raft): void {
    this.#raft = raft;
    this.#steps = 0;
    this.hadLease = false;
  }

  end(): void {
    this.#raft = null;
    if (this.#isAnnounced) this.#listener?.mainLoopTurn();
    this.#isAnnounced = false;
  }

  /** For work that has a bound and makes progress. Outside an operation it counts until the event loop turns. */
  announce(): void {
    this.#steps = 0;
    this.#listener?.announceWork();
    if (this.#raft === null) return;
    this.#isAnnounced = true;
    this.hadLease ||= this.#raft.hasLease();
  }

  /** An entry was read or written. */
  step(value?: Uint8Array): void {
    this.#steps += value === undefined ? 1 : 1 + (value.length >>> STEP_BYTES_SHIFT);
    if (this.#steps >= STEPS) this.announce();
  }

  /** `Overlay.scan`, with a step for each entry. */
  scan(overlay: Overlay, lo: ByteKey, hi: ByteKey, reverse: boolean, newest: boolean, visit: Visitor): void {
    const outer = this.#visit;
    this.#visit = visit;
    try {
      overlay.scan(lo, hi, reverse, newest, this.#visitCounting);
    } finally {
      this.#visit = outer;
    }
  }

  readonly #visitCounting: Visitor = (key, value) => {
    this.step(value);
    return this.#visit(key, value);
  };
}
