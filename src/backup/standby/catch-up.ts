/**
 * How long a promotion waits for the restore points that are left in its target (docs/internals/standby.md).
 *
 * 1. A target that is silent or gone was probably lost with its region, and is given up after seconds.
 * 2. A target that answers with errors is still there, as a bucket is in the rush of a disaster. It gets a minute for each read.
 * 3. With `--all-or-nothing`, a silent target gets that minute too.
 * 4. A promotion without a flag loses nothing by giving up, and the operator has to decide. So even errors get only seconds.
 * 5. A verdict, such as that a file is missing, counts only when it is repeated, since it may rest on one wrong answer.
 *
 * Time is what the follower has slept, so a follower that was paused does not blame the target for it.
 */
import { describeError } from '../../base/errors.ts';
import type { PromotionRecord } from '../../cluster/catalog/standby-record.ts';
import { ErrorAnswer } from '../repository/target.ts';

export const SILENCE_MS_MAX = 3_000;
export const FAILING_MS_MAX = 60_000;
const FAILING_FAST_MS_MAX = 8_000;
const VERDICTS_MAX = 4;

interface FailingRead {
  readonly since_ms: number;
  readonly text: string;
  readonly wasAnswered: boolean;
}

export class CatchUp {
  readonly promotion: PromotionRecord;
  /** It has had all that the target had at one moment. */
  hasCaughtUp = false;
  readonly #target: string;
  readonly #failing = new Map<string, FailingRead>();
  #now_ms = 0;
  #succeeded_ms = 0;
  #verdicts = 0;

  constructor(promotion: PromotionRecord, target: string) {
    this.promotion = promotion;
    this.#target = target;
  }

  /** The last error of the read that has failed for longest. */
  get problem(): string | undefined {
    return this.#oldest?.text;
  }

  /** Why the target is given up; empty while it is waited for. */
  get shortfall(): string {
    const oldest = this.#oldest;
    const { isAllOrNothing, failsFast } = this.promotion;
    const failing_ms = failsFast ? FAILING_FAST_MS_MAX : FAILING_MS_MAX;
    if (oldest !== undefined && this.#now_ms - oldest.since_ms >= failing_ms) return oldest.text;
    const isThere = [...this.#failing.values()].some(({ wasAnswered }) => wasAnswered);
    const silence_ms = isThere || (isAllOrNothing && !failsFast) ? failing_ms : SILENCE_MS_MAX;
    if (this.#now_ms - this.#succeeded_ms < silence_ms) return '';
    return oldest?.text ?? `${this.#target} has not answered for ${silence_ms / 1_000} s`;
  }

  slept(time_ms: number): void {
    this.#now_ms += time_ms;
  }

  /** `read` names what was asked for, so that a later attempt at the same can make up for this one. */
  failed(read: string, error: unknown): void {
    const { since_ms = this.#now_ms, wasAnswered = false } = this.#failing.get(read) ?? {};
    const { text } = describeError(error);
    this.#failing.set(read, { since_ms, text, wasAnswered: wasAnswered || error instanceof ErrorAnswer });
  }

  succeeded(read: string): void {
    this.#failing.delete(read);
    this.#succeeded_ms = this.#now_ms;
  }

  /** An attempt has ended with a verdict. True when that is final. */
  judged(): boolean {
    this.#verdicts += 1;
    return this.#verdicts >= VERDICTS_MAX;
  }

  /** The follower has all that it needed so far, so no earlier failure counts. */
  advanced(): void {
    this.#failing.clear();
    this.#verdicts = 0;
    this.#succeeded_ms = this.#now_ms;
  }

  /** A map keeps the order in which its keys first came. */
  get #oldest(): FailingRead | undefined {
    const [oldest] = this.#failing.values();
    return oldest;
  }
}
