/** SQL text as tokens, one list for each statement of it (PostgreSQL documentation, "Lexical Structure"). */

export interface Token {
  /** `name`: in double quotes. `text`: in single quotes, or in dollars. */
  readonly kind: 'word' | 'name' | 'text' | 'symbol';
  /** Words in lower case; quoted ones as they mean. */
  readonly value: string;
  /** Where it is in the text. */
  readonly start: number;
  readonly end: number;
}

const TOKEN =
  /--[^\n\r]*|\/\*|[eE]'[^'\\]*(?:(?:\\[\s\S]|'')[^'\\]*)*(?:'|\\?$)|'[^']*(?:''[^']*)*(?:'|$)|"[^"]*(?:""[^"]*)*(?:"|$)|\$([A-Za-z_\u0080-\uffff][\w\u0080-\uffff]*)?\$|[A-Za-z_\u0080-\uffff][\w$\u0080-\uffff]*|[\d.]+|\s+|[\s\S]/y;

export function statementsOf(sql: string): Token[][] {
  const statements: Token[][] = [[]];
  let position = 0;
  while (position < sql.length) {
    TOKEN.lastIndex = position;
    const found = TOKEN.exec(sql)?.[0] ?? '';
    if (found === '') break;
    const start = position;
    position += found.length;
    if (found === '/*') position = endOfComment(sql, position);
    else if (found === ';') statements.push([]);
    else if (found.startsWith('$') && found.endsWith('$') && found.length > 1) {
      const close = sql.indexOf(found, position);
      const end = close < 0 ? sql.length : close;
      const value = sql.slice(position, end);
      position = close < 0 ? end : end + found.length;
      statements.at(-1)?.push({ kind: 'text', value, start, end: position });
    } else if (!found.startsWith('--') && found.trim() !== '') statements.at(-1)?.push(tokenOf(found, start));
  }
  return statements.filter((tokens) => tokens.length > 0);
}

function tokenOf(found: string, start: number): Token {
  const end = start + found.length;
  const isEscaped = /^[eE]'/.test(found);
  const quote = isEscaped ? "'" : (found[0] ?? '');
  if (quote === '"' || quote === "'") {
    // The last one is missing where the text ends too early.
    const inner = found.slice(isEscaped ? 2 : 1, found.length > 1 && found.endsWith(quote) ? -1 : undefined);
    const value = inner.replaceAll(quote + quote, quote);
    if (quote === '"') return { kind: 'name', value, start, end };
    return { kind: 'text', value: isEscaped ? value.replaceAll(/\\(.)/gs, '$1') : value, start, end };
  }
  if (/^[A-Za-z_\u0080-\uffff]/.test(found)) return { kind: 'word', value: found.toLowerCase(), start, end };
  return { kind: 'symbol', value: found, start, end };
}

function endOfComment(sql: string, start: number): number {
  let depth = 1;
  const mark = /\/\*|\*\//g;
  mark.lastIndex = start;
  for (let found = mark.exec(sql); found !== null; found = mark.exec(sql)) {
    depth += found[0] === '/*' ? 1 : -1;
    if (depth === 0) return mark.lastIndex;
  }
  return sql.length;
}

export function wordAt(tokens: readonly Token[], index: number): string {
  const token = tokens[index];
  return token?.kind === 'word' ? token.value : '';
}

/** A text that is read with `standard_conforming_strings` off, as one whose strings end at the same places with it on. */
export function withDoubledQuotes(sql: string): string {
  return sql.replaceAll(/\\[\\']/g, (escaped) => (escaped === "\\'" ? "''" : escaped));
}
