/** A document in memory, with the work that is left to the command which has read it. */
import type { JsonValue } from './json-model.ts';
import { isObject } from './json-model.ts';
import type { JsonPath, Match } from './json-path.ts';
import { Budget } from './limits.ts';

export class JsonDocument {
  root: JsonValue;
  readonly budget: Budget;

  constructor(root: JsonValue, budget = new Budget()) {
    this.root = root;
    this.budget = budget;
  }

  matches(path: JsonPath): Match[] {
    return path.matches(this.root, this.budget);
  }

  /** What is in the place of a match now. */
  valueAt({ parent, key }: Match): JsonValue {
    if (parent === undefined) return this.root;
    return (isObject(parent) ? parent.get(key as string) : parent.at(key as number)) ?? null;
  }

  replace({ parent, key }: Match, value: JsonValue): void {
    if (parent === undefined) this.root = value;
    else if (isObject(parent)) parent.set(key as string, value);
    else if (Array.isArray(parent)) parent[key as number] = value;
    else parent.set(key as number, value);
  }
}
