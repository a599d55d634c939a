/** The values in the rows of an aggregation, and how they convert and compare. Texts are latin1, one char a byte. */
import { createHash } from 'node:crypto';
import { formatDouble, parseFloatText } from '../../protocol/number-format.ts';

/** Undefined is null, and also the value of a property that a row lacks. */
export type Value = undefined | number | string | readonly Value[];

export interface Row {
  /** The document's key or the group's identity. It decides ties, so that sorted pages follow each other without gaps. */
  readonly id: string;
  readonly values: Map<string, Value>;
  /** As `Hit.state`. */
  readonly state?: readonly number[] | undefined;
}

const NUMBER_DIGITS = 12;
const INTEGER_END = 2 ** 63;
const NUMBER_TEXT_BYTES_MAX = 400;
/** V8 hashes long texts by their length alone, so a map of them would take quadratic time. */
const IDENTITY_BYTES_MAX = 256;
const VALUE_BYTES = 32;
const ENTRY_BYTES = 64;
const ROW_BYTES = 256;

export const isList = (value: Value): value is readonly Value[] => typeof value === 'object';

export const isTrue = (value: Value): boolean => (typeof value === 'number' ? value !== 0 : Boolean(value?.length));

/** A text counts as the number that it spells. */
export function numberOf(value: Value): number | undefined {
  if (typeof value === 'number') return value;
  return typeof value === 'string' && value.length <= NUMBER_TEXT_BYTES_MAX ? parseFloatText(value) : undefined;
}

/** As in Redis, a fraction is printed with twelve digits. Null and lists have no text. */
export function textOf(value: Value): string | undefined {
  if (typeof value !== 'number') return isList(value) ? undefined : value;
  // Redis prints every integer of 64 bits in full.
  if (Number.isInteger(value) && -INTEGER_END <= value && value < INTEGER_END)
    return Number.isSafeInteger(value) ? String(value) : BigInt(value).toString();
  return formatDouble(Number.isInteger(value) ? value : Number(value.toPrecision(NUMBER_DIGITS)));
}

/** Returns NaN for values that have no order. A list compares as its first element. */
export function compareValues(a: Value, b: Value): number {
  if (isList(a) || isList(b)) return compareValues(isList(a) ? a[0] : a, isList(b) ? b[0] : b);
  if (a === b) return 0;
  if (a === undefined || b === undefined) return Number.NaN;
  if (typeof a === 'string' && typeof b === 'string') return a < b ? -1 : 1;
  const [left, right] = [numberOf(a), numberOf(b)];
  if (left === undefined || right === undefined) return compareValues(textOf(a), textOf(b));
  return left === right ? 0 : left - right;
}

function hasOrder(value: Value): boolean {
  return isList(value) ? hasOrder(value[0]) : value !== undefined && !Number.isNaN(value);
}

/** Null and NaN come last in both directions. */
export function sortOrder(a: Value, b: Value, isDescending: boolean): number {
  if (!hasOrder(a) || !hasOrder(b)) return Number(hasOrder(b)) - Number(hasOrder(a));
  return isDescending ? compareValues(b, a) : compareValues(a, b);
}

/** A short text that only equal values share. */
export function identityOf(value: Value): string {
  if (value === undefined || typeof value === 'number') return `${value};`;
  const text = isList(value) ? `[${value.map(identityOf).join('')}]` : `${value.length}:${value}`;
  return text.length <= IDENTITY_BYTES_MAX ? text : `#${createHash('sha256').update(text, 'latin1').digest('base64')}`;
}

/** An estimate of the memory that the value takes. */
export function bytesOf(value: Value): number {
  if (isList(value)) return value.reduce((sum: number, each) => sum + bytesOf(each), VALUE_BYTES);
  return VALUE_BYTES + (typeof value === 'string' ? value.length : 0);
}

/** The same for an entry of a map. */
export const entryBytes = (key: string, value: Value): number => ENTRY_BYTES + key.length + bytesOf(value);

export function rowBytes({ id, values }: Row): number {
  let bytes = ROW_BYTES + id.length;
  for (const [name, value] of values) bytes += entryBytes(name, value);
  return bytes;
}
