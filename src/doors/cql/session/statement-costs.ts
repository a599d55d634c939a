/** What each kind of statement has cost, estimated from a sample of the requests, in bounded memory. */
import type { RequestCost } from '../../common/door-activity.ts';
import { SAMPLE_EVERY } from '../../common/request-monitor.ts';
import type { Statement } from './engine.ts';
import { withoutValues } from './without-values.ts';

const KINDS_MAX = 512;

type Written = Pick<Statement, 'text'>;

export class StatementCosts {
  #kinds = new Map<string, RequestCost>();
  /** So that a prepared statement is stripped of its values once. */
  readonly #texts = new WeakMap<Written, string>();

  /** Takes one request in `SAMPLE_EVERY`. Null is a batch. */
  addSample(statement: Written | null, took_ms: number): void {
    const text = statement === null ? 'BATCH' : this.#textOf(statement);
    const { calls = 0, total_ms = 0 } = this.#kinds.get(text) ?? {};
    if (calls === 0 && this.#kinds.size >= KINDS_MAX) this.#dropCheaperHalf();
    this.#kinds.set(text, { text, calls: calls + SAMPLE_EVERY, total_ms: total_ms + took_ms * SAMPLE_EVERY });
  }

  all(): RequestCost[] {
    return [...this.#kinds.values()];
  }

  #textOf(statement: Written): string {
    const known = this.#texts.get(statement);
    if (known !== undefined) return known;
    // A copy: a slice would keep the whole of a long statement alive.
    const text = Buffer.from(withoutValues(statement.text)).toString();
    this.#texts.set(statement, text);
    return text;
  }

  /** Not only the cheapest: a new kind would be dropped before it had added up. */
  #dropCheaperHalf(): void {
    const kept = [...this.#kinds].sort(([, a], [, b]) => b.total_ms - a.total_ms).slice(0, KINDS_MAX / 2);
    this.#kinds = new Map(kept);
  }
}
