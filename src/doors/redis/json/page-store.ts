/**
 * The entries of a document in pages, as one command sees them.
 *
 *   'o'               -> the outline (outline.ts)
 *   'p' | number u32  -> a page
 *   'f' | group u32   -> the filters (name-filter.ts) of the 16 pages from 16 * group on; only those of objects have a meaning
 *
 * In the large head (payload.ts), `count` is the number of pages and `bytes` the length of the whole text.
 * Changes stay here until `flush`, so a command can still fail after them.
 */
import { assert } from '../../../base/assert.ts';
import type { ElementSpace } from '../collections/element-space.ts';
import { numberedKey, numberOfKey } from '../collections/large-value.ts';
import { FILTER_BYTES, filterOf, hasBits } from './name-filter.ts';
import { joinPages, type Outline, type Page, totalsOf } from './outline.ts';

const OUTLINE_KEY = 'o';
const GROUP_PAGES = 16;
/** A command that has read so many pages will probably read most. */
const WIDE_PAGES = 8;
const EMPTY = Buffer.alloc(0);

const pageKey = (number: number): string => numberedKey('p', number);
const groupKey = (group: number): string => numberedKey('f', group);
const groupOf = (number: number): number => Math.floor(number / GROUP_PAGES);

/** What a page holds that is not stored yet. */
export interface NewPage {
  readonly text: string;
  /** Undefined in an array. */
  readonly names: readonly string[] | undefined;
}

export class PageStore {
  /** Undefined for a new document. */
  readonly #space: ElementSpace | undefined;
  /** Undefined stands for a deletion. */
  readonly #changes = new Map<string, Buffer | undefined>();
  readonly #texts = new Map<number, string>();
  readonly #groups: Buffer[] = [];
  #outline: Outline = { ends: '[]', parts: [] };
  #outlineText = '';

  constructor(space?: ElementSpace) {
    this.#space = space;
    if (space === undefined) return;
    this.#outlineText = present(space.get(OUTLINE_KEY)).toString();
    this.#outline = JSON.parse(this.#outlineText) as Outline;
  }

  get outline(): Outline {
    return this.#outline;
  }

  get outlineLength(): number {
    return this.#outlineText.length;
  }

  text([number]: Page): string {
    if (this.#texts.size === WIDE_PAGES && !this.#texts.has(number))
      this.#space?.fetch(() => totalsOf(this.#outline).pages.map(([each]) => pageKey(each)));
    const text = this.#texts.get(number) ?? present(this.#space?.get(pageKey(number))).toString();
    this.#texts.set(number, text);
    return text;
  }

  /** Of a document without changes. */
  wholeText(): Buffer {
    const pages = new Map<number, Buffer>();
    this.#space?.scan('p', 'q', false, (key, page) => pages.set(numberOfKey(key), page).size > 0);
    return joinPages(this.#outline, ([number]) => present(pages.get(number)));
  }

  /** False if the page of an object surely lacks the name with these bits. */
  mayHold([number]: Page, bits: readonly number[]): boolean {
    return hasBits(this.#filters(groupOf(number)), (number % GROUP_PAGES) * FILTER_BYTES, bits);
  }

  #filters(group: number): Buffer {
    this.#groups[group] ??= this.#space?.get(groupKey(group)) ?? EMPTY;
    return this.#groups[group];
  }

  /** Gives the new pages of `outline` the lowest free numbers, and drops the pages that it no longer has. */
  update(outline: Outline, added: ReadonlyMap<Page, NewPage>): void {
    const used = new Set<number>();
    for (const page of totalsOf(outline).pages) if (!added.has(page)) used.add(page[0]);
    let number = 0;
    for (const [page, { text, names }] of added) {
      while (used.has(number)) number += 1;
      used.add(number);
      page[0] = number;
      this.#texts.set(number, text);
      this.#changes.set(pageKey(number), Buffer.from(text));
      if (names !== undefined) this.#setFilter(number, filterOf(names));
    }
    this.#dropAllBut(used);
    const text = JSON.stringify(outline);
    if (text !== this.#outlineText) this.#changes.set(OUTLINE_KEY, Buffer.from(text));
    this.#outline = outline;
    this.#outlineText = text;
  }

  #setFilter(number: number, filter: Buffer): void {
    const group = groupOf(number);
    const start = (number % GROUP_PAGES) * FILTER_BYTES;
    const before = this.#filters(group);
    if (filter.equals(before.subarray(start, start + FILTER_BYTES))) return;
    const filters = Buffer.concat([before], Math.max(before.length, start + FILTER_BYTES));
    filter.copy(filters, start);
    this.#groups[group] = filters;
    this.#changes.set(groupKey(group), filters);
  }

  #dropAllBut(used: ReadonlySet<number>): void {
    let usedGroups: Set<number> | undefined;
    for (const [number] of totalsOf(this.#outline).pages) {
      if (used.has(number)) continue;
      this.#changes.set(pageKey(number), undefined);
      usedGroups ??= new Set([...used].map(groupOf));
      if (usedGroups.has(groupOf(number))) continue;
      this.#groups[groupOf(number)] = EMPTY;
      this.#changes.set(groupKey(groupOf(number)), undefined);
    }
  }

  flush(space: ElementSpace): void {
    for (const [key, value] of this.#changes) {
      if (value === undefined) space.delete(key);
      else space.put(key, value);
    }
  }
}

function present(entry: Buffer | undefined): Buffer {
  assert(entry !== undefined, 'a document has its outline and its pages');
  return entry;
}
