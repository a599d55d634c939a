/** The rows of a file, with the value of each field. */
import { FolkmootError } from '../../base/errors.ts';
import { type Cell, MarshalError } from '../../doors/cql/types/composite.ts';
import type { RawColumn } from '../cassandra/raw-connection.ts';
import type { InputFile } from '../input-file.ts';
import { type Destination, isKey, isText, type Kinds } from './destination.ts';
import { Doubts } from './doubts.ts';
import { cellOf } from './fields.ts';
import { type FileRecord, Misread, recordsOf } from './file-records.ts';
import { Headers } from './headers.ts';
import { adding, type ImportOptions } from './import-options.ts';
import { headerLayout, isSkipped, type Layout, tableLayout } from './layout.ts';
import { type Padding, paddingOf, withoutPadding } from './padding.ts';
import type { Field } from './records.ts';
import { adviceFor, inCqlSpelling, innerSpelling } from './spellings.ts';
import { isTotal, SuspectRows } from './suspect-rows.ts';

export type Row = ReadonlyMap<string, Cell>;

export interface FileRow {
  readonly line: number;
  readonly row: Row;
}

export interface Reactions {
  /** Is told at the end of what may be no data, though it can be imported. */
  readonly warn?: (warning: string) => void;
  /** For a file that has been checked: what to throw in the place of a mistake in it. */
  readonly errorOf?: (cause: Misread) => Error;
}

export async function* rowsOf(file: InputFile, to: Destination, { warn, errorOf }: Reactions): AsyncGenerator<FileRow> {
  const { columns, options } = to;
  const doubts = new Map(columns.map((column) => [column, new Doubts()]));
  const [headers, suspects] = [new Headers(to), new SuspectRows(options)];
  let layout: Layout | undefined;
  let padding: Padding | undefined;
  /** A row that looks like a total waits until it is known whether it is the last. */
  let total: FileRecord | undefined;
  const taken = (record: FileRecord, known: Layout): FileRow => {
    suspects.add(record, known);
    return { line: record.line, row: rowOf(record, known, to, doubts) };
  };
  try {
    for await (const written of recordsOf(file, options, columns.length + options.skippedColumns.length)) {
      const record = padding === undefined ? written : withoutPadding(written, padding, options);
      if (isBlank(record, layout ?? columns, to)) continue;
      const isHeader = headers.take(record);
      layout ??= isHeader ? headerLayout(record, to) : tableLayout(to);
      if (isHeader) {
        padding = paddingOf(record);
        continue;
      }
      if (total !== undefined) yield taken(total, layout);
      total = options.total !== 'keep' && isTotal(record) ? record : undefined;
      if (total === undefined) yield taken(record, layout);
    }
    headers.refuseUnnamed();
    if (total !== undefined) {
      const advice = `${adding('total=skip')} to leave it out, or ?total=keep to import it as a row`;
      if (options.total === undefined) throw new Misread(total.line, undefined, `this looks like a total; ${advice}`);
      warn?.(`line ${total.line} looks like a total, and is left out`);
    }
    for (const warning of [...headers.findings(), ...suspects.findings()]) warn?.(warning);
    for (const [{ name }, ofColumn] of doubts) {
      const doubt = ofColumn.unsettled();
      if (doubt !== undefined) throw new Misread(doubt.line, name, doubt.problem);
    }
  } catch (cause) {
    if (!(cause instanceof Misread)) throw cause;
    if (errorOf !== undefined) throw errorOf(cause);
    const cure = headers.mayBeInTitle
      ? `Nothing was imported. If the file begins with N lines that are not part of the table, ${adding('skip-lines=N')}.`
      : 'Nothing was imported. Correct the file or the URL, and run the command again.';
    throw new FolkmootError('BAD_REQUEST', `${file.name}, ${cause.message}`, cure, { cause });
  }
}

/** A line of spaces, unless it can be a row: a key of type text may consist of spaces. */
function isBlank({ fields }: FileRecord, layout: Layout, { kinds }: Destination): boolean {
  if (fields.some((field) => field !== null && field.trim() !== '')) return false;
  const canHold = (column: RawColumn | undefined, at: number): boolean =>
    column === undefined || !isKey(kinds, column.name) || (fields[at] !== null && isText(column));
  return fields.length < layout.length || !layout.every(canHold);
}

function rowOf(
  record: FileRecord,
  layout: Layout,
  { kinds, options }: Destination,
  doubts: ReadonlyMap<RawColumn, Doubts>,
): Row {
  const { line, fields } = record;
  // Spreadsheets save columns that were once used.
  const spare = fields.findIndex((field, at) => at >= layout.length && field?.trim() && !isSkipped(null, at, options));
  if (fields.length < layout.length || spare >= 0) {
    const advice =
      spare >= 0
        ? `put values with a delimiter in quotes, or ${adding(`skip-columns=${spare + 1}`)} to leave that column out`
        : `check the delimiter; if the first line names the columns, ${adding('header=true')}`;
    const column = spare >= 0 ? spare + 1 : layout[fields.length]?.name;
    throw new Misread(line, column, `expected ${layout.length} fields, found ${fields.length}; ${advice}`);
  }
  const row = new Map<string, Cell>();
  let [hasStatic, hasOwnCell] = [false, false];
  for (const [at, column] of layout.entries()) {
    if (column === undefined) continue;
    const cell = cellAt(column, valueAt(record, at, column, options), line, options, doubts.get(column) as Doubts);
    row.set(column.name, cell);
    hasStatic ||= kinds.get(column.name) === 'static';
    hasOwnCell ||= cell !== null && !isOfPartition(kinds, column.name);
  }
  // A partition without rows still has its static columns.
  if (hasStatic && !hasOwnCell) for (const name of row.keys()) if (!isOfPartition(kinds, name)) row.delete(name);
  for (const [name, cell] of row) {
    const isEmpty = cell === null || (cell.length === 0 && isWholePartitionKey(kinds, name));
    if (isEmpty && isKey(kinds, name)) throw new Misread(line, name, 'a part of the primary key is empty');
  }
  return row;
}

function isOfPartition(kinds: Kinds, name: string): boolean {
  return kinds.get(name) === 'partition_key' || kinds.get(name) === 'static';
}

function isWholePartitionKey(kinds: Kinds, name: string): boolean {
  return [...kinds].every(([other, kind]) => (kind === 'partition_key') === (other === name));
}

/** In a column of texts, quotes and a doubled backslash make a text of what would stand for null. */
function valueAt({ fields, sources }: FileRecord, at: number, column: RawColumn, { nulls }: ImportOptions): Field {
  const field = fields[at] ?? null;
  if (field === null || nulls.length === 0) return field;
  const [text, source] = [field.trim(), sources[at]?.trim() ?? ''];
  const isLiteral = isText(column) && text !== '' && /^"|\\\\/.test(source);
  return nulls.includes(source) || (nulls.includes(text) && !isLiteral) ? null : field;
}

function cellAt({ name, type }: RawColumn, field: Field, line: number, options: ImportOptions, doubts: Doubts): Cell {
  doubts.line = line;
  try {
    return cellOf(type, inCqlSpelling(type, field, options, doubts), (inner, text) =>
      innerSpelling(inner, text, options, doubts),
    );
  } catch (error) {
    if (!(error instanceof SyntaxError || error instanceof MarshalError)) throw error;
    const problem =
      error instanceof MarshalError && type.kind === 'native'
        ? `${JSON.stringify(field?.slice(0, 80))} is not a valid ${type.name}`
        : error.message;
    const isFirst = line === options.skippedLines + 1 && options.hasHeader === undefined;
    const advice =
      error instanceof SyntaxError && type.kind === 'native'
        ? undefined
        : (adviceFor(type, field) ??
          (isFirst ? `if this line names the columns, ${adding('header=true')}` : undefined));
    throw new Misread(line, name, advice === undefined ? problem : `${problem}; ${advice}`);
  }
}
