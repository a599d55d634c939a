/** Arrays and objects of a document that is one text, which parse only what is asked of them (text-members.ts). They live for one command. */
import { threshold } from '../../../base/thresholds.ts';
import { type JsonValue, LazyArray, LazyObject, replaceItems } from './json-model.ts';
import { parseJsonWithin } from './json-parser.ts';
import { type Budget, CHARACTERS_PER_STEP } from './limits.ts';
import { labelOf } from './outline.ts';
import { addedMember, type Member, TextMembers, type TextSource } from './text-members.ts';

/** A shorter text is parsed as a whole. */
const LAZY_BYTES_MIN = threshold('redis.jsonLazyBytes', 128, 2);
/** Each level of a path passes over its part of the text again. After so many times the whole text, the rest is parsed. */
const PASSES_MAX = 4;
/** A search compares the name of every member, so after many it is cheaper to parse all of them. */
const SEARCHES_MAX = threshold('redis.jsonTextSearches', 16);

/** `budget` pays as in `parseJsonWithin`, but only for the values that are parsed. */
export function openText(text: Buffer, budget: Budget | undefined): JsonValue {
  budget?.spend(text.length / CHARACTERS_PER_STEP);
  return new Source(text, budget).open(0, text.length);
}

class Source implements TextSource {
  readonly text: Buffer;
  readonly #budget: Budget | undefined;
  #passedBytes = 0;

  constructor(text: Buffer, budget: Budget | undefined) {
    this.text = text;
    this.#budget = budget;
  }

  open(start: number, end: number): JsonValue {
    const first = String.fromCharCode(this.text[start] as number);
    if (
      end - start < LAZY_BYTES_MIN.value ||
      this.#passedBytes > PASSES_MAX * this.text.length ||
      !'[{'.includes(first)
    )
      return this.parse(start, end);
    this.#passedBytes += end - start;
    const members = new TextMembers(this, start, end);
    return first === '[' ? new TextArray(members) : new TextObject(members);
  }

  parse(start: number, end: number): JsonValue {
    const text = this.text.toString('utf8', start, end);
    return parseJsonWithin(text, this.#budget, text.length / CHARACTERS_PER_STEP);
  }
}

export function isInText(value: JsonValue): value is TextArray | TextObject {
  return value instanceof TextArray || value instanceof TextObject;
}

export class TextArray extends LazyArray {
  readonly members: TextMembers;

  constructor(members: TextMembers) {
    super();
    this.members = members;
  }

  get length(): number {
    return this.members.all().length;
  }

  at(index: number): JsonValue | undefined {
    const member = this.members.at(index);
    return member && this.members.valueOf(member);
  }

  set(index: number, value: JsonValue): void {
    (this.members.at(index) as Member).value = value;
  }

  replaceRange(start: number, end: number, values: readonly JsonValue[]): void {
    const added = values.map((value) => addedMember(undefined, value));
    replaceItems(this.members.all(), start, end, added);
  }

  removeLoaded(isRemoved: (index: number) => boolean): void {
    this.members.found = this.members.all().filter((_, index) => !isRemoved(index));
  }

  loadedValues(): JsonValue[] {
    return this.members.loadedValues();
  }

  entries(): Iterable<[number, JsonValue]> {
    return this.#values().entries();
  }

  [Symbol.iterator](): Iterator<JsonValue> {
    return this.#values().values();
  }

  #values(): JsonValue[] {
    return this.members.openAll().map(({ value }) => value as JsonValue);
  }
}

export class TextObject extends LazyObject {
  readonly #members: TextMembers;
  /** After many searches. From then on members are added and removed here, since each removal from a list would move the rest. */
  #byName: Map<string, Member> | undefined;
  #searches = 0;

  constructor(members: TextMembers) {
    super();
    this.#members = members;
  }

  get members(): TextMembers {
    if (this.#byName !== undefined) this.#members.found = [...this.#byName.values()];
    return this.#members;
  }

  get size(): number {
    return this.#byName?.size ?? this.#members.all().length;
  }

  get(name: string): JsonValue | undefined {
    const member = this.#find(name);
    return member && this.#members.valueOf(member);
  }

  set(name: string, value: JsonValue): void {
    const member = this.#find(name);
    if (member !== undefined) member.value = value;
    else if (this.#byName !== undefined) this.#byName.set(name, addedMember(name, value));
    else this.#members.all().push(addedMember(name, value));
  }

  delete(name: string): void {
    const member = this.#find(name);
    if (this.#byName !== undefined) this.#byName.delete(name);
    else if (member !== undefined) this.#members.found = this.#members.all().filter((each) => each !== member);
  }

  clear(): void {
    this.#members.all().length = 0;
    this.#byName?.clear();
  }

  loadedValues(): JsonValue[] {
    return this.members.loadedValues();
  }

  entries(): [string, JsonValue][] {
    return this.members.openAll().map(({ name, value }) => [name as string, value as JsonValue]);
  }

  #find(name: string): Member | undefined {
    this.#searches += 1;
    if (this.#searches <= SEARCHES_MAX.value) return this.#search(name);
    this.#byName ??= new Map(this.#members.openAll().map((member) => [member.name as string, member]));
    return this.#byName.get(name);
  }

  /** Names are stored as `labelOf` prints them, so they are compared as bytes. */
  #search(name: string): Member | undefined {
    const members = this.#members;
    const label = Buffer.from(labelOf(name));
    for (let index = 0; ; index += 1) {
      const member = members.at(index);
      if (member === undefined) return undefined;
      if (member.name === undefined && hasLabel(members.text, member, label)) member.name = name;
      if (member.name === name) return member;
    }
  }
}

function hasLabel(text: Buffer, { start, valueStart }: Member, label: Buffer): boolean {
  if (valueStart - start !== label.length) return false;
  // Names of one length tend to differ at their ends.
  for (let at = label.length - 1; at > 0; at -= 1) if (text[start + at] !== label[at]) return false;
  return true;
}
