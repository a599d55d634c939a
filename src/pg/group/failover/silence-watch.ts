/**
 * Tells that the primary's node has fallen silent, before its support has run out. Its standbys use that time to prepare for the
 * election. A wrong guess costs them a reconnection, so both its reports and its heartbeats must have stopped. A primary
 * that sleeps (activity.ts) reports rarely, but wakes when its heartbeats are not answered.
 */
import type { MemberReport } from '../group-calls.ts';

/** Looks are counted, and no clock is read: after a stall of this node the peer's reports are read first. */
const MISSED_REPORTS_MIN = 2;
/** Without an election by then, the primary is only silent towards this node, and may still send it log. */
const SILENT_LOOKS_MAX = 15;

export class SilenceWatch {
  #report: MemberReport | undefined;
  #missedReports = 0;
  #silentLooks = 0;

  /** To be called as often as reports are sent, with the last one of the primary. */
  look(report: MemberReport | undefined, isSupportEnding: boolean): boolean {
    if (report !== this.#report) {
      this.#report = report;
      this.#missedReports = 0;
      this.#silentLooks = 0;
      return false;
    }
    this.#missedReports += 1;
    if (this.#missedReports < MISSED_REPORTS_MIN || !isSupportEnding) return false;
    this.#silentLooks += 1;
    return this.#silentLooks <= SILENT_LOOKS_MAX;
  }
}
