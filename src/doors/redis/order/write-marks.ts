/**
 * Lets a window of reads do without claims. A node counts the writes that it evaluates, and keeps for each slot the count at its last
 * one. Its replies to other nodes carry the present count: a mark. A window takes the marks that its node has heard so far, and a read
 * is evaluated only if its slots have not been written since. So all reads of the window find what was there when it began.
 */
import { type NodeId, SLOT_COUNT } from '../../../cluster/view.ts';

export interface Mark {
  /** Differs after a restart, when the count begins anew. */
  readonly life: number;
  readonly count: number;
}

export class WriteMarks {
  /** The last mark of each other node. */
  readonly heard = new Map<NodeId, Mark>();
  readonly #life: number;
  /** By slot, those of the databases included. */
  readonly #written = new Float64Array(2 * SLOT_COUNT);
  /** The count at the last write that may have changed any slot. */
  #allWritten = 1;
  #count = 1;

  constructor(life: number) {
    this.#life = life;
  }

  get count(): number {
    return this.#count;
  }

  get own(): Mark {
    return { life: this.#life, count: this.#count };
  }

  /** Everything has been written since a mark of another life. */
  countOf({ life, count }: Mark): number {
    return life === this.#life ? count : 0;
  }

  noteWrite(slot: number): void {
    this.#written[slot] = ++this.#count;
  }

  noteWriteOfAll(): void {
    this.#allWritten = ++this.#count;
  }

  isWrittenSince(count: number, slot: number): boolean {
    if (count === this.#count) return false;
    return (this.#written[slot] as number) > count || this.#allWritten > count;
  }
}
