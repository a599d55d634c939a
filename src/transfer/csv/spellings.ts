/** Dates, numbers and booleans as people and spreadsheets write them, turned into CQL's texts. What is ambiguous needs an option. */
import type { DataType, NativeName } from '../../doors/cql/types/data-type.ts';
import { parseDate } from '../../doors/cql/types/time.ts';
import { BARE_NUMBER, ofBareNumber, ofBareTime } from './bare-numbers.ts';
import type { Doubts } from './doubts.ts';
import { adding, type ImportOptions } from './import-options.ts';
import type { Field } from './records.ts';

const MONTHS = 'january february march april may june july august september october november december'.split(' ');

/** Throws SyntaxError. A text that it does not recognise stays as it is. */
export function inCqlSpelling(type: DataType, field: Field, options: ImportOptions, doubts: Doubts): Field {
  if (field === null) return null;
  if (type.kind !== 'native') return withPlainCommas(field, options);
  const text = field.trim();
  switch (type.name) {
    case 'date':
    case 'timestamp':
      return checkedMoment(type.name, text, options, doubts);
    case 'time':
      return BARE_NUMBER.test(text) ? ofBareTime(text, options) : clockText(text);
    case 'boolean':
      return /^(yes|y|t|1)$/i.test(text) ? 'true' : /^(no|n|f|0)$/i.test(text) ? 'false' : text;
    case 'float':
    case 'double':
      return checkedFloat(type.name, fractionText(ungrouped(text, options), options));
    case 'decimal':
      return fractionText(ungrouped(text, options), options);
    case 'tinyint':
    case 'smallint':
    case 'int':
    case 'bigint':
    case 'varint':
    case 'counter':
      return wholeText(ungrouped(text, options), options);
    default:
      return field;
  }
}

/** For a value within brackets. Commas separate the values there, so the options for numbers do not apply. */
export function innerSpelling(type: DataType, field: Field, options: ImportOptions, doubts: Doubts): Field {
  return inCqlSpelling(type, field, { ...options, decimal: undefined, thousands: undefined }, doubts);
}

/** Where numbers have commas, `[1,5, 2,5]` is not meant as four of them. */
function withPlainCommas(field: string, { decimal, thousands }: ImportOptions): string {
  if (decimal !== 'comma' && thousands !== 'comma') return field;
  const bare = field.replace(/'[^']*'|"[^"]*"/g, '_');
  if (!/\d,\d/.test(bare) || !/,\s/.test(bare)) return field;
  throw new SyntaxError('a comma within brackets separates values; write numbers without commas there');
}

const FORMS: Readonly<Partial<Record<NativeName, string>>> = {
  date: '2026-03-04',
  timestamp: '2026-03-04 14:30:00+01:00',
  time: '14:30:00',
  boolean: 'true or false',
};

/** What helps with a field that could not be read. */
export function adviceFor(type: DataType, field: Field): string | undefined {
  const text = field?.trim() ?? '';
  if (/^(null|nil|none|nan|#?n\/?a|\\?N|-+|\?)$/i.test(text))
    return `if it stands for no value, ${adding(`null=${encodeURIComponent(text)}`)}`;
  const form = type.kind === 'native' ? FORMS[type.name] : undefined;
  return form && `write it like ${form}`;
}

/** CQL would take 30 February in a timestamp for the last day of that month. */
function checkedMoment(name: 'date' | 'timestamp', text: string, options: ImportOptions, doubts: Doubts): string {
  if (/\.\d{3}\+0000$/.test(text)) doubts.witness('export', Number.POSITIVE_INFINITY);
  const spelt = momentText(name, BARE_NUMBER.test(text) ? ofBareNumber(name, text, options, doubts) : text, options);
  const day = /^[+-]?\d{4,6}-\d\d-\d\d/.exec(spelt)?.[0];
  if (day !== undefined) requireDay(text, day);
  return spelt;
}

function momentText(name: 'date' | 'timestamp', text: string, options: ImportOptions): string {
  const [, date = '', clock = ''] = /^(.*?)(?:(?:,?\s+|T)(\d{1,2}:\d.*))?$/s.exec(text) ?? [];
  const day = /^\d{4}-\d\d-\d\d$/.test(date) ? date : dayText(date, options);
  if (day === undefined) return text;
  if (clock === '') return day;
  // Spreadsheets and data frames add midnight to a date.
  return name === 'date' && /^0?0:00:00(\.0+)?$/.test(clockText(clock)) ? day : `${day} ${clockText(clock)}`;
}

function dayText(text: string, { dates }: ImportOptions): string | undefined {
  const parts = text.toLowerCase().split(/[\s,./-]+/);
  const [first = '', second = '', third = ''] = parts;
  if (parts.length !== 3 || !parts.every((part) => /^(\d{1,2}|\d{4}|[a-z]{3,9})$/.test(part))) return undefined;
  if (/^\d{4}$/.test(first)) return checkedDay(text, first, second, third);
  if (/^\d\d$/.test(third)) throw new SyntaxError(`${text} does not name its century; write years with four digits`);
  const order = /^[a-z]/.test(first) ? 'mdy' : /^[a-z]/.test(second) ? 'dmy' : dates;
  if (order !== undefined)
    return order === 'dmy' ? checkedDay(text, third, second, first) : checkedDay(text, third, first, second);
  throw new SyntaxError(
    `${text} is not written like 2026-03-04; ${adding('dates=dmy')} if the day comes first, or ?dates=mdy if the month does`,
  );
}

function checkedDay(text: string, year: string, month: string, day: string): string {
  const number = /^\d/.test(month) ? month : String(MONTHS.findIndex((name) => name.startsWith(month)) + 1);
  const written = `${year}-${number.padStart(2, '0')}-${day.padStart(2, '0')}`;
  requireDay(text, written);
  return written;
}

function requireDay(text: string, day: string): void {
  if (parseDate(day) !== undefined) return;
  throw new SyntaxError(`${text === day ? text : `${text} is read as ${day}, which`} is not a day of the calendar`);
}

/** JavaScript would read 0b11 as 3, and a number that is too large as Infinity. */
function checkedFloat(name: 'float' | 'double', text: string): string {
  if (/^0[box]/i.test(text)) throw new SyntaxError(`${JSON.stringify(text)} is not a valid ${name}`);
  const value = name === 'float' ? Math.fround(Number(text)) : Number(text);
  if (Math.abs(value) !== Number.POSITIVE_INFINITY || text.endsWith('Infinity')) return text;
  throw new SyntaxError(`${text} is too large for a ${name}`);
}

/** With seconds, and with 24 hours. A zone may follow. */
function clockText(text: string): string {
  const match = /^(\d{1,2})(:\d\d)(:\d\d(?:\.\d+)?)?(?![:\d])(?:\s*([ap])m\b)?(.*)$/i.exec(text);
  if (match === null) return text;
  const [, hour = '', minute = '', second = ':00', half, zone = ''] = match;
  if (half !== undefined && Number(hour) > 12) return text;
  const hours = half === undefined ? hour : (Number(hour) % 12) + (half.toLowerCase() === 'p' ? 12 : 0);
  return `${hours}${minute}${second}${zone}`;
}

/** Spaces and apostrophes between groups of digits can mean nothing else; commas and points can. */
function ungrouped(field: string, { thousands }: ImportOptions): string {
  const text = field.replace(/^\u2212/, '-');
  const [, whole = '', mark = '', rest = ''] =
    /^([+-]?[1-9]\d{0,2}([\s'\u2019,.])\d{3}(?:\2\d{3})*)((?!\2)[.,]\d+)?$/.exec(text) ?? [];
  const needed = mark === ',' ? 'comma' : mark === '.' ? 'point' : thousands;
  return mark !== '' && needed === thousands ? whole.replaceAll(mark, '') + rest : text;
}

/** Without an option, 1,500 could be one and a half, or one thousand five hundred. */
function fractionText(text: string, { decimal }: ImportOptions): string {
  if (!/^[+-]?[\d.,]+(e[+-]?\d+)?$/i.test(text)) return text;
  if (/\.\d{3}[.,]/.test(text) || (decimal === 'comma' && text.includes('.')))
    throw new SyntaxError(`${text} has a point; if that separates thousands, ${adding('thousands=point')}`);
  if (!text.includes(',') || (decimal === 'comma' && !/,.*,/.test(text))) return text.replace(',', '.');
  const asMark = `if that is its decimal point, ${adding('decimal=comma')}`;
  const asGroups = `if that separates thousands, ${adding('thousands=comma')}`;
  const advice = /,\d{3}[.,]/.test(text) ? asGroups : /,\d{3}$/.test(text) ? `${asMark}; ${asGroups}` : asMark;
  throw new SyntaxError(`${text} has a comma; ${advice}`);
}

/** Data frames write 7.0 in a column of integers that has gaps. 7.000 may be seven thousand. */
function wholeText(text: string, { thousands }: ImportOptions): string {
  const mark = /^[+-]?[1-9]\d{0,2}([.,])\d{3}\b/.exec(text)?.[1];
  if (mark === undefined || thousands !== undefined) return text.replace(/^([+-]?\d+)[.,]00?$/, '$1');
  const name = mark === ',' ? 'comma' : 'point';
  throw new SyntaxError(`${text} has a ${name}; if that separates thousands, ${adding(`thousands=${name}`)}`);
}
