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
export type JsonObject = Map<string, JsonValue> | LazyObject;
export type JsonArray = JsonValue[] | LazyArray;
export type JsonValue = null | boolean | string | JsonNumber | JsonArray | JsonObject;

/** An array of which only parts have been parsed (paged-values.ts, text-values.ts). No index may be negative. */
export abstract class LazyArray {
  abstract readonly length: number;
  abstract at(index: number): JsonValue | undefined;
  abstract set(index: number, value: JsonValue): void;
  abstract replaceRange(start: number, end: number, values: readonly JsonValue[]): void;
  abstract removeLoaded(isRemoved: (index: number) => boolean): void;
  abstract loadedValues(): Iterable<JsonValue>;
  abstract entries(): Iterable<[number, JsonValue]>;
  abstract [Symbol.iterator](): Iterator<JsonValue>;
}

/** The same for an object. */
export abstract class LazyObject {
  abstract readonly size: number;
  abstract get(name: string): JsonValue | undefined;
  abstract set(name: string, value: JsonValue): void;
  abstract delete(name: string): void;
  abstract clear(): void;
  abstract loadedValues(): Iterable<JsonValue>;
  abstract entries(): Iterable<[string, JsonValue]>;
}

export function isArray(value: JsonValue | undefined): value is JsonArray {
  return Array.isArray(value) || value instanceof LazyArray;
}

export function isObject(value: JsonValue | undefined): value is JsonObject {
  return value instanceof Map || value instanceof LazyObject;
}

/** Puts `values`, which may be too many for the arguments of a call, in the place of the elements [start, end). */
export function replaceRange(array: JsonArray, start: number, end: number, values: readonly JsonValue[] = []): void {
  if (array instanceof LazyArray) array.replaceRange(start, end, values);
  else replaceItems(array, start, end, values);
}

export function replaceItems<Item>(array: Item[], start: number, end: number, values: readonly Item[]): void {
  array.splice(start, end - start);
  if (values.length === 0) return;
  const tail = array.splice(start);
  for (const value of values) array.push(value);
  for (const value of tail) array.push(value);
}

/** Only elements that have been read can be removed. */
export function removeElements(array: JsonArray, isRemoved: (index: number) => boolean): void {
  if (array instanceof LazyArray) {
    array.removeLoaded(isRemoved);
    return;
  }
  let kept = 0;
  for (const [index, element] of array.entries()) if (!isRemoved(index)) array[kept++] = element;
  array.length = kept;
}

/** The members that are in memory. */
export function loadedValues(container: JsonArray | JsonObject): Iterable<JsonValue> {
  if (Array.isArray(container) || container instanceof Map) return container.values();
  return container.loadedValues();
}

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
  if (isArray(value)) return 'array';
  if (isInteger(value)) return 'integer';
  return value instanceof WholeFloat ? 'number' : typeof value;
}

/** The order of members does not count, and 1.0 is not 1. */
export function isSameJson(a: JsonValue, b: JsonValue | undefined, budget: Budget): boolean {
  budget.spendOnText(typeof a === 'string' && typeof b === 'string' ? Math.min(a.length, b.length) : 0);
  if (a instanceof WholeFloat) return b instanceof WholeFloat && a.value === b.value;
  if (isArray(a)) {
    if (!isArray(b) || a.length !== b.length) return false;
    for (let at = 0; at < a.length; at += 1) if (!isSameJson(a.at(at) as JsonValue, b.at(at), budget)) return false;
    return true;
  }
  if (!isObject(a)) return a === b;
  if (!isObject(b) || a.size !== b.size) return false;
  for (const [name, member] of a.entries()) if (!isSameJson(member, b.get(name), budget)) return false;
  return true;
}
