/** What a cell is sorted by, where its text would give another order than its door. The keys are numerals, which `compare` orders. */

const DAY_S = 86_400;
/** PostgreSQL compares intervals with months of 30 days. */
const UNITS_S: Readonly<Record<string, number>> = {
  year: 360 * DAY_S,
  y: 360 * DAY_S,
  mon: 30 * DAY_S,
  mo: 30 * DAY_S,
  day: DAY_S,
  d: DAY_S,
  h: 3_600,
  m: 60,
  s: 1,
  ms: 1e-3,
  us: 1e-6,
  ns: 1e-9,
};
/** A date, a time of day or both, as PostgreSQL or ISO 8601 writes them. CQL adds quotes. */
const MOMENT =
  /^'?(?:(?<year>\d{4,6})-(?<month>\d\d)-(?<day>\d\d))?[ T]?(?:(?<clock>\d\d:\d\d:\d\d)(?:\.(?<fraction>\d{1,9}))?(?:Z|(?<zone>[+-]\d\d(?::\d\d){0,2}))?)?(?<era> BC)?'?$/;

/** Moments are known by their form, since Redis has no types. */
export function sortKeyOf(text: string, type = ''): string {
  // Whatever the locale, all amounts have the same number of decimals.
  if (type === 'money') return (/[-(]/.test(text) ? '-' : '') + text.replace(/\D/g, '');
  if (/^interval[^[]*$/.test(type)) return intervalKey(text);
  if (type === 'duration') return String(Math.sign(Number.parseInt(text, 10)) * secondsOfUnits(text.replace('-', '')));
  return momentKey(text) ?? text;
}

/** Of `1 year 2 mons -3 days +04:05:06.5`, the default style. Other styles, and `infinity`, stay as they are. */
function intervalKey(text: string): string {
  const [, units, clock = '0'] = /^((?:[+-]?\d+ (?:year|mon|day)s? ?)*)([+-]?\d+:[\d:.]+)?$/.exec(text) ?? [];
  return units === undefined ? text : String(secondsOfUnits(units) + secondsOfClock(clock));
}

function secondsOfUnits(text: string): number {
  const terms = [...text.matchAll(/([+-]?\d+) ?(year|mon|day|[a-z]+)/g)];
  return terms.reduce((sum, [, count, unit = '']) => sum + Number(count) * (UNITS_S[unit] ?? 0), 0);
}

/** The sign is that of the whole, as in `-00:30`. */
function secondsOfClock(text: string): number {
  const [hours = 0, minutes = 0, seconds = 0] = text.split(':').map((part) => Math.abs(Number(part)));
  return (text.startsWith('-') ? -1 : 1) * (3_600 * hours + 60 * minutes + seconds);
}

/** Nanoseconds since 1970, or since midnight. */
function momentKey(text: string): string | undefined {
  const { year, month, day, clock, fraction = '', zone = '0', era } = MOMENT.exec(text)?.groups ?? {};
  if (year === undefined && clock === undefined) return undefined;
  const fullYear = era ? 1 - Number(year) : Number(year);
  const midnight_ms = year ? new Date(0).setUTCFullYear(fullYear, Number(month) - 1, Number(day)) : 0;
  if (Number.isNaN(midnight_ms)) return undefined;
  const seconds = midnight_ms / 1_000 + secondsOfClock(clock ?? '0') - secondsOfClock(zone);
  return String(BigInt(seconds) * 1_000_000_000n + BigInt(fraction.padEnd(9, '0')));
}
