/**
 * Which of two writes of a cell wins. Stamps are compared as Cassandra does: the greater wins; of equal ones a deletion, then what expires
 * (the later the better), then the greater value.
 *
 * In the order of stamps every write has one, and a value that has expired counts as a deletion with its stamp.
 *
 * In the order of arrival only USING TIMESTAMP is compared. The leader stamps the other writes, and they always win over each other,
 * whatever the leaders' clocks do: the stamp is then at least one more than that of what is there. A part of a logged batch may come late:
 * the client has heard that nobody knows what became of it, and has written something newer. It is done as of the moment at which the batch
 * was logged, and what has a later stamp stays.
 */

import type { Transaction } from '../../../tablet/operation.ts';
import { invalidRequest } from '../errors.ts';
import { AGE_UNKNOWN, type Stamp, type StampRange } from './commands.ts';
import { stampOf } from './row-value.ts';
import { isWithin } from './stamp-range.ts';

/** How far the stamp of a request may be ahead of the clock. It hides all writes of the same cells until its time has come. */
export const STAMP_AHEAD_MS_MAX = 60_000;
export const STAMP_MAX = 2n ** 63n - 1n;

/** What all rows of a write have in common. */
export interface WriteTiming {
  /** In the order of stamps: that of the changes that have none of their own. */
  stamp?: Stamp | undefined;
  /** In the order of arrival: the age of the batch that the write is a part of, when it comes late. */
  age_ms?: number;
  /** Cells with these stamps are deleted although they are later (future-stamps.ts). */
  beats?: StampRange;
}

/** Where lifetimes begin, so that none ends early once a time that is in doubt has been confirmed. */
export function latestNow_ms({ now_ms, doubt_ms = 0 }: Transaction): number {
  return now_ms + doubt_ms;
}

export function stampBefore(stamp: Stamp): Stamp {
  return typeof stamp === 'number' && stamp > Number.MIN_SAFE_INTEGER ? stamp - 1 : stampOf(BigInt(stamp) - 1n);
}

/** Throws `CqlError` when there is none. */
export function stampAfter(stamp: Stamp): Stamp {
  if (typeof stamp === 'number' && stamp < Number.MAX_SAFE_INTEGER) return stamp + 1;
  if (stamp < STAMP_MAX) return stampOf(BigInt(stamp) + 1n);
  throw invalidRequest(
    `The write cannot be later than what is stored, which has the greatest of all timestamps: delete that USING TIMESTAMP ${STAMP_MAX}, ` +
      'and write again when gc_grace_seconds have passed',
  );
}

/** A write of one row, as its transaction has it. Used again and again. */
export class WriteTime {
  now_ms = 0;
  now_us = 0;
  /** Null: the leader's own, in the order of arrival. */
  stamp: Stamp | null = null;
  /** The stamp is that of USING TIMESTAMP. */
  isExplicit = false;
  #isByStamp = false;
  #beats: StampRange | undefined;
  /** 0: what is written does not expire. */
  end_ms = 0;
  /** What it is done as of; now as a rule. */
  asOf_us = 0;
  /** Something stayed because it is later than that, or in the order of stamps than the write. */
  hasYielded = false;

  begin(transaction: Transaction, stamp: Stamp | null, ttl_s: number, timing: WriteTiming): void {
    const { now_ms } = transaction;
    const age_ms = timing.age_ms ?? 0;
    this.now_ms = now_ms;
    this.now_us = now_ms * 1_000;
    this.asOf_us = age_ms >= AGE_UNKNOWN ? 0 : this.now_us - age_ms * 1_000;
    this.hasYielded = false;
    this.stamp = stamp ?? timing.stamp ?? null;
    this.isExplicit = stamp !== null;
    this.#isByStamp = timing.stamp !== undefined;
    this.#beats = timing.beats;
    this.end_ms = ttl_s === 0 ? 0 : latestNow_ms(transaction) + ttl_s * 1_000;
  }

  /** Whether a cell with this end is compared and kept. In the order of stamps what has expired stays until it is made a tombstone. */
  counts(end_ms: number): boolean {
    return end_ms === 0 || this.now_ms < end_ms || this.#isByStamp;
  }

  /** Whether an element stays when its collection is assigned. */
  survivesAssignment(stamp: Stamp, isExplicit: boolean): boolean {
    return this.survivesDeletion(stamp, isExplicit) || (this.#isByStamp && stamp === this.stamp);
  }

  /** Whether a cell that counts stays when this write deletes. */
  survivesDeletion(stamp: Stamp, isExplicit: boolean): boolean {
    if (this.stamp !== null) {
      if (stamp <= this.stamp || isWithin(this.#beats, stamp)) return false;
      if (this.#isByStamp) this.hasYielded = true;
      return true;
    }
    if (this.asOf_us === this.now_us) return isExplicit && stamp > this.now_us;
    if (stamp <= this.asOf_us) return false;
    this.hasYielded = true;
    return true;
  }

  /**
   * Whether a cell that counts stays when this write puts a value. `end_ms`: of the cell; `order`: of the old value and the new
   * one.
   */
  survives(stamp: Stamp, isExplicit: boolean, end_ms: number, order: () => number): boolean {
    if (this.survivesDeletion(stamp, isExplicit)) return true;
    if (this.stamp === null || stamp !== this.stamp) return false;
    if (end_ms > 0 && end_ms <= this.now_ms) return true;
    // Whole seconds are what lives are given in.
    const longer_s = Math.floor(end_ms / 1_000) - Math.floor(this.end_ms / 1_000);
    return longer_s === 0 ? order() > 0 : longer_s > 0;
  }

  /** What a cell gets that takes the place of one with this stamp. */
  stampOver(stamp: Stamp): Stamp {
    if (this.stamp !== null) return this.stamp;
    // A stamp that is ahead of time is a client's, or is by a few microseconds the leader's own.
    return typeof stamp === 'number' && stamp >= this.asOf_us ? stamp + 1 : this.asOf_us;
  }
}
