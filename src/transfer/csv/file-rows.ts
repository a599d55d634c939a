/** The rows of a file: which field belongs to which column, and its value. */
import { FolkmootError } from '../../base/errors.ts';
import { nearest } from '../../base/option-values.ts';
import { type Cell, MarshalError } from '../../doors/cql/types/composite.ts';
import type { RawColumn } from '../cassandra/raw-connection.ts';
import type { InputFile } from '../input-file.ts';
import { Doubts } from './doubts.ts';
import { cellOf } from './fields.ts';
import { type FileRecord, Misread, recordsOf } from './file-records.ts';
import { adding, type ImportOptions } from './import-options.ts';
import type { Field } from './records.ts';
import { adviceFor, inCqlSpelling, innerSpelling } from './spellings.ts';

export type Row = ReadonlyMap<string, Cell>;
/** Of each column: partition_key, clustering, static or regular. */
export type Kinds = ReadonlyMap<string, string>;

export interface FileRow {
  readonly line: number;
  readonly row: Row;
}

export interface Destination {
  readonly columns: readonly RawColumn[];
  readonly kinds: Kinds;
  readonly options: ImportOptions;
}

/** The column of each field; undefined for one that is skipped. */
type Layout = readonly (RawColumn | undefined)[];

export function isKey(kinds: Kinds, name: string): boolean {
  return kinds.get(name) === 'partition_key' || kinds.get(name) === 'clustering';
}

/** `errorOf`: for a file that has been checked, what to throw in the place of a mistake in it. */
export async function* rowsOf(
  file: InputFile,
  to: Destination,
  errorOf?: (cause: Misread) => Error,
): AsyncGenerator<FileRow> {
  const { columns, options } = to;
  const doubts = new Map(columns.map((column) => [column, new Doubts()]));
  let layout: Layout | undefined;
  let mayBeTitle = false;
  try {
    for await (const record of recordsOf(file, options, columns.length + options.skippedColumns.length)) {
      if (isBlank(record, layout ?? columns, to)) continue;
      if (layout === undefined) {
        mayBeTitle = record.fields.filter((field) => field !== null).length === 1 && columns.length > 1;
        const hasHeader = options.hasHeader ?? isHeader(record, to);
        layout = hasHeader ? headerLayout(record, to) : tableLayout(to);
        if (hasHeader) continue;
      } else if (options.hasHeader === undefined) refuseLateHeader(record, to);
      const row = rowOf(record, layout, to, doubts);
      mayBeTitle = false;
      yield { line: record.line, row };
    }
    for (const [{ name }, ofColumn] of doubts) {
      const doubt = ofColumn.unsettled();
      if (doubt !== undefined) throw new Misread(doubt.line, name, doubt.problem);
    }
  } catch (cause) {
    if (!(cause instanceof Misread)) throw cause;
    if (errorOf !== undefined) throw errorOf(cause);
    const cure = mayBeTitle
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
  const cells = layout.flatMap((column, at) =>
    column === undefined
      ? []
      : [
          [
            column.name,
            cellAt(column, valueAt(record, at, column, options), line, options, doubts.get(column) as Doubts),
          ] as const,
        ],
  );
  // A partition without rows still has its static columns.
  const ofPartition = (name: string): boolean => ['partition_key', 'static'].includes(kinds.get(name) ?? '');
  const isStatic =
    cells.some(([name]) => kinds.get(name) === 'static') &&
    cells.every(([name, cell]) => cell === null || ofPartition(name));
  const row = new Map(isStatic ? cells.filter(([name]) => ofPartition(name)) : cells);
  for (const [name, cell] of row) {
    const isEmpty = cell === null || (cell.length === 0 && isWholePartitionKey(kinds, name));
    if (isEmpty && isKey(kinds, name)) throw new Misread(line, name, 'a part of the primary key is empty');
  }
  return row;
}

function isWholePartitionKey(kinds: Kinds, name: string): boolean {
  return [...kinds].every(([other, kind]) => (kind === 'partition_key') === (other === name));
}

function isText({ type }: RawColumn): boolean {
  return type.kind === 'native' && (type.name === 'text' || type.name === 'ascii');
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

/** As in CQL, a name that is not there as it is written is taken in small letters; then in any case, and "Order ID" as order_id. */
function columnNamed(columns: readonly RawColumn[], field: Field): RawColumn | undefined {
  const name = field?.trim() ?? '';
  const named = (text: string): RawColumn | undefined => columns.find((column) => column.name === text);
  const alike = columns.filter((column) => folded(column.name) === folded(name));
  return named(name) ?? named(name.toLowerCase()) ?? (alike.length === 1 ? alike[0] : undefined);
}

function folded(name: string): string {
  return name.toLowerCase().replace(/[\s_-]+/g, '');
}

function isSkipped(field: Field, at: number, { skippedColumns }: ImportOptions): boolean {
  return skippedColumns.some((each) => each === String(at + 1) || (field !== null && folded(each) === folded(field)));
}

/** Without `?header=`: a line that names the whole key, and at least one more column than it misspells. */
function isHeader({ line, fields }: FileRecord, { columns, kinds, options }: Destination): boolean {
  const kept = fields.filter((field, at) => (field !== null || at < columns.length) && !isSkipped(field, at, options));
  const names = kept.flatMap((field) => columnNamed(columns, field)?.name ?? []);
  if (![...kinds.keys()].every((name) => !isKey(kinds, name) || names.includes(name))) return false;
  if (2 * names.length > kept.length && kept.length > 1) return true;
  throw new Misread(line, undefined, `this may be a header or a row; ${adding('header=true')}, or ?header=false`);
}

/** In a table of texts, a title and the header below it would pass for rows. */
function refuseLateHeader({ line, fields }: FileRecord, { columns }: Destination): void {
  if (columns.length < 2 || !columns.every(({ name }, at) => fields[at]?.trim().toLowerCase() === name.toLowerCase()))
    return;
  const advice = `remove it, or ${adding(`skip-lines=${line - 1}`)} if the table begins here; with ?header= it is taken as a row`;
  throw new Misread(line, undefined, `this looks like a header; ${advice}`);
}

function headerLayout({ line, fields }: FileRecord, { columns, kinds, options }: Destination): Layout {
  const count = fields.findLastIndex((field, at) => field?.trim() || isSkipped(field, at, options)) + 1;
  const layout = fields.slice(0, count).map((field, at) => {
    if (isSkipped(field, at, options)) return undefined;
    const column = columnNamed(columns, field);
    if (column !== undefined) return column;
    const name = field?.trim() ?? '';
    const near = nearest(
      name.toLowerCase(),
      columns.map((each) => each.name),
    );
    const renaming = name === '' || near === undefined ? '' : `did you mean ${near}? Otherwise `;
    const skipping = `${adding(`skip-columns=${/^\w+$/.test(name) ? name : at + 1}`)} to leave it out`;
    throw new Misread(line, at + 1, `the table has no column ${name || 'without a name'}; ${renaming}${skipping}`);
  });
  const twice = layout.findIndex((column, at) => column !== undefined && layout.indexOf(column) < at);
  if (twice >= 0) throw new Misread(line, twice + 1, `the column ${layout[twice]?.name} is named twice`);
  const lacking = columns.find((column) => kinds.get(column.name) === 'partition_key' && !layout.includes(column));
  if (lacking !== undefined) throw new Misread(line, undefined, `the header lacks the key column ${lacking.name}`);
  return layout;
}

/** Without a header, the fields that are not skipped are the table's columns in their order. */
function tableLayout({ columns, options }: Destination): Layout {
  const named = options.skippedColumns.find((each) => !/^\d+$/.test(each));
  if (named !== undefined) {
    const cure = `Give its position, from 1; or, if the first line names the columns, ${adding('header=true')}.`;
    throw new FolkmootError('OPTION_INVALID', `skip-columns names "${named}", but no header was found.`, cure);
  }
  const layout: (RawColumn | undefined)[] = [];
  for (const column of columns) {
    while (isSkipped(null, layout.length, options)) layout.push(undefined);
    layout.push(column);
  }
  return layout;
}
