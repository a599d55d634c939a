/** Logs statements that took long, without their values. */

import type { Logger } from '../../../base/log.ts';
import type { SlowEntry } from '../../common/door-activity.ts';
import type { Requester, Statement } from './engine.ts';

const RECENT_MAX = 32;
const TEXT_CHARS_MAX = 500;
/** When a tablet has no leader, all requests are slow. */
const LINES_PER_SECOND_MAX = 10;
/** Comments and texts, also one that is cut off; then names and words, which stay; then numbers, blobs and UUIDs. */
const TOKENS =
  /\/\*.*?(?:\*\/|$)|(?:--|\/\/)[^\r\n]*|'(?:[^']|'')*(?:'|$)|\$\$.*?(?:\$\$|$)|("(?:[^"]|"")*"|(?![\da-f]{8}-)[a-z_]\w*)|[\da-f][\w.-]*/gis;

export function withoutValues(text: string): string {
  const start = text.slice(0, TEXT_CHARS_MAX).replace(TOKENS, (_value, name?: string) => name ?? '?');
  return text.length > TEXT_CHARS_MAX ? `${start}...` : start;
}

export class SlowQueryLog {
  readonly #log: Logger;
  readonly #threshold_ms: number;
  /** The last ones that were logged; their times are monotonic. */
  readonly recent: SlowEntry[] = [];
  #second = 0;
  #lines = 0;

  /** `threshold_ms`: 0 logs nothing. */
  constructor(logger: Logger, threshold_ms: number) {
    this.#log = logger;
    this.#threshold_ms = threshold_ms || Number.POSITIVE_INFINITY;
  }

  /** `statement`: null for a batch. */
  note(statement: Statement | null, { user, remote }: Requester, took_ms: number, now_ms: number): void {
    if (took_ms < this.#threshold_ms) return;
    const second = Math.floor(now_ms / 1_000);
    this.#lines = second === this.#second ? this.#lines + 1 : 1;
    this.#second = second;
    if (this.#lines > LINES_PER_SECOND_MAX) return;
    const text = statement === null ? 'BATCH' : withoutValues(statement.text);
    if (this.recent.push({ at_ms: now_ms, took_ms, text, client: remote ?? '' }) > RECENT_MAX) this.recent.shift();
    this.#log.info({ took_ms: Math.round(took_ms), user, from: remote, statement: text }, 'slow CQL statement');
  }
}
