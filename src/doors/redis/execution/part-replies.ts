/** Counts the replies of the parts of a split read. Each part keeps to the limit of a reply, and there is one for every tablet. */
import { ElementGathering } from '../collections/gathering.ts';
import { AbandonedError, ErrorText } from '../protocol/errors.ts';
import type { PendingReply } from '../protocol/pending-reply.ts';
import { ReplyForm } from '../protocol/reply-writer.ts';

const TOO_LONG = Buffer.from(`-${ErrorText.tooLargeToReply}\r\n`);
/** Smaller replies are not worth counting. */
const COUNTED_BYTES_MIN = 4_096;

export class PartReplies {
  readonly #gathering = new ElementGathering();
  #counted: Map<PendingReply, number> | undefined;

  /** Whenever a part has got a reply. One that does not fit becomes an error, and so does the whole. */
  count(part: PendingReply): void {
    const bytes = part.replyBytes;
    if (bytes < COUNTED_BYTES_MIN) return;
    this.#counted ??= new Map();
    this.#gathering.release(this.#counted.get(part) ?? 0);
    this.#counted.set(part, bytes);
    try {
      this.#gathering.add(bytes);
    } catch (error) {
      if (!(error instanceof AbandonedError)) throw error;
      part.replyForm = ReplyForm.bytes;
      part.replyBuffer = TOO_LONG;
    }
  }
}
