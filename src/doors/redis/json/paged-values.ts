/** Large arrays and objects, which parse a page when one of its members is first needed. They live for one command. */
import { threshold } from '../../../base/thresholds.ts';
import { type JsonValue, LazyArray, LazyObject, removeElements, replaceRange } from './json-model.ts';
import { parseJsonWithin } from './json-parser.ts';
import type { Budget } from './limits.ts';
import { bitsOfName } from './name-filter.ts';
import { isPage, labelOf, type Outline, type Part } from './outline.ts';
import type { PageStore } from './page-store.ts';

/** A search asks the filter of every page, so after many it is cheaper to parse all pages. */
const SEARCHES_MAX = threshold('redis.jsonNameSearches', 256);

type Members = Map<string, JsonValue>;

/** Neighbouring members of a large array or object. */
interface Run<Loaded> {
  /** Undefined for members that were added. */
  readonly part: Part | undefined;
  /** Undefined until they are loaded. */
  members: Loaded | undefined;
}

interface Source {
  readonly store: PageStore;
  /** Pays for the parsing. */
  readonly budget: Budget | undefined;
}

export function openOutline(outline: Outline, source: Source): LazyArray | LazyObject {
  return outline.ends === '[]' ? new PagedArray(outline, source) : new PagedObject(outline, source);
}

function sizeOf({ part, members }: Run<JsonValue[] | Members>): number {
  if (members !== undefined) return Array.isArray(members) ? members.length : members.size;
  return part !== undefined && isPage(part) ? part[1] : 1;
}

function loadedIn(runs: readonly Run<JsonValue[] | Members>[]): JsonValue[] {
  return runs.flatMap(({ members }) => (members === undefined ? [] : [...members.values()]));
}

export class PagedArray extends LazyArray {
  runs: Run<JsonValue[]>[] = [];
  length = 0;
  readonly #source: Source;
  /** The index of the first element of each run. */
  #starts: number[] = [];

  constructor({ parts }: Outline, source: Source) {
    super();
    this.#source = source;
    this.#setRuns(parts.map((part) => ({ part, members: undefined })));
  }

  #setRuns(runs: Run<JsonValue[]>[]): void {
    this.runs = runs.filter((run) => sizeOf(run) > 0);
    this.length = 0;
    this.#starts = [];
    for (const run of this.runs) {
      this.#starts.push(this.length);
      this.length += sizeOf(run);
    }
  }

  #load(run: Run<JsonValue[]>): JsonValue[] {
    const part = run.part as Part;
    const { store, budget } = this.#source;
    run.members ??= isPage(part)
      ? (parseJsonWithin(`[${store.text(part)}]`, budget) as JsonValue[])
      : [openOutline(part, this.#source)];
    return run.members;
  }

  /** The elements of the run that has this index, and its place among them. */
  #locate(index: number): { members: JsonValue[]; at: number } {
    let low = 0;
    for (let high = this.runs.length - 1; low < high;) {
      const middle = (low + high + 1) >>> 1;
      if ((this.#starts[middle] as number) <= index) low = middle;
      else high = middle - 1;
    }
    return { members: this.#load(this.runs[low] as Run<JsonValue[]>), at: index - (this.#starts[low] as number) };
  }

  at(index: number): JsonValue | undefined {
    if (index >= this.length) return undefined;
    const { members, at } = this.#locate(index);
    return members[at];
  }

  set(index: number, value: JsonValue): void {
    const { members, at } = this.#locate(index);
    members[at] = value;
  }

  replaceRange(start: number, end: number, values: readonly JsonValue[]): void {
    for (const [index, run] of this.runs.entries()) {
      const first = this.#starts[index] as number;
      const from = Math.max(0, start - first);
      const count = Math.min(sizeOf(run), end - first) - from;
      if (count === sizeOf(run)) run.members = [];
      else if (count > 0) this.#load(run).splice(from, count);
    }
    this.#setRuns(this.runs);
    if (values.length === 0) return;
    if (start === this.length) this.runs.push({ part: undefined, members: [...values] });
    else {
      const { members, at } = this.#locate(start);
      replaceRange(members, at, at, values);
    }
    this.#setRuns(this.runs);
  }

  removeLoaded(isRemoved: (index: number) => boolean): void {
    for (const [index, { members }] of this.runs.entries())
      if (members !== undefined) removeElements(members, (at) => isRemoved((this.#starts[index] as number) + at));
    this.#setRuns(this.runs);
  }

  loadedValues(): JsonValue[] {
    return loadedIn(this.runs);
  }

  *entries(): Generator<[number, JsonValue]> {
    let index = 0;
    for (const run of this.runs) for (const element of this.#load(run)) yield [index++, element];
  }

  *[Symbol.iterator](): Generator<JsonValue> {
    for (const run of this.runs) yield* this.#load(run);
  }
}

export class PagedObject extends LazyObject {
  runs: Run<Members>[];
  size: number;
  readonly #source: Source;
  /** For each name that is loaded, the members of its run. */
  readonly #homes = new Map<string, Members>();
  #searches = 0;

  constructor({ parts }: Outline, source: Source) {
    super();
    this.#source = source;
    this.runs = parts.map((part) => ({ part, members: undefined }));
    this.size = this.runs.reduce((sum, run) => sum + sizeOf(run), 0);
  }

  #load(run: Run<Members>): Members {
    if (run.members !== undefined) return run.members;
    const part = run.part as Part;
    const { store, budget } = this.#source;
    run.members = isPage(part)
      ? (parseJsonWithin(`{${store.text(part)}}`, budget) as Members)
      : new Map([[part.name as string, openOutline(part, this.#source)]]);
    for (const name of run.members.keys()) this.#homes.set(name, run.members);
    return run.members;
  }

  #homeOf(name: string): Members | undefined {
    const home = this.#homes.get(name);
    if (home !== undefined || this.#homes.size === this.size) return home;
    this.#searches += 1;
    if (this.#searches <= SEARCHES_MAX.value) return this.#search(name);
    for (const run of this.runs) this.#load(run);
    return this.#homes.get(name);
  }

  #search(name: string): Members | undefined {
    const { store } = this.#source;
    const bits = bitsOfName(name);
    const mayHold = (part: Part): boolean =>
      isPage(part) ? store.mayHold(part, bits) && store.text(part).includes(labelOf(name)) : part.name === name;
    return this.runs.find((run) => run.members === undefined && mayHold(run.part as Part) && this.#load(run).has(name))
      ?.members;
  }

  get(name: string): JsonValue | undefined {
    return this.#homeOf(name)?.get(name);
  }

  set(name: string, value: JsonValue): void {
    let home = this.#homeOf(name);
    if (home === undefined) {
      home = this.runs.at(-1)?.members;
      if (home === undefined) {
        home = new Map();
        this.runs.push({ part: undefined, members: home });
      }
      this.#homes.set(name, home);
      this.size += 1;
    }
    home.set(name, value);
  }

  delete(name: string): void {
    if (this.#homeOf(name)?.delete(name)) this.size -= 1;
    this.#homes.delete(name);
  }

  clear(): void {
    this.runs = [];
    this.size = 0;
    this.#homes.clear();
  }

  loadedValues(): JsonValue[] {
    return loadedIn(this.runs);
  }

  *entries(): Generator<[string, JsonValue]> {
    for (const run of this.runs) yield* this.#load(run);
  }
}
