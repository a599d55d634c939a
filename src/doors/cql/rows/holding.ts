/**
 * Counts the stored elements that one transaction holds, or writes a key for. A client can grow a collection without bound, so whatever
 * goes over one asks here how much it may take at once.
 */
import { threshold } from '../../../base/thresholds.ts';
import type { ByteKey } from '../../../storage/ordered-store.ts';
import { RefusedError } from '../../../tablet/operation.ts';
import { rowLimit } from '../answer-limit.ts';
import { elementBytes } from './row-view.ts';

/** About 30,000 small elements, or 2 MiB of large ones. */
const PIECE_BYTES_MAX = threshold('cql.elements.pieceBytes', 8 * 1_024 * 1_024, 256);

/** The tablet takes back what the command has written. To find this out beforehand, every write would have to read its rows twice. */
export const HOLDS_TOO_MUCH = new RefusedError('a write needs too many elements at once');

/** What happens to work that does not fit: a client's write is refused, the background goes on later, and a part of a logged batch or a migration does it. */
type Excess = 'refused' | 'left' | 'done';

export class Holding {
  readonly excess: Excess;
  /** Something was left for a later step. */
  isUnfinished = false;
  #bytes = 0;

  constructor(excess: Excess) {
    this.excess = excess;
  }

  /** Up to so much is handled key by key. It shrinks as the transaction fills, so many rows together keep to the limit too. */
  get piece_bytes(): number {
    return Math.min(PIECE_BYTES_MAX.value, this.room_bytes / 8);
  }

  get room_bytes(): number {
    return this.excess === 'done' ? Number.POSITIVE_INFINITY : rowLimit.bytes_max - this.#bytes;
  }

  /** Without a value only the key is held. */
  add(key: ByteKey, value?: Buffer): void {
    this.#bytes += elementBytes(key, value);
    if (this.excess === 'refused' && this.room_bytes < 0) throw HOLDS_TOO_MUCH;
  }

  /** For the next write, or the next step of the background. */
  renewed(): this {
    this.#bytes = 0;
    this.isUnfinished = false;
    return this;
  }
}

export const UNLIMITED = new Holding('done');
