/**
 * Bounds what one command holds of a collection at a time. An exhausted heap ends the process, and the command would then be brought to
 * the next leader. The refusal takes back all of the operation, so it may come from within a script or a transaction.
 */
import { getHeapStatistics } from 'node:v8';
import { bytesText } from '../../../base/count.ts';
import { share_bytes } from '../../../base/memory-shares.ts';
import { AbandonedError } from '../protocol/errors.ts';

/** V8's heap does not grow with a large budget. */
const GATHERED_BYTES_MAX = Math.min(share_bytes('request'), Math.floor(getHeapStatistics().heap_size_limit / 3));
/** What an element takes beside its bytes: its text, an object, and its places in arrays or tables. */
const ELEMENT_BYTES = 160;
/** The same for a mere text in an array. */
export const TEXT_BYTES = 48;
/** The same for an entry that is written: its key, its buffer, and its places in the batch and the overlay. */
const ENTRY_BYTES = 400;

export class Gathering {
  /** Tests lower it. */
  static bytes_max = GATHERED_BYTES_MAX;
  #bytes = 0;

  /** Before so many more elements with so many bytes are held. Throws if they do not fit. */
  hold(count: number, bytes = 0): void {
    this.#bytes += count * ELEMENT_BYTES + bytes;
    if (this.#bytes <= Gathering.bytes_max) return;
    throw new AbandonedError(
      `ERR the command would hold more elements in memory than fit into the ${bytesText(Gathering.bytes_max)} that one command may use; nothing was executed. Work on fewer elements at a time, or give the nodes more memory`,
    );
  }

  /** The same for entries that are written. Their bytes are held once more, in the log entry. */
  write(entries: number, bytes = 0): void {
    this.hold(0, entries * ENTRY_BYTES + 2 * bytes);
  }

  clear(): void {
    this.#bytes = 0;
  }
}

/** Throws unless `count` elements of a collection, of its average size, can be held. */
export function assertCanHold(
  collection: { readonly count: number; readonly bytes: number },
  count = collection.count,
): void {
  if (count > 0) new Gathering().hold(count, (collection.bytes * count) / collection.count);
}

/** Texts whose number or size is not known beforehand. */
export class GatheredTexts {
  readonly texts: string[] = [];
  readonly #gathering = new Gathering();

  /** Returns their number. */
  push(text: string): number {
    this.#gathering.hold(0, TEXT_BYTES + text.length);
    return this.texts.push(text);
  }
}
