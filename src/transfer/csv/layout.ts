/** Which field of a line belongs to which column. */
import { FolkmootError } from '../../base/errors.ts';
import { nearest } from '../../base/option-values.ts';
import type { RawColumn } from '../cassandra/raw-connection.ts';
import type { Destination } from './destination.ts';
import { type FileRecord, Misread } from './file-records.ts';
import { adding, type ImportOptions } from './import-options.ts';
import type { Field } from './records.ts';

/** The column of each field; undefined for one that is skipped. */
export type Layout = readonly (RawColumn | undefined)[];

export function headerLayout({ line, fields }: FileRecord, { columns, kinds, options }: Destination): Layout {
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
export function tableLayout({ columns, options }: Destination): Layout {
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

/** As in CQL, a name that is not there as it is written is taken in small letters; then in any case, and "Order ID" as order_id. */
export function columnNamed(columns: readonly RawColumn[], field: Field): RawColumn | undefined {
  const name = field?.trim() ?? '';
  const named = (text: string): RawColumn | undefined => columns.find((column) => column.name === text);
  const alike = columns.filter((column) => folded(column.name) === folded(name));
  return named(name) ?? named(name.toLowerCase()) ?? (alike.length === 1 ? alike[0] : undefined);
}

export function folded(name: string): string {
  return name.toLowerCase().replace(/[\s_-]+/g, '');
}

export function isSkipped(field: Field, at: number, { skippedColumns }: ImportOptions): boolean {
  return skippedColumns.some((each) => each === String(at + 1) || (field !== null && folded(each) === folded(field)));
}
