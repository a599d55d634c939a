/** Finds what a table of texts can hold, though whoever made the file has hardly meant it as data. */
import { counted } from '../../base/count.ts';
import { isText } from './destination.ts';
import type { FileRecord } from './file-records.ts';
import { adding, type ImportOptions } from './import-options.ts';
import type { Layout } from './layout.ts';

/** How MySQL and PostgreSQL write null. */
const NULL_MARK = '\\N';
const TOTAL = /^(?:grand |sub-?)?(?:totals?|sum)\b:?(.*)/is;

export class SuspectRows {
  readonly #knowsNullMark: boolean;
  #nullMarks = 0;
  #firstNullMark = '';

  constructor({ nulls }: ImportOptions) {
    this.#knowsNullMark = nulls.includes(NULL_MARK);
  }

  add(record: FileRecord, layout: Layout): void {
    const { line, fields, sources } = record;
    if (this.#knowsNullMark || !(fields.includes(NULL_MARK) || sources.includes(NULL_MARK))) return;
    for (const [at, column] of layout.entries()) {
      if (column === undefined || !isText(column) || (fields[at] !== NULL_MARK && sources[at] !== NULL_MARK)) continue;
      this.#nullMarks += 1;
      this.#firstNullMark ||= `line ${line}, column ${column.name}`;
    }
  }

  /** After the last row. */
  findings(): string[] {
    const findings: string[] = [];
    if (this.#nullMarks > 0) {
      const found = `${NULL_MARK} is imported as a text, in ${counted(this.#nullMarks, 'field')} of the file`;
      findings.push(`${this.#firstNullMark}: ${found}; if it stands for no value, ${adding('null=%5CN')}`);
    }
    return findings;
  }
}

/** Its first text is a label such as "Total". More words may follow in a line that leaves a field empty. */
export function isTotal({ fields }: FileRecord): boolean {
  const rest = TOTAL.exec(fields.find((field) => field?.trim())?.trim() ?? '')?.[1];
  return rest === '' || (rest !== undefined && fields.includes(null));
}
