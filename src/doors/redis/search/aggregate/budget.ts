/** The memory and the work of one aggregation. Work is counted in bytes that are read or made. */
import { assert } from '../../../../base/assert.ts';
import { share_bytes } from '../../../../base/memory-shares.ts';
import { threshold } from '../../../../base/thresholds.ts';
import type { GatheringLimit } from '../../../common/gathering.ts';
import { ReplyGathering } from '../../collections/gathering.ts';
import { replyError } from '../../protocol/errors.ts';

/** One aggregation may hold its portion of the node's memory, up to this maximum. */
export const AGGREGATION_BYTES_MAX = 256 * 1_048_576;
export const USABLE_BYTES = Math.min(AGGREGATION_BYTES_MAX, share_bytes('aggregation'));
/** A step cannot pause within a row, so this bounds both the wait of other clients and the memory of interim values. */
export const ROW_WORK_MAX = 32 * 1_048_576;
/** What it costs to pass a row on, whatever the step does with it. */
export const ROW_WORK = 256;
const TURN_WORK = threshold('redis.aggregationTurnWork', 512 * 1_024);

const LIMIT: GatheringLimit = {
  bytes_max: USABLE_BYTES,
  refusal: () => replyError(`ERR the aggregation needs more than ${USABLE_BYTES} bytes: narrow it, or use WITHCURSOR`),
};

export class Budget {
  /** An idle cursor keeps it open. */
  readonly #gathering = new ReplyGathering(LIMIT);
  #work = 0;
  #rowStart = 0;
  #turnStart = 0;
  #isClosed = false;

  get bytes(): number {
    return this.#gathering.bytes;
  }

  get work(): number {
    return this.#work;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Throws `ReplyError`, after which the owner closes the budget. */
  hold(bytes: number): void {
    assert(!this.#isClosed, 'an aggregation that has ended takes no memory');
    this.#gathering.add(bytes);
  }

  release(bytes: number): void {
    this.#gathering.release(bytes);
  }

  /** It may be repeated. */
  close(): void {
    this.#gathering.close();
    this.#isClosed = true;
  }

  /** Throws `ReplyError`. */
  spend(work: number): void {
    this.#work += work;
    if (this.#work - this.#rowStart > ROW_WORK_MAX)
      throw replyError(`ERR a step of the aggregation works through more than ${ROW_WORK_MAX} bytes for one row`);
  }

  /** A step calls this after each row, with any work that `hold` has bounded. Returns whether other clients are to have their turn. */
  endRow(work = 0): boolean {
    this.#work += ROW_WORK + work;
    this.#rowStart = this.#work;
    if (this.#work - this.#turnStart < TURN_WORK.value) return false;
    this.#turnStart = this.#work;
    return true;
  }
}
