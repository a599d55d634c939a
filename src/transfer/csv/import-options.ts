/** What the URL says about a file that cqlsh has not written, and what the file tells by itself. */
import { FolkmootError } from '../../base/errors.ts';
import type { DataType } from '../../doors/cql/types/data-type.ts';
import type { Dialect, Field } from './records.ts';

const DELIMITERS = { comma: ',', semicolon: ';', tab: '\t', pipe: '|' } as const;
const DAY_MS = 86_400_000;
const SPREADSHEET_EPOCH_MS = Date.UTC(1899, 11, 30);

export interface ImportOptions {
  /** Undefined, here and below: the file has to tell. */
  readonly delimiter: string | undefined;
  readonly escape: Dialect['escape'];
  readonly hasHeader: boolean | undefined;
  readonly decimal: 'comma' | undefined;
  /** What a small number in a column of dates or timestamps is. */
  readonly days: 'spreadsheet' | 'cql' | undefined;
}

export function importOptions(parameters: URLSearchParams): ImportOptions {
  const choice = <Word extends string>(name: string, ...words: Word[]): Word | undefined => {
    const given = parameters.get(name);
    const word = words.find((each) => each === given);
    if (given === null || word !== undefined) return word;
    throw new FolkmootError('OPTION_INVALID', `${name} cannot be "${given}".`, `Write one of: ${words.join(', ')}.`);
  };
  const delimiter = choice('delimiter', ...(Object.keys(DELIMITERS) as (keyof typeof DELIMITERS)[]));
  const header = choice('header', 'true', 'false');
  return {
    delimiter: delimiter && DELIMITERS[delimiter],
    escape: choice('escape', 'backslash', 'none'),
    hasHeader: header === undefined ? undefined : header === 'true',
    decimal: choice('decimal', 'comma'),
    days: choice('days', 'spreadsheet', 'cql'),
  };
}

/** The one that cuts the first line into as many fields as the table has columns; else the first that it has at all. */
export function delimiterOf(start: string, columnCount: number): string {
  const [line = ''] = /[^\r\n]+/.exec(start.replace(/"[^"]*"/g, '_')) ?? [];
  const all = Object.values(DELIMITERS);
  const fitting = all.find((each) => line.split(each).length === columnCount);
  return fitting ?? all.find((each) => line.includes(each)) ?? DELIMITERS.comma;
}

/** A spreadsheet saves a date without a format as its day since 1900. To CQL that is 5.9 million years ago, or milliseconds. */
export function withoutDayNumber(type: DataType, field: Field, { days }: ImportOptions): Field {
  if (type.kind !== 'native' || (type.name !== 'date' && type.name !== 'timestamp') || days === 'cql') return field;
  const number = /^\s*(\d{1,6})(?:[.,](\d+))?\s*$/.exec(field ?? '');
  if (number === null) return field;
  if (days === 'spreadsheet') {
    const moment = new Date(
      SPREADSHEET_EPOCH_MS + Math.round(Number(`${number[1]}.${number[2] ?? 0}`) * DAY_MS),
    ).toISOString();
    return type.name === 'date' ? moment.slice(0, 10) : moment;
  }
  if (type.name === 'timestamp' && number[1]?.length !== 5) return field;
  throw new SyntaxError(
    `${field} looks like a spreadsheet's day number; add ?days=spreadsheet to the URL, or ?days=cql`,
  );
}

/** Without the option, 1,500 could also be one thousand five hundred. */
export function withoutDecimalComma(type: DataType, field: Field, { decimal }: ImportOptions): Field {
  if (type.kind !== 'native' || !['float', 'double', 'decimal'].includes(type.name) || field === null) return field;
  if (decimal === 'comma' && field.includes('.'))
    throw new SyntaxError(`${field} has a point, and ?decimal=comma was given`);
  if (decimal === 'comma' || !field.includes(',')) return field.replace(',', '.');
  throw new SyntaxError(`${field} has a comma; if that is its decimal point, add ?decimal=comma to the URL`);
}
