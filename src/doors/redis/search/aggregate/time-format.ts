/** The usual conversions of strftime and strptime, in UTC and in English. */
import { replyError } from '../../protocol/errors.ts';
import { quoted, unsupported } from '../arguments.ts';

export const ISO_FORMAT = '%FT%TZ';
const FORMAT_BYTES_MAX = 256;
const DAY_MS = 86_400_000;
const MONTHS = 'January February March April May June July August September October November December'.split(' ');
const WEEKDAYS = 'Sunday Monday Tuesday Wednesday Thursday Friday Saturday'.split(' ');

const SHORTHANDS: Readonly<Record<string, string>> = {
  '%F': '%Y-%m-%d',
  '%T': '%H:%M:%S',
  '%R': '%H:%M',
  '%D': '%m/%d/%y',
  '%c': '%a %b %e %H:%M:%S %Y',
};

export const dayOfYear = (date: Date): number => (date.getTime() - new Date(date).setUTCMonth(0, 1)) / DAY_MS;

const padded = (number: number, digits = 2, fill = '0'): string => String(number).padStart(digits, fill);

function week(date: Date, firstWeekday: number): string {
  return padded(Math.floor((dayOfYear(date) + 7 - ((date.getUTCDay() + 7 - firstWeekday) % 7)) / 7));
}

const PRINTERS: Readonly<Record<string, (date: Date) => string | number | undefined>> = {
  '%Y': (date) => date.getUTCFullYear(),
  '%y': (date) => padded(date.getUTCFullYear() % 100),
  '%m': (date) => padded(date.getUTCMonth() + 1),
  '%B': (date) => MONTHS[date.getUTCMonth()],
  '%b': (date) => MONTHS[date.getUTCMonth()]?.slice(0, 3),
  '%d': (date) => padded(date.getUTCDate()),
  '%e': (date) => padded(date.getUTCDate(), 2, ' '),
  '%j': (date) => padded(dayOfYear(date) + 1, 3),
  '%U': (date) => week(date, 0),
  '%W': (date) => week(date, 1),
  '%A': (date) => WEEKDAYS[date.getUTCDay()],
  '%a': (date) => WEEKDAYS[date.getUTCDay()]?.slice(0, 3),
  '%w': (date) => date.getUTCDay(),
  '%u': (date) => date.getUTCDay() || 7,
  '%H': (date) => padded(date.getUTCHours()),
  '%I': (date) => padded(date.getUTCHours() % 12 || 12),
  '%p': (date) => (date.getUTCHours() < 12 ? 'AM' : 'PM'),
  '%M': (date) => padded(date.getUTCMinutes()),
  '%S': (date) => padded(date.getUTCSeconds()),
  '%s': (date) => date.getTime() / 1_000,
  '%z': () => '+0000',
  '%Z': () => 'GMT',
  '%%': () => '%',
};

/** The conversions that can be parsed, with their least and greatest values. */
const RANGES: Readonly<Record<string, readonly [number, number]>> = {
  '%Y': [0, 9_999],
  '%m': [1, 12],
  '%d': [1, 31],
  '%H': [0, 23],
  '%M': [0, 59],
  '%S': [0, 60],
};

/** Cuts a format into conversions and the texts between them. */
function partsOf(format: string, known: object): string[] {
  if (format.length > FORMAT_BYTES_MAX) throw replyError(`ERR a time format has at most ${FORMAT_BYTES_MAX} bytes`);
  const parts = format.replace(/%./gs, (part) => SHORTHANDS[part] ?? part).match(/%.?|[^%]+/gs) ?? [];
  const unknown = parts.find((part) => part.startsWith('%') && !(part in known));
  if (unknown !== undefined) throw unsupported(`${quoted(unknown)} in this time format`);
  return parts;
}

export function formatTime(date: Date, format: string): string {
  return partsOf(format, PRINTERS)
    .map((part) => (part.startsWith('%') ? PRINTERS[part]?.(date) : part))
    .join('');
}

/** Returns seconds since 1970, or undefined if the text does not begin as the format says. */
export function parseTime(text: string, format: string): number | undefined {
  const found = new Map<string, number>();
  let at = 0;
  for (const part of partsOf(format, RANGES)) {
    const range = part.startsWith('%') ? RANGES[part] : undefined;
    if (range === undefined) {
      if (!text.startsWith(part, at)) return undefined;
      at += part.length;
      continue;
    }
    const [least, greatest] = range;
    const digits = /^\d+/.exec(text.slice(at, at + String(greatest).length))?.[0];
    if (digits === undefined || Number(digits) < least || Number(digits) > greatest) return undefined;
    found.set(part, Number(digits));
    at += digits.length;
  }
  const date = new Date(0);
  date.setUTCFullYear(found.get('%Y') ?? 1_900, (found.get('%m') ?? 1) - 1, found.get('%d') ?? 1);
  return date.setUTCHours(found.get('%H') ?? 0, found.get('%M') ?? 0, found.get('%S') ?? 0) / 1_000;
}
