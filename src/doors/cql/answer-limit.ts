/** How much memory one answer may take (common/gathering.ts), and where a page ends. */
import { bytesText } from '../../base/count.ts';
import { share_bytes } from '../../base/memory-shares.ts';
import { GATHERED_BYTES_MAX } from '../common/gathering.ts';
import { type CqlError, invalidRequest } from './errors.ts';
import { FRAME_BYTES_MAX } from './protocol/frames.ts';

/**
 * A page that has reached this ends, though it is not full. That allows 6 KB a row at the drivers' usual page size, and is far below
 * the largest frame. A page is copied and framed in one turn of the event loop, which is why it is not more.
 */
export const RESULT_PAGE_BYTES_MAX = 32 * 1_024 * 1_024;

/** The refusals are of the kind that drivers do not take to another node. Tests lower the limits. */
export const answerLimit = {
  bytes_max: Math.min(FRAME_BYTES_MAX, GATHERED_BYTES_MAX, share_bytes('cqlAnswer')),

  get page_bytes(): number {
    return Math.min(RESULT_PAGE_BYTES_MAX, this.bytes_max / 2);
  },

  refusal(): CqlError {
    return invalidRequest(
      `The result needs more than the ${bytesText(this.bytes_max)} of memory that one query may use. Fetch it in pages, add a LIMIT, select fewer or smaller columns, or give the nodes more memory`,
    );
  },
};

/** For the elements of one row, which is read whole, and for those that one write holds (rows/holding.ts). */
export const rowLimit = {
  bytes_max: GATHERED_BYTES_MAX,

  refusal(): CqlError {
    return invalidRequest(
      `The collections of a row need more than the ${bytesText(this.bytes_max)} of memory that one statement may use; nothing was changed. Name single elements or other columns, or give the nodes more memory`,
    );
  },

  writeRefusal(): CqlError {
    return invalidRequest(
      `The collections that the write has to copy into a view, or to remove one element at a time, need more than the ${bytesText(this.bytes_max)} of memory that one statement may use; the row was not changed. First delete the collection without USING TIMESTAMP, or remove elements in parts, or give the nodes more memory`,
    );
  },
};
