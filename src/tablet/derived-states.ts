/**
 * What doors derive from a leader's keys and keep in memory between transactions, such as the quantized vectors of a search.
 *
 * Invariants:
 * 1. A state hears of every write under its prefix, whoever makes it.
 * 2. It ends with the `Transaction.lineage`, so it never holds a write that was taken back.
 * 3. A transaction that uses it waits for the writes that were in flight when it was last used, since it may have read them then.
 */
import { assert } from '../base/assert.ts';
import type { ByteKey } from '../storage/ordered-store.ts';

export interface DerivedState {
  /** At least the four bytes of a space. All prefixes in one space have the same length. */
  readonly prefix: ByteKey;
  /** It may be dropped when it has not been used for so long. */
  readonly idle_ms_max: number;
  /** The key is being put or deleted. */
  written(key: ByteKey): void;
  rangeDeleted(lo: ByteKey, hi: ByteKey): void;
  /** It hears of nothing any more. */
  end(): void;
}

interface Leader {
  readonly now_ms: number;
  readonly batchSequence: number;
  dependOn(batchSequence: number): void;
}

interface Kept {
  readonly name: string;
  readonly state: DerivedState;
  usedAt_ms: number;
  batchSequence: number;
}

const NONE: readonly Kept[] = [];

const spaceOf = (key: ByteKey): number =>
  (key.charCodeAt(0) << 24) | (key.charCodeAt(1) << 16) | (key.charCodeAt(2) << 8) | key.charCodeAt(3);

export class DerivedStates {
  readonly #leader: Leader;
  readonly #byName = new Map<string, Kept>();
  readonly #byPrefix = new Map<ByteKey, Set<Kept>>();
  /** By space. */
  readonly #prefixLengths = new Map<number, number>();

  constructor(leader: Leader) {
    this.#leader = leader;
  }

  use(name: string): DerivedState | undefined {
    const kept = this.#byName.get(name);
    if (kept === undefined) return undefined;
    this.#leader.dependOn(kept.batchSequence);
    kept.batchSequence = this.#leader.batchSequence;
    kept.usedAt_ms = this.#leader.now_ms;
    return kept.state;
  }

  keep(name: string, state: DerivedState): void {
    this.drop(name);
    for (const kept of this.#byName.values()) if (this.#isIdle(kept)) this.drop(kept.name);
    const { prefix } = state;
    const length = this.#prefixLengths.get(spaceOf(prefix)) ?? prefix.length;
    assert(length === prefix.length, 'the watched prefixes of a space have one length');
    const kept = { name, state, usedAt_ms: this.#leader.now_ms, batchSequence: this.#leader.batchSequence };
    this.#prefixLengths.set(spaceOf(prefix), length);
    this.#byName.set(name, kept);
    this.#byPrefix.set(prefix, (this.#byPrefix.get(prefix) ?? new Set()).add(kept));
  }

  drop(name: string): void {
    const kept = this.#byName.get(name);
    if (kept === undefined) return;
    const others = this.#byPrefix.get(kept.state.prefix) as Set<Kept>;
    others.delete(kept);
    if (others.size === 0) this.#byPrefix.delete(kept.state.prefix);
    this.#byName.delete(name);
    kept.state.end();
  }

  dropWithPrefix(prefix: ByteKey): void {
    for (const { name } of this.#byPrefix.get(prefix) ?? NONE) this.drop(name);
  }

  dropAll(): void {
    for (const name of this.#byName.keys()) this.drop(name);
    this.#prefixLengths.clear();
  }

  written(key: ByteKey): void {
    if (this.#byName.size === 0) return;
    const length = this.#prefixLengths.get(spaceOf(key));
    if (length === undefined) return;
    for (const kept of this.#byPrefix.get(key.slice(0, length)) ?? NONE) {
      if (this.#isIdle(kept)) this.drop(kept.name);
      else kept.state.written(key);
    }
  }

  rangeDeleted(lo: ByteKey, hi: ByteKey): void {
    if (!this.#prefixLengths.has(spaceOf(lo))) return;
    for (const { name, state } of this.#byName.values()) {
      const { prefix } = state;
      if (hi.startsWith(prefix) || lo.startsWith(prefix)) state.rangeDeleted(lo, hi);
      else if (lo < prefix && prefix < hi) this.drop(name);
    }
  }

  #isIdle({ state, usedAt_ms }: Kept): boolean {
    return this.#leader.now_ms - usedAt_ms > state.idle_ms_max;
  }
}
