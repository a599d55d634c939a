/**
 * JSON values in memory. An object is a Map, which keeps the order of numeric names and takes `__proto__` as any other.
 * As in Redis, a number is an integer of 64 bits or a float, and 1.0 is not 1. Each number has one form:
 *
 *   number       an integer that a double holds exactly, or a float with a fraction
 *   bigint       any other integer
 *   WholeFloat   a float without a fraction
 */
import type { Budget } from './limits.ts';

export type JsonNumber = number | bigint | WholeFloat;
export type JsonObject = Map<string, JsonValue>;
export type JsonValue = null | boolean | string | JsonNumber | JsonValue[] | JsonObject;

export class WholeFloat {
  readonly value: number;

  constructor(value: number) {
    this.value = value;
  }
}

/** `value` is finite. */
export function floatOf(value: number): JsonNumber {
  return Number.isInteger(value) ? new WholeFloat(value) : value;
}

export function integerOf(value: bigint): JsonNumber {
  return Number.isSafeInteger(Number(value)) ? Number(value) : value;
}

export function isInteger(value: JsonValue): value is number | bigint {
  return typeof value === 'bigint' || Number.isInteger(value);
}

/** The nearest double; undefined for what is no number. */
export function numberOf(value: JsonValue): number | undefined {
  if (typeof value === 'number') return value;
  if (typeof value === 'bigint') return Number(value);
  return value instanceof WholeFloat ? value.value : undefined;
}

/** What JSON.TYPE answers. */
export function typeNameOf(value: JsonValue): string {
  if (value === null) return 'null';
  if (Array.isArray(value)) return 'array';
  if (isInteger(value)) return 'integer';
  return value instanceof WholeFloat ? 'number' : typeof value;
}

/** The order of members does not count, and 1.0 is not 1. */
export function isSameJson(a: JsonValue, b: JsonValue | undefined, budget: Budget): boolean {
  budget.spendOnText(typeof a === 'string' && typeof b === 'string' ? Math.min(a.length, b.length) : 0);
  if (a instanceof WholeFloat) return b instanceof WholeFloat && a.value === b.value;
  if (Array.isArray(a))
    return Array.isArray(b) && a.length === b.length && a.every((element, at) => isSameJson(element, b[at], budget));
  if (!(a instanceof Map)) return a === b;
  if (!(b instanceof Map) || a.size !== b.size) return false;
  for (const [name, member] of a) if (!isSameJson(member, b.get(name), budget)) return false;
  return true;
}
