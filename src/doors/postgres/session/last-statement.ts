/** The last statement of the request that runs. Only its place is noted, since few requests turn out to be slow. */

import { statementsOf, type Token } from '../../../postgres-rules/tokens.ts';
import { auditTextOf, isDefinition, mayEndElsewhere } from '../sql/audit-text.ts';

const TEXT_BYTES_MAX = 500;
/** Of a request that got no connection, or of a named statement with session pooling. */
const UNKNOWN = '(text not known)';

export class LastStatement {
  #bytes: Buffer | null = null;
  #start = 0;

  /** Its text begins at `start`, and ends with a zero byte or with the bytes. */
  set(bytes: Buffer | null, start = 0): void {
    this.#bytes = bytes;
    this.#start = start;
  }

  /** Its beginning, without values and comments. */
  get text(): string {
    if (this.#bytes === null) return UNKNOWN;
    const start = this.#bytes.subarray(this.#start, this.#start + TEXT_BYTES_MAX);
    const end = start.indexOf(0);
    const sql = start.toString('utf8', 0, end < 0 ? start.length : end);
    const doubtful = statementsOf(sql).flat().find(mayEndElsewhere);
    const statements = statementsOf(sql.slice(0, doubtful?.end))
      .map(withoutNumbers)
      .map((tokens) => (isDefinition(tokens) ? auditTextOf(tokens) : withoutTexts(sql, tokens)));
    return statements.join('; ') + (end < 0 || doubtful !== undefined ? '...' : '');
  }
}

/** A number such as `0xFF` or `1_000.5` is several tokens. */
function withoutNumbers(tokens: readonly Token[]): Token[] {
  const kept: Token[] = [];
  let numberEnd = -1;
  for (const token of tokens) {
    const { kind, value, start, end } = token;
    const goesOn = start === numberEnd && (kind === 'word' || (kind === 'symbol' && /[\d.]/.test(value)));
    const begins = kind === 'symbol' && /\d/.test(value) && !isDollar(kept.at(-1), start);
    if (goesOn || begins) {
      kept.push({ kind: 'symbol', value: '?', start: goesOn ? (kept.pop() as Token).start : start, end });
      numberEnd = end;
    } else kept.push(token);
  }
  return kept;
}

function isDollar(before: Token | undefined, at: number): boolean {
  return before?.kind === 'symbol' && before.value === '$' && before.end === at;
}

function withoutTexts(sql: string, tokens: readonly Token[]): string {
  const words = tokens.map(({ kind, value, start, end }, at) => {
    const before = tokens[at - 1];
    const gap = before !== undefined && before.end < start ? ' ' : '';
    if (kind === 'text') return `${gap}?`;
    return gap + (kind === 'symbol' ? value : sql.slice(start, end));
  });
  return words.join('');
}
