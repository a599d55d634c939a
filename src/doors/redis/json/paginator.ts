/**
 * Prints a document for storage, and checks its limits. Large arrays and objects are cut into pages between their members.
 * Each run is cut by itself, so a change never moves the borders of other pages; small neighbours are joined.
 */
import { threshold } from '../../../base/thresholds.ts';
import { replyError } from '../protocol/errors.ts';
import { isArray, type JsonArray, type JsonObject, type JsonValue } from './json-model.ts';
import { parseJson } from './json-parser.ts';
import { printScalar } from './json-printer.ts';
import { DOCUMENT_BYTES_MAX, DOCUMENT_DEPTH_MAX, DOCUMENT_VALUES_MAX, LimitText } from './limits.ts';
import { isPage, joinPages, labelOf, type Outline, type Page, type Part, totalsOf } from './outline.ts';
import type { NewPage, PageStore } from './page-store.ts';
import { PagedArray, PagedObject } from './paged-values.ts';
import { isInText, type TextArray, type TextObject } from './text-values.ts';

const PAGE_BYTES = threshold('redis.jsonPageBytes', 4_096, 4);
/** An array or object of up to so many pages stays inside a page of its parent. */
const INLINE_PAGES = 2;
/** A document of up to so many pages is stored as one text. */
const WHOLE_PAGES = 8;
const UNNUMBERED = -1;

type Plain = JsonValue[] | Map<string, JsonValue>;

/** Neighbouring members, each as its text with its name, or as an outline. */
interface Printed {
  readonly items: (string | Outline)[];
  readonly names: string[] | undefined;
  /** The count of values before each item, and after the last. */
  readonly marks: number[];
  /** Of the texts, with a comma for each. */
  length: number;
  hasOutline: boolean;
}

/** Serves for one document. */
export class Paginator {
  /** The characters that were printed. */
  length = 0;
  readonly #store: PageStore;
  readonly #added = new Map<Page, NewPage>();
  #values = 0;

  /** `store` has the pages that the document was read from, if any. */
  constructor(store: PageStore) {
    this.#store = store;
  }

  /** The whole text, or undefined when the document has gone to the store. Throws a ReplyError beyond the limits. */
  print(root: JsonValue): Buffer | undefined {
    const spliced = isInText(root) ? new Paginator(this.#store).#spliced(root) : undefined;
    if (spliced !== undefined) {
      this.length = spliced.length;
      return spliced;
    }
    const placed = this.#place(root, 0);
    if (typeof placed === 'string') {
      const text = Buffer.from(placed);
      checkLimits(text.length, this.#values);
      return text;
    }
    const { bytes, values } = totalsOf(placed);
    checkLimits(bytes, values);
    if (bytes <= WHOLE_PAGES * PAGE_BYTES.value) return joinPages(placed, (page) => this.#textOf(page));
    this.#store.update(placed, this.#added);
    return undefined;
  }

  /** The stored text with what has been opened printed anew. Undefined when it may need pages, for which every value has to be counted. */
  #spliced(root: TextArray | TextObject): Buffer | undefined {
    const parts: Buffer[] = [];
    if (!this.#splice(root, 0, parts)) return undefined;
    const text = Buffer.concat(parts);
    return text.length <= WHOLE_PAGES * PAGE_BYTES.value ? text : undefined;
  }

  #splice(container: TextArray | TextObject, depth: number, parts: Buffer[]): boolean {
    let printed = isArray(container) ? '[' : '{';
    let comma = '';
    for (const stretch of container.members.stretches()) {
      printed += comma;
      comma = ',';
      if (Buffer.isBuffer(stretch)) {
        parts.push(Buffer.from(printed), stretch);
        printed = '';
        continue;
      }
      const value = stretch.value as JsonValue;
      printed += labelOf(stretch.name);
      if (isInText(value)) {
        parts.push(Buffer.from(printed));
        printed = '';
        if (!this.#splice(value, depth + 1, parts)) return false;
        continue;
      }
      const placed = this.#place(value, depth + 1);
      if (typeof placed !== 'string' || this.length > WHOLE_PAGES * PAGE_BYTES.value) return false;
      printed += placed;
    }
    parts.push(Buffer.from(printed + (isArray(container) ? ']' : '}')));
    return true;
  }

  #place(value: JsonValue, depth: number): string | Outline {
    this.#values += 1;
    // A value that is shared by many places can be far larger in print than in memory.
    checkLimits(this.length, this.#values);
    const scalar = printScalar(value);
    if (scalar !== undefined) {
      this.length += scalar.length;
      return scalar;
    }
    if (depth === DOCUMENT_DEPTH_MAX) throw replyError(LimitText.depth);
    if (value instanceof PagedArray || value instanceof PagedObject) return this.#placeRuns(value, depth);
    const ends = isArray(value) ? '[]' : '{}';
    const printed = this.#printMembers(plainOf(value as JsonArray | JsonObject), depth);
    if (printed.hasOutline || printed.length > INLINE_PAGES * PAGE_BYTES.value)
      return { ends, parts: this.#cut(printed) };
    return ends.charAt(0) + printed.items.join(',') + ends.charAt(1);
  }

  #placeRuns(container: PagedArray | PagedObject, depth: number): string | Outline {
    const ends = container instanceof PagedArray ? '[]' : '{}';
    const parts: Part[] = [];
    for (const { part, members } of container.runs) {
      const page = part !== undefined && isPage(part) ? part : undefined;
      if (members === undefined) {
        this.#values += page?.[3] ?? 0;
        this.#append(parts, part as Part, ends);
      } else
        for (const each of this.#reuse(page, this.#cut(this.#printMembers(members, depth))))
          this.#append(parts, each, ends);
    }
    const [first] = parts;
    if (first === undefined) return ends;
    if (parts.length > 1 || !isPage(first) || first[2] > PAGE_BYTES.value) return { ends, parts };
    const text = this.#textOf(first);
    this.#added.delete(first);
    return ends.charAt(0) + text + ends.charAt(1);
  }

  #printMembers(members: Plain, depth: number): Printed {
    const names = Array.isArray(members) ? undefined : [...members.keys()];
    const printed: Printed = { items: [], names, marks: [this.#values], length: 0, hasOutline: false };
    for (const member of members.values()) {
      const name = names?.[printed.items.length];
      const label = labelOf(name);
      this.length += label.length;
      const placed = this.#place(member, depth + 1);
      printed.marks.push(this.#values);
      if (typeof placed === 'string') {
        printed.items.push(label + placed);
        printed.length += label.length + placed.length + 1;
      } else {
        printed.items.push(name === undefined ? placed : { ...placed, name });
        printed.hasOutline = true;
      }
    }
    return printed;
  }

  /** A member that is longer than a page gets one of its own, so that its neighbours are changed without it. */
  #cut({ items, names, marks, length }: Printed): Part[] {
    const size = PAGE_BYTES.value;
    const parts: Part[] = [];
    let [first, filled, left] = [0, 0, length];
    const endPage = (end: number): void => {
      if (end > first) {
        const content = { text: items.slice(first, end).join(','), names: names?.slice(first, end) };
        parts.push(this.#newPage(content, end - first, (marks[end] as number) - (marks[first] as number)));
      }
      first = end;
      filled = 0;
    };
    for (let at = 0; at < items.length; at += 1) {
      const item = items[at] as string | Outline;
      if (typeof item !== 'string' || item.length > size) endPage(at);
      if (typeof item === 'string') {
        filled += item.length + 1;
        left -= item.length + 1;
        if (item.length > size || (filled >= size && left >= size / 2)) endPage(at + 1);
      } else {
        parts.push(item);
        first = at + 1;
      }
    }
    endPage(items.length);
    return parts;
  }

  /** Puts the stored page in the place of a new one with the same text. */
  #reuse(stored: Page | undefined, parts: Part[]): Part[] {
    if (stored === undefined) return parts;
    const same = parts.find((part) => isPage(part) && this.#textOf(part) === this.#store.text(stored));
    this.#added.delete(same as Page);
    return parts.map((part) => (part === same ? stored : part));
  }

  /** Joins two pages that fit into one. */
  #append(parts: Part[], part: Part, ends: Outline['ends']): void {
    const last = parts.at(-1);
    if (last === undefined || !isPage(last) || !isPage(part) || last[2] + part[2] >= PAGE_BYTES.value) {
      parts.push(part);
      return;
    }
    const text = `${this.#textOf(last)},${this.#textOf(part)}`;
    const names = ends === '[]' ? undefined : [...this.#namesOf(last), ...this.#namesOf(part)];
    this.#added.delete(last);
    this.#added.delete(part);
    parts[parts.length - 1] = this.#newPage({ text, names }, last[1] + part[1], last[3] + part[3]);
  }

  #newPage(content: NewPage, members: number, values: number): Page {
    const page: Page = [UNNUMBERED, members, Buffer.byteLength(content.text), values];
    this.#added.set(page, content);
    return page;
  }

  #textOf(page: Page): string {
    return this.#added.get(page)?.text ?? this.#store.text(page);
  }

  #namesOf(page: Page): Iterable<string> {
    return this.#added.get(page)?.names ?? (parseJson(`{${this.#store.text(page)}}`) as Map<string, JsonValue>).keys();
  }
}

function plainOf(container: JsonArray | JsonObject): Plain {
  if (Array.isArray(container) || container instanceof Map) return container;
  return isArray(container) ? [...container] : new Map(container.entries());
}

function checkLimits(bytes: number, values: number): void {
  if (values > DOCUMENT_VALUES_MAX) throw replyError(LimitText.values);
  if (bytes > DOCUMENT_BYTES_MAX) throw replyError(LimitText.bytes);
}
