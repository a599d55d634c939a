/**
 * Counts what one command holds of a collection at a time (common/gathering.ts). The refusal takes back all of the operation, so it may come
 * from within a script or a transaction.
 */
import { bytesText } from '../../../base/count.ts';
import {
  answerShare,
  GATHERED_BYTES_MAX,
  Gathering,
  type GatheringLimit,
  LastingGathering,
} from '../../common/gathering.ts';
import { AbandonedError, replyError } from '../protocol/errors.ts';

/** What an element takes beside its bytes: its text, an object, and its places in arrays or tables. */
const ELEMENT_BYTES = 160;
/** The same for a mere text in an array. */
export const TEXT_BYTES = 48;
/** The same for an entry that is written: its key, its buffer, and its places in the batch and the overlay. */
const ENTRY_BYTES = 400;

/** Tests lower it. */
export const commandLimit = {
  bytes_max: GATHERED_BYTES_MAX,

  refusal: (): AbandonedError => new AbandonedError(tooManyText()),
};

function tooManyText(): string {
  return `ERR the command would hold more elements in memory than fit into the ${bytesText(commandLimit.bytes_max)} that one command may use; nothing was executed. Work on fewer elements at a time, or give the nodes more memory`;
}

export class ElementGathering extends Gathering {
  constructor() {
    super(commandLimit);
  }

  /** Before so many more elements with so many bytes are held. Throws if they do not fit. */
  hold(count: number, bytes = 0): void {
    this.add(count * ELEMENT_BYTES + bytes);
  }

  /** The same for entries that are written. Their bytes are held once more, in the log entry. */
  write(entries: number, bytes = 0): void {
    this.hold(0, entries * ENTRY_BYTES + 2 * bytes);
  }
}

/** For an answer that is put together from the replies of several steps. Its owner has to close it. */
export class ReplyGathering extends LastingGathering {
  constructor(limit: GatheringLimit = { bytes_max: commandLimit.bytes_max, refusal: () => replyError(tooManyText()) }) {
    super(limit);
  }

  /** Throws `ReplyError`, also when the answers of others leave no room. */
  override add(bytes: number): void {
    super.add(bytes);
    if (bytes > 0 && answerShare.refuses(this))
      throw replyError(
        `ERR the answers that this node is making hold more than ${bytesText(answerShare.limit_bytes)}: try again, or ask for less at a time`,
      );
  }
}

/** Throws unless `count` elements of a collection, of its average size, can be held. */
export function assertCanHold(
  collection: { readonly count: number; readonly bytes: number },
  count = collection.count,
): void {
  if (count > 0) new ElementGathering().hold(count, (collection.bytes * count) / collection.count);
}

/** Texts whose number or size is not known beforehand. */
export class GatheredTexts {
  readonly texts: string[] = [];
  readonly #gathering = new ElementGathering();

  get bytes(): number {
    return this.#gathering.bytes;
  }

  /** Returns their number. */
  push(text: string): number {
    this.#gathering.hold(0, TEXT_BYTES + text.length);
    return this.texts.push(text);
  }
}
