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
  /** With `none`, a quotation mark is a character like any other. */
  readonly quote?: 'none' | undefined;
  readonly isOfSpreadsheet?: boolean;
  /** Texts that stand for null. Their backslashes are not asked about. */
  readonly nulls?: readonly string[];
}

/** By character code: those that are a token of their own. */
const IS_MARK = Uint8Array.from({ length: 128 }, (_, code) =>
  Number('",;|\t\\\r\n'.includes(String.fromCharCode(code))),
);

/** A token is one mark, or the text up to the next. `matchAll` would make an array for each. */
function tokenEnd(text: string, start: number): number {
  let end = start;
  for (; end < text.length; end += 1) {
    const code = text.charCodeAt(end);
    if (code < IS_MARK.length && IS_MARK[code] === 1) break;
  }
  return Math.max(end, start + 1);
}

export class RecordReader {
  readonly #dialect: Dialect;
  #fields: Field[] = [];
  #field: Field = null;
  /** The same with their quotes and backslashes. */
  #sources: string[] = [];
  #source = '';
  /** Directly after a quote, another one may still double it. After a space, the field is closed. */
  #place: 'outside' | 'quoted' | 'after-quote' | 'closed' = 'outside';
  /** The first escape of this field that may not be meant as one. */
  #doubtful: string | undefined;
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

  /** The fields of the record that has just been yielded, as they stand in the file. */
  get sources(): readonly string[] {
    return this.#sources;
  }

  /** The records that end in this piece of text. Empty lines, and those of delimiters only, are skipped. */
  *read(text: string): Generator<Field[]> {
    for (let at = 0; at < text.length;) {
      const token = text.slice(at, tokenEnd(text, at));
      at += token.length;
      if (token === '\r' || (token === '\n' && this.#previous !== '\r')) this.#nextLine += 1;
      this.#previous = token;
      if (!this.#endsField(token)) continue;
      this.#refuseDoubtful();
      this.#fields.push(this.#field);
      this.#sources.push(this.#source);
      this.#field = null;
      this.#source = '';
      this.#place = 'outside';
      if (token === this.#dialect.delimiter) continue;
      if (this.#fields.some((field) => field !== null)) yield this.#fields;
      this.#fields = [];
      this.#sources = [];
      this.#line = this.#nextLine;
    }
  }

  /** The last record, if it has no line end. */
  end(): Generator<Field[]> {
    this.#refuseDoubtful();
    if (this.#place === 'quoted' || this.#isEscaped)
      throw new SyntaxError('the file ends within this field; a closing quote may be missing');
    return this.read('\n');
  }

  #takeEscaped(token: string): void {
    this.#isEscaped = false;
    const { escape: rule, isOfSpreadsheet } = this.#dialect;
    const isOfCqlsh = (token === '"' || token === '\\') && isOfSpreadsheet !== true && !this.#hasDoubledQuotes;
    if (rule === undefined && !isOfCqlsh) this.#doubtful ??= `\\${token.slice(0, 20).trim()}`;
  }

  #refuseDoubtful(): void {
    const [doubtful, source] = [this.#doubtful, this.#source];
    this.#doubtful = undefined;
    if (doubtful === undefined || this.#dialect.nulls?.includes(source.trim())) return;
    if (source === '\\N')
      throw new SyntaxError('if \\N stands for no value, add ?null=%5CN to the URL; otherwise ?escape=none');
    throw new SyntaxError(
      `the backslash in ${doubtful} would be dropped; add ?escape=none to the URL to keep backslashes, or ?escape=backslash`,
    );
  }

  #endsField(token: string): boolean {
    const { delimiter, escape: rule, quote } = this.#dialect;
    const place = this.#place;
    const isQuote = token === '"' && quote !== 'none';
    let text = token;
    if (this.#isEscaped) this.#takeEscaped(token);
    else if (place !== 'quoted' && (token === delimiter || token === '\r' || token === '\n')) return true;
    else if (place === 'after-quote' && isQuote) [this.#place, this.#hasDoubledQuotes] = ['quoted', true];
    else if (place === 'after-quote' || place === 'closed') [this.#place, text] = ['closed', this.#padding(token)];
    else if (token === '\\' && rule !== 'none') [this.#isEscaped, text] = [true, ''];
    else if (isQuote && place === 'quoted') [this.#place, text] = ['after-quote', ''];
    else if (isQuote && this.#source.trim() === '') [this.#place, this.#field, text] = ['quoted', '', ''];
    this.#field = (this.#field ?? '') + text;
    this.#source += token;
    return false;
  }

  /** Only spaces may follow a closing quote, and they are no part of the field. */
  #padding(token: string): '' {
    if (token.trim() === '') return '';
    this.#refuseDoubtful();
    const advice =
      this.#dialect.escape !== 'none' && this.#source.includes('\\"')
        ? 'if a backslash before a quote is part of the value, add ?escape=none to the URL'
        : 'if the file does not put values in quotes, add ?quote=none to the URL';
    throw new SyntaxError(
      `${JSON.stringify(token.slice(0, 20))} follows the closing quote in line ${this.#nextLine}; a quote may be missing, or not be doubled; ${advice}`,
    );
  }
}
