/** Lets an operation wait for the disk without the thread, up to its first write (docs/internals/cold-reads.md). One for each transaction. */
import { assert } from '../base/assert.ts';
import { COLD_WAITS_MAX } from '../storage/cold-reads.ts';
import type { ByteKey } from '../storage/ordered-store.ts';
import type { Overlay } from '../storage/overlay/overlay.ts';
import { COLD_READ, type DiskAccess, type Suspendable } from './operation.ts';

export class Suspension implements DiskAccess {
  readonly #overlay: Overlay;
  #operation: Suspendable | null = null;
  #interrupts = false;

  constructor(overlay: Overlay) {
    this.#overlay = overlay;
  }

  get isLikely(): boolean {
    return this.#overlay.coldReads.areLikely;
  }

  suspends(operation: Suspendable): void {
    if (operation.suspensions >= COLD_WAITS_MAX.value) return;
    this.#operation = operation;
    this.interrupts();
  }

  /** For a read that has another way when it is not answered at once. */
  interrupts(): void {
    this.#interrupts = true;
    this.#overlay.coldReads.interruptWith(COLD_READ);
  }

  blocks(): void {
    if (!this.#interrupts) return;
    this.#interrupts = false;
    this.#operation = null;
    this.#overlay.coldReads.interruptWith(null);
  }

  prefetch(keys: Iterable<ByteKey>): boolean {
    let areCached = true;
    for (const key of keys) if (!this.#overlay.prefetch(key)) areCached = false;
    return areCached;
  }

  fetch(keys: Iterable<ByteKey>): void {
    if (!this.prefetch(keys) && this.#interrupts) throw COLD_READ;
  }

  /** `COLD_READ` has ended the operation. */
  suspend(): void {
    const operation = this.#operation;
    assert(operation !== null, 'only an operation that has asked for it is suspended, and before it has written');
    this.blocks();
    operation.suspensions += 1;
    this.#overlay.coldReads.whenRead(() => operation.resume());
    operation.suspended();
  }
}
