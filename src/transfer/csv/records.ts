/**
 * CSV in the dialect of cqlsh's COPY. A backslash escapes the next character, in quotes and outside them; the CSV libraries
 * of npm know it only inside. Doubled quotes, as spreadsheets write them, are read too, and so are other delimiters.
 */

/** An empty field is null, and `""` is an empty text. */
export type Field = string | null;

export function recordText(fields: readonly Field[]): string {
  const quoted = (field: string): string => `"${field.replace(/["\\]/g, '\\$&')}"`;
  return `${fields.map((field) => (field !== null && /^$|[",\\\r\n\ufeff]/.test(field) ? quoted(field) : field)).join(',')}\r\n`;
}

export interface Dialect {
  readonly delimiter: string;
  /** Undefined: as `backslash`, but one is refused where cqlsh writes none, and in a file that it has not written. */
  readonly escape: 'backslash' | 'none' | undefined;
  readonly isOfSpreadsheet?: boolean;
}

export class RecordReader {
  readonly #dialect: Dialect;
  #fields: Field[] = [];
  #field: Field = null;
  #place: 'outside' | 'quoted' | 'after-quote' = 'outside';
  #isEscaped = false;
  #hasDoubledQuotes = false;
  #previous = '';
  #nextLine: number;
  #line: number;

  constructor(dialect: Dialect = { delimiter: ',', escape: undefined }, firstLine = 1) {
    this.#dialect = dialect;
    this.#nextLine = firstLine;
    this.#line = firstLine;
  }

  /** Where the record begins that is being read, or has just been yielded. */
  get line(): number {
    return this.#line;
  }

  /** The position of the field that is being read, from 1. */
  get column(): number {
    return this.#fields.length + 1;
  }

  /** The records that end in this piece of text. Empty lines, and those of delimiters only, are skipped. */
  *read(text: string): Generator<Field[]> {
    for (const [token] of text.matchAll(/[^",;|\t\\\r\n]+|./gs)) {
      if (token === '\r' || (token === '\n' && this.#previous !== '\r')) this.#nextLine += 1;
      this.#previous = token;
      if (!this.#endsField(token)) continue;
      this.#fields.push(this.#field);
      this.#field = null;
      if (token === this.#dialect.delimiter) continue;
      if (this.#fields.some((field) => field !== null)) yield this.#fields;
      this.#fields = [];
      this.#line = this.#nextLine;
    }
  }

  /** The last record, if it has no line end. */
  end(): Generator<Field[]> {
    if (this.#place === 'quoted' || this.#isEscaped)
      throw new SyntaxError('the file ends within this field; a closing quote may be missing');
    return this.read('\n');
  }

  #takeEscaped(token: string): void {
    this.#isEscaped = false;
    const { escape: rule, isOfSpreadsheet } = this.#dialect;
    const isOfCqlsh = (token === '"' || token === '\\') && isOfSpreadsheet !== true && !this.#hasDoubledQuotes;
    if (rule !== undefined || isOfCqlsh) return;
    throw new SyntaxError(
      `the backslash in \\${token.slice(0, 20).trim()} would be dropped; add ?escape=none to the URL to keep backslashes, or ?escape=backslash`,
    );
  }

  #endsField(token: string): boolean {
    const place = this.#place;
    if (place === 'after-quote') this.#place = 'outside';
    let text = token;
    if (this.#isEscaped) this.#takeEscaped(token);
    else if (token === '\\' && this.#dialect.escape !== 'none') [this.#isEscaped, text] = [true, ''];
    else if (token !== '"') {
      if (place !== 'quoted' && (token === this.#dialect.delimiter || token === '\r' || token === '\n')) return true;
    } else if (place === 'quoted') [this.#place, text] = ['after-quote', ''];
    else if (place === 'after-quote') [this.#place, this.#hasDoubledQuotes] = ['quoted', true];
    else if (this.#field === null) [this.#place, text] = ['quoted', ''];
    this.#field = (this.#field ?? '') + text;
    return false;
  }
}
