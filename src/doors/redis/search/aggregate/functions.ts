/** The functions of expressions. An argument of the wrong type gives null. */
import { isUtf8 } from 'node:buffer';
import { distance_m } from '../../geo/distance.ts';
import { replyError } from '../../protocol/errors.ts';
import { detached, fold, toUtf8 } from '../words.ts';
import type { Budget } from './budget.ts';
import { dayOfYear, formatTime, ISO_FORMAT, parseTime } from './time-format.ts';
import { isTrue, numberOf, textOf, type Value } from './values.ts';

/** The caller has paid for reading the arguments once. A function that does more pays for that itself. */
type Body = (args: readonly Value[], budget: Budget) => Value;

export type Builtin = readonly [arguments_min: number, arguments_max: number, body: Body];

/** What it costs to find or make a part of a text. */
const PART_WORK = 64;
/** V8 finds a text up to about this length in linear time. */
const LINEAR_SEARCH_BYTES = 250;
const POSITION_BYTES_MAX = 128;

function onNumber(body: (number: number, rest: readonly Value[], budget: Budget) => Value): Body {
  return ([first, ...rest], budget) => {
    const number = numberOf(first);
    return number === undefined ? undefined : body(number, rest, budget);
  };
}

function onDate(body: (date: Date, rest: readonly Value[], budget: Budget) => Value): Body {
  return onNumber((seconds, rest, budget) => {
    const date = new Date(Math.floor(seconds) * 1_000);
    return Number.isNaN(date.getTime()) ? undefined : body(date, rest, budget);
  });
}

function onTexts(body: (texts: readonly [string, ...string[]], budget: Budget) => Value): Body {
  return (args, budget) => {
    const texts = args.map(textOf);
    return texts.includes(undefined) ? undefined : body(texts as [string, ...string[]], budget);
  };
}

const startOf = (period_s: number): Body => onNumber((seconds) => Math.floor(seconds / period_s) * period_s);

function paidFormat(format: Value, budget: Budget): string {
  const text = textOf(format) ?? ISO_FORMAT;
  budget.spend(PART_WORK * text.length);
  return text;
}

export const FUNCTIONS: ReadonlyMap<string, Builtin> = new Map(
  Object.entries<Builtin>({
    exists: [1, 1, ([value]) => Number(value !== undefined)],
    case: [3, 3, ([condition, ifTrue, ifFalse]) => (isTrue(condition) ? ifTrue : ifFalse)],
    to_number: [1, 1, ([value]) => numberOf(value)],
    to_str: [1, 1, ([value]) => textOf(value)],
    abs: [1, 1, onNumber(Math.abs)],
    ceil: [1, 1, onNumber(Math.ceil)],
    exp: [1, 1, onNumber(Math.exp)],
    floor: [1, 1, onNumber(Math.floor)],
    log: [1, 1, onNumber(Math.log)],
    log2: [1, 1, onNumber(Math.log2)],
    sqrt: [1, 1, onNumber(Math.sqrt)],
    lower: [1, 1, onTexts(([text]) => fold(text))],
    upper: [1, 1, onTexts(([text]) => upper(text))],
    strlen: [1, 1, onTexts(([text]) => text.length)],
    startswith: [2, 2, onTexts(([text, start = '']) => Number(text.startsWith(start)))],
    contains: [2, 2, onTexts(([text, part = ''], budget) => occurrences(text, part, budget))],
    substr: [3, 3, ([text, offset, count]) => substring(textOf(text), numberOf(offset), numberOf(count))],
    split: [1, 3, onTexts(([text, separators = ',', strip = ' '], budget) => split(text, separators, strip, budget))],
    format: [1, Number.POSITIVE_INFINITY, format],
    timefmt: [1, 2, onDate((date, [pattern], budget) => formatTime(date, paidFormat(pattern, budget)))],
    parsetime: [1, 2, onTexts(([text, pattern], budget) => parseTime(text, paidFormat(pattern, budget)))],
    minute: [1, 1, startOf(60)],
    hour: [1, 1, startOf(3_600)],
    day: [1, 1, startOf(86_400)],
    month: [1, 1, onDate((date) => new Date(0).setUTCFullYear(date.getUTCFullYear(), date.getUTCMonth()) / 1_000)],
    year: [1, 1, onDate((date) => date.getUTCFullYear())],
    dayofweek: [1, 1, onDate((date) => date.getUTCDay())],
    dayofmonth: [1, 1, onDate((date) => date.getUTCDate())],
    dayofyear: [1, 1, onDate(dayOfYear)],
    monthofyear: [1, 1, onDate((date) => date.getUTCMonth())],
    geodistance: [2, 4, onTexts(geoDistance)],
  }),
);

/** Bytes that are not UTF-8 stay as they are. */
function upper(text: string): string {
  const bytes = Buffer.from(text, 'latin1');
  if (isUtf8(bytes)) return toUtf8(bytes.toString().toUpperCase());
  return Buffer.from(bytes.map((byte) => (byte >= 0x61 && byte <= 0x7a ? byte - 0x20 : byte))).latin1Slice();
}

function occurrences(text: string, part: string, budget: Budget): number {
  if (part === '') return text.length + 1;
  budget.spend(text.length * Math.floor(part.length / LINEAR_SEARCH_BYTES));
  let count = 0;
  for (let at = text.indexOf(part); at >= 0; at = text.indexOf(part, at + 1)) {
    budget.spend(PART_WORK + part.length);
    count += 1;
  }
  return count;
}

/** A negative offset counts from the end, and a negative count leaves out so many bytes there. Redis does so even for -1, unlike its manual. */
function substring(text: string | undefined, offset: number | undefined, count: number | undefined): Value {
  if (text === undefined || offset === undefined || count === undefined) return undefined;
  return detached(text.slice(offset).slice(0, count));
}

/** Empty parts are left out. */
function split(text: string, separators: string, strip: string, budget: Budget): string[] {
  budget.spend(text.length * (separators.length + strip.length));
  const parts: string[] = [];
  for (let start = 0, at = 0; at <= text.length; at += 1) {
    if (at < text.length && !separators.includes(text.charAt(at))) continue;
    let end = at;
    while (start < end && strip.includes(text.charAt(start))) start += 1;
    while (start < end && strip.includes(text.charAt(end - 1))) end -= 1;
    budget.spend(PART_WORK);
    if (start < end) parts.push(detached(text.slice(start, end)));
    start = at + 1;
  }
  return parts;
}

function format([first, ...values]: readonly Value[], budget: Budget): Value {
  const pattern = textOf(first);
  if (pattern === undefined) return undefined;
  budget.spend(PART_WORK * pattern.length);
  let used = 0;
  return pattern.replace(/%.?/gs, (conversion) => {
    if (conversion === '%%') return '%';
    if (conversion !== '%s') throw replyError('ERR Unknown format specifier passed: format takes only %s');
    if (used === values.length) throw replyError('ERR Not enough arguments for format');
    used += 1;
    return textOf(values[used - 1]) ?? '(null)';
  });
}

/** Each of the two positions is two numbers, or one text with both. The result is in metres, with two decimals. */
function geoDistance(texts: readonly string[]): Value {
  if (texts.some((text) => text.length > POSITION_BYTES_MAX)) return undefined;
  const numbers = texts.flatMap((text) => text.trim().split(/[, ] */)).map(numberOf);
  if (numbers.length !== 4 || numbers.includes(undefined)) return undefined;
  const position = (at: number) => ({ longitude: numbers[at] as number, latitude: numbers[at + 1] as number });
  return Math.round(100 * distance_m(position(0), position(2))) / 100;
}
