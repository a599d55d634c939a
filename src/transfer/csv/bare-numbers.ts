/**
 * Dates and times that are written as one number. CQL would take any of them for its own count of milliseconds, days or nanoseconds.
 * Here a number needs an option, unless just one reading of it gives a plausible year.
 */
import { parseDate } from '../../doors/cql/types/time.ts';
import type { Doubts } from './doubts.ts';
import { adding, type ImportOptions } from './import-options.ts';

type Moment = 'date' | 'timestamp';

export const BARE_NUMBER = /^[+-]?\d+([.,]\d+)?$/;

const DAY_MS = 86_400_000;
const SPREADSHEET_EPOCH_MS = Date.UTC(1899, 11, 30);
const [YEAR_1_MS, YEAR_9999_MS, YEAR_10000_MS] = [-62_135_596_800_000, 253_370_764_800_000, 253_402_300_800_000];
/** CQL's number for 1970-01-01. */
const DATE_ZERO = 2 ** 31;
/** Seconds since 1970 are below this until the year 2286. As milliseconds they are within four months of 1970. */
const SECONDS_MAX = 1e10;
/** The power of ten that makes milliseconds of each. */
const UNIT_EXPONENTS = { s: 3, ms: 0, us: -3, ns: -6 } as const;

const [MONTH, DAY, MINUTE] = ['(0[1-9]|1[0-2])', '(0[1-9]|[12]\\d|3[01])', '([01]\\d|2[0-3])[0-5]\\d'];
/** A day, or one with seconds, or with milliseconds too. As a count, these are in January 1970 or centuries ahead. */
const YEAR_FIRST = /^((?:1[6-9]|2\d)\d\d|9999)(\d\d)(\d\d)(?:(\d\d)(\d\d)(\d\d)(\d{3})?)?$/;
const YEAR_LAST = /^([0-3]\d)([0-3]\d)((?:19|20)\d\d)$/;
/** Twelve digits are milliseconds from 1973 to 2001, and these are also a day with its time. */
const DAY_AND_TIME = new RegExp(
  `^((19|20)\\d\\d${MONTH}${DAY}${MINUTE}|\\d\\d${MONTH}${DAY}${MINUTE}[0-5]\\d|(${DAY}${MONTH}|${MONTH}${DAY})(19|20)\\d\\d${MINUTE})$`,
);

/** A text that CQL reads as it was meant, if its day is one of the calendar. Throws SyntaxError. */
export function ofBareNumber(name: Moment, text: string, options: ImportOptions, doubts: Doubts): string {
  if (options.days === 'cql') return text.replace(/^\+/, '');
  const number = Number(text.replace(',', '.'));
  if (options.days === 'spreadsheet' && /^\d/.test(text)) {
    const moment_ms = SPREADSHEET_EPOCH_MS + Math.round(number * DAY_MS);
    if (moment_ms < YEAR_10000_MS) return new Date(moment_ms).toISOString().slice(0, name === 'date' ? 10 : undefined);
  }
  const reading =
    ofUnit(name, text, options) ??
    ofCalendar(text, options) ??
    (name === 'date' ? ofDays(text) : ofMilliseconds(text, doubts));
  if (reading === undefined) throw new SyntaxError(question(name, text));
  return reading;
}

/** Below a day of microseconds, a number could also be seconds, or 1430 for half past two. Throws SyntaxError. */
export function ofBareTime(text: string, { days }: ImportOptions): string {
  if (days === 'cql' || Number(text) === 0 || Number(text) >= DAY_MS * 1_000) return text;
  throw new SyntaxError(
    `${text} is not a time of day; write it like 14:30:00, or ${adding('days=cql')} if it counts nanoseconds`,
  );
}

/** Microseconds or nanoseconds from 1980 to 2100, or the ticks of Windows. As milliseconds they are beyond the year 9999. */
export function isLikeFinerUnit(number: number): boolean {
  return (number >= 3.15e14 && number < 4.11e15) || (number >= 1e17 && number < 4.11e18);
}

/** Undefined also for a number that cannot be of the unit: another column of the file may be written in another way. */
function ofUnit(name: Moment, text: string, { timeUnit }: ImportOptions): string | undefined {
  if (timeUnit === undefined) return undefined;
  if (timeUnit === 'ms' && name === 'timestamp' && /^[+-]?\d+$/.test(text)) return text.replace(/^\+/, '');
  const [whole = '', fraction = ''] = text.split(/[.,]/);
  const scaled = BigInt(whole + fraction) * 10n ** BigInt(UNIT_EXPONENTS[timeUnit] + 6);
  const moment_ms = Number(scaled / 10n ** BigInt(fraction.length + 6));
  if (moment_ms < YEAR_1_MS || moment_ms >= YEAR_10000_MS) return undefined;
  const [, year, month, day] = YEAR_FIRST.exec(text) ?? [];
  if (parseDate(`${year}-${month}-${day}`) !== undefined || YEAR_LAST.test(text))
    throw new SyntaxError(`${text} may be a day, or count from 1970; write it like 2026-03-04`);
  if (name === 'timestamp') return String(moment_ms);
  if (moment_ms % DAY_MS === 0) return new Date(moment_ms).toISOString().slice(0, 10);
  throw new SyntaxError(`${text} has a time of day in UTC, which a date cannot hold`);
}

function ofCalendar(text: string, { dates }: ImportOptions): string | undefined {
  const [, first, second, lastYear] = YEAR_LAST.exec(text) ?? [];
  // Where the other form has its month, this one has 19 or 20.
  if (lastYear !== undefined && dates !== undefined)
    return dates === 'dmy' ? `${lastYear}-${second}-${first}` : `${lastYear}-${first}-${second}`;
  if (lastYear !== undefined)
    throw new SyntaxError(`${text} ends with a year; ${adding('dates=dmy')} if the day comes first, or ?dates=mdy`);
  const [, year, month, day, hour, minute, seconds, fraction] = YEAR_FIRST.exec(text) ?? [];
  if (year === undefined) return undefined;
  const clock = hour === undefined ? '' : ` ${hour}:${minute}:${seconds}.${fraction ?? 0}`;
  return `${year}-${month}-${day}${clock}`;
}

function ofDays(text: string): string | undefined {
  const moment_ms = (Number(text) - DATE_ZERO) * DAY_MS;
  return moment_ms >= YEAR_1_MS && moment_ms < YEAR_10000_MS ? text : undefined;
}

function ofMilliseconds(text: string, doubts: Doubts): string | undefined {
  const number = Number(text);
  if (!/^[+-]?\d+$/.test(text)) return undefined;
  // See `nativeText` in fields.ts.
  if (text.startsWith('+')) return isLikeFinerUnit(number) ? text.slice(1) : undefined;
  if (number === 0) return text;
  const isNear1970 = Math.abs(number) < SECONDS_MAX;
  if (isNear1970 && number % 1_000 !== 0) return undefined;
  if (isLikeFinerUnit(number)) doubts.doubt('export', question('timestamp', text));
  else if (isNear1970 || DAY_AND_TIME.test(text) || (number >= SECONDS_MAX * 1_000 && number < YEAR_9999_MS))
    doubts.doubt('milliseconds', question('timestamp', text));
  else if (number < YEAR_9999_MS) doubts.witness('milliseconds');
  return text;
}

function question(name: Moment, text: string): string {
  const digits = text.search(/[.,]|$/) - Number(/^[+-]/.test(text));
  if (digits === 5) return `${text} looks like a spreadsheet's day number; ${adding('days=spreadsheet')}, or ?days=cql`;
  const [unit, word] =
    digits <= 10
      ? ['s', 'seconds']
      : digits <= 14
        ? ['ms', 'milliseconds']
        : digits <= 16
          ? ['us', 'microseconds']
          : ['ns', 'nanoseconds'];
  const form = name === 'date' ? '2026-03-04' : '2026-03-04 14:30:00';
  return `${text} can be read in several ways; write it like ${form}, or ${adding(`time-unit=${unit}`)} if it counts ${word} since 1970, or ?days=cql for CQL's own number`;
}
