/**
 * Keeps headers from becoming rows. In a table of texts a title and the header below it would pass for rows, and the rest would be read in
 * the wrong order of columns. Only `?header=false` lets a line pass that looks like a header, and then with a warning.
 */
import { type Destination, isKey } from './destination.ts';
import { type FileRecord, Misread } from './file-records.ts';
import { adding } from './import-options.ts';
import { columnNamed, folded, isSkipped } from './layout.ts';
import type { Field } from './records.ts';
import { isTotal } from './suspect-rows.ts';
import { mayBeHeader, SAMPLE_ROWS } from './unnamed-header.ts';

/** A title is so many lines at most, with one field each. */
const TITLE_LINES_MAX = 10;

/**
 * How much a line is like a header. Rows name a column now and then, so the further down a line is, the more it takes to refuse it.
 *
 *   exact      it names the whole key, and each of its fields names another column
 *   header     it names the whole key, and more columns than it misspells
 *   likely     it names the whole key; or it has no digit, and most of its fields name columns
 *   possible   it has no digit, and half of its fields name columns
 */
type Likeness = 'exact' | 'header' | 'likely' | 'possible' | 'row';

export class Headers {
  readonly #to: Destination;
  /** No `Set`, which would enter each field that it is asked for in V8's table of strings. */
  readonly #names: readonly string[];
  #count = 0;
  #headerLine: number | undefined;
  /** Every line so far could be a part of a title. */
  #isAtTop = true;
  /** The first line that may be a header and was taken as a row. */
  #passed: number | undefined;
  /** Where the file shows no header and the URL says nothing: its first line that is no title, and the rows below that. */
  #first: FileRecord | undefined;
  readonly #below: Field[][] = [];

  constructor(to: Destination) {
    this.#to = to;
    this.#names = to.columns.map(({ name }) => folded(name));
  }

  /** Whether a mistake in the last line may be that of a title. */
  get mayBeInTitle(): boolean {
    return this.#isAtTop && this.#count > 0 && this.#to.columns.length > 1;
  }

  /** Takes each line that is not blank. True for the header, which only the first can be. Throws `Misread` at any other header. */
  take(record: FileRecord): boolean {
    const isHeader = this.#count === 0 ? this.#takeFirst(record) : this.#takeLater(record);
    this.#count += 1;
    if (isHeader) this.#headerLine = record.line;
    this.#isAtTop &&= this.#count <= TITLE_LINES_MAX && record.fields.filter((field) => field !== null).length === 1;
    if (this.#headerLine === undefined && this.#to.options.hasHeader === undefined) this.#sample(record);
    return isHeader;
  }

  /** After the last line. Throws `Misread` if the first row may be a header in other words than the table's. */
  refuseUnnamed(): void {
    if (this.#first === undefined || !mayBeHeader(this.#first.fields, this.#below, this.#to.columns)) return;
    const names = this.#to.columns.map(({ name }) => name).join(', ');
    const advice = `if it is a header, give its fields the names of the columns (${names}); otherwise ${adding('header=false')}, and the fields are taken in that order`;
    throw new Misread(this.#first.line, undefined, `this may be a header or a row; ${advice}`);
  }

  findings(): string[] {
    return this.#passed === undefined ? [] : [`line ${this.#passed} looks like a header, and is imported as a row`];
  }

  #sample(record: FileRecord): void {
    if (this.#first === undefined) this.#first = this.mayBeInTitle ? undefined : record;
    else if (this.#below.length < SAMPLE_ROWS && !isTotal(record)) this.#below.push(record.fields);
  }

  #takeFirst(record: FileRecord): boolean {
    const { hasHeader } = this.#to.options;
    const likeness = this.#likenessOf(record);
    if (hasHeader ?? (likeness === 'exact' || likeness === 'header')) return true;
    if (hasHeader === undefined && likeness === 'likely')
      throw new Misread(
        record.line,
        undefined,
        `this may be a header or a row; ${adding('header=true')}, or ?header=false`,
      );
    if (likeness !== 'row') this.#passed = record.line;
    return false;
  }

  #takeLater(record: FileRecord): false {
    const { line, fields } = record;
    const { hasHeader } = this.#to.options;
    const likeness = this.#likenessOf(record);
    if (likeness === 'row') return false;
    if (hasHeader !== false && this.#isMisplacedHeader(likeness)) {
      const asRow = this.#headerLine === undefined ? '?header=false' : `?header=false&skip-lines=${this.#headerLine}`;
      const advice = `remove it, or ${adding(`skip-lines=${line - 1}`)} if the table begins here; with ${asRow} it is taken as a row, and the columns in the order of SELECT *`;
      throw new Misread(line, undefined, `this looks like a header; ${advice}`);
    }
    if (likeness === 'exact' || likeness === 'header' || this.#isAtTop || fields.length === 1) this.#passed ??= line;
    return false;
  }

  /** Files that were joined repeat their header exactly. Only a line that may be below a title is refused for less. */
  #isMisplacedHeader(likeness: Likeness): boolean {
    if (likeness === 'exact') return true;
    if (this.#headerLine !== undefined || this.#count > TITLE_LINES_MAX) return false;
    return likeness === 'header' || (likeness === 'likely' && this.#isAtTop);
  }

  #likenessOf({ fields }: FileRecord): Likeness {
    // Nearly every line ends here, which spares it the comparison of each field with each column.
    if (!fields.some((field) => field !== null && this.#names.includes(folded(field)))) return 'row';
    const { columns, kinds, options } = this.#to;
    const kept = fields.filter(
      (field, at) => (field !== null || at < columns.length) && !isSkipped(field, at, options),
    );
    const names = kept.flatMap((field) => columnNamed(columns, field)?.name ?? []);
    // A first line that names a column twice is refused as a header. Further down it is a row, such as of a dictionary.
    const named = this.#count === 0 ? names.length : new Set(names).size;
    const isMost = 2 * named > kept.length && kept.length > 1;
    if (columns.every(({ name }) => !isKey(kinds, name) || names.includes(name))) {
      if (!isMost) return 'likely';
      return new Set(names).size === kept.filter((field) => field?.trim()).length ? 'exact' : 'header';
    }
    if (kept.some((field) => field !== null && /\d/.test(field) && !this.#names.includes(folded(field)))) return 'row';
    if (isMost) return 'likely';
    return 2 * named === kept.length ? 'possible' : 'row';
  }
}
