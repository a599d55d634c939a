/** The elements of a large collection, with what the metadata says of them. */
import type { Keyspace } from '../keys/keyspace.ts';
import { CountedIndex, type Weights } from './counted-index.ts';
import type { CountedTree } from './counted-tree.ts';
import { Order, OrderEnd } from './element-keys.ts';
import { ElementSpace } from './element-space.ts';
import { type Allocate, byKey, type Entry } from './entry-page.ts';
import { IndexTree } from './index-cache.ts';
import { MemberPages } from './member-pages.ts';
import { layoutOf, type PageLayout, readLayout } from './page-layout.ts';
import type { LargeHead } from './payload.ts';
import type { ScoreOrder } from './score-order.ts';
import { ScorePages } from './score-pages.ts';
import { SingleScores } from './single-scores.ts';

/** What the index has to know where an entry holds several elements. */
export interface Paging extends Weights {
  /** All entries lie between these, which the metadata has. */
  bounds(): readonly [floor: string, ceiling: string];
  /** Whether the bounds lead straight to the entries at the ends. Otherwise tombstones may lie between. */
  hasTightBounds(): boolean;
}

export class LargePart {
  readonly id: string;
  readonly space: ElementSpace;
  bytes: number;
  expiring: number;
  /** Of a list with packed pages, which sets it before `index` is used. */
  paging: Paging | undefined;
  /** A list has neither pages nor members here. */
  readonly layout: PageLayout;
  readonly members: MemberPages;
  readonly #keyspace: Keyspace;
  readonly #slot: number;
  readonly #order: string;
  readonly #head: LargeHead;
  /** The metadata that it was found by; undefined for a collection that is made now. */
  readonly #raw: Buffer | undefined;
  #tree: IndexTree | undefined;
  #counted: CountedTree | undefined;
  /** A short member takes a whole page into the log, and the page is held beside it. */
  readonly #allocate: Allocate = (bytes) => {
    const { logGrowth, pageVersions, transaction } = this.#keyspace;
    logGrowth.check(transaction, 2);
    return pageVersions.allocate(bytes);
  };

  /** `order`: what has ranks. */
  constructor(keyspace: Keyspace, slot: number, order: string, head: LargeHead, raw?: Buffer) {
    this.id = head.id;
    this.space = new ElementSpace(keyspace.transaction, slot, head.id);
    this.bytes = head.bytes;
    this.expiring = head.expiring;
    this.#keyspace = keyspace;
    this.#slot = slot;
    this.#order = order;
    this.#head = head;
    this.#raw = raw;
    const stored = raw === undefined || order === Order.position ? undefined : readLayout(raw);
    // The stale members of a sorted set are not among its count.
    this.layout = stored ?? layoutOf(0, head.count + (order === Order.score ? head.expiring : 0));
    this.members = new MemberPages(this.space, this.layout, this.#allocate);
  }

  get hasPages(): boolean {
    return this.layout.pages > 0;
  }

  get count(): number {
    return this.#order === Order.member ? this.members.count : (this.#counted ?? this.#head).count;
  }

  get levels(): number {
    return this.#order === Order.member && this.hasPages ? 0 : (this.#counted ?? this.#head).levels;
  }

  /** Of a list, or of another collection without pages. Most commands need none. */
  get index(): CountedIndex {
    if (this.#counted instanceof CountedIndex) return this.#counted;
    const { count, levels } = this.#head;
    const tree = this.#openTree();
    if (this.paging !== undefined) tree.narrow(...this.paging.bounds());
    const index = new CountedIndex(this.space, tree, this.#order, count, levels, this.paging);
    this.#counted = index;
    return index;
  }

  /** Of a sorted set. */
  get scores(): ScoreOrder {
    return this.hasPages ? this.#scorePages : new SingleScores(this.space, this.index);
  }

  get #scorePages(): ScorePages {
    if (this.#counted instanceof ScorePages) return this.#counted;
    const pages = new ScorePages(this.space, this.#openTree(), this.count, this.levels, this.layout, this.#allocate);
    this.#counted = pages;
    return pages;
  }

  #openTree(): IndexTree {
    const raw = this.#isWorthCaching ? this.#raw : undefined;
    this.#tree ??= raw === undefined ? new IndexTree(undefined) : this.#keyspace.indexes.open(this.#slot, this.id, raw);
    return this.#tree;
  }

  /** Without levels, a tree knows only the ends, which pages do not need. */
  get #isWorthCaching(): boolean {
    return this.levels > 0 || !(this.hasPages || this.paging?.hasTightBounds());
  }

  // ---- the members of a hash or set. Without pages they have an index, by which a node of 0.6 draws them.

  /** Returns the data that it had. */
  putMember(key: string, data: Buffer): Buffer | undefined {
    const before = this.members.put(key, data);
    this.bytes += before === undefined ? key.length + data.length : data.length - before.length;
    if (before === undefined && !this.hasPages) this.index.inserted(key);
    return before;
  }

  /** Returns the data that it had. */
  deleteMember(key: string): Buffer | undefined {
    const before = this.members.delete(key);
    if (before === undefined) return undefined;
    this.bytes -= key.length + before.length;
    if (!this.hasPages) this.index.removed(key);
    return before;
  }

  /** Where there are none yet. It sorts them. */
  fillMembers(entries: Entry[]): void {
    this.members.build(entries.sort(byKey));
    for (const { key, data } of entries) this.bytes += key.length + data.length;
    if (!this.hasPages) this.index.build(entries.map(({ key }) => key));
  }

  // ---- saving

  /** Moves a bounded part of a hash, set or sorted set of cluster version 6 into pages. */
  convertSome(): void {
    const isSorted = this.#order === Order.score;
    if (!this.hasPages) {
      if (isSorted) this.layout.scoreCursor = '';
      else if (this.levels > 0) this.space.deleteRange(Order.index, OrderEnd.index);
      // A sorted set counts the bytes of both its orders.
      this.members.beginConversion(isSorted ? this.bytes / 2 : this.bytes);
    }
    this.members.convertSome();
    if (this.layout.scoreCursor !== undefined) this.#scorePages.convertSome();
  }

  /** All that was changed is written, and `value` is the metadata from now on. */
  saved(value: Buffer): void {
    if (!this.#isWorthCaching) return;
    const { indexes } = this.#keyspace;
    if (this.#tree !== undefined) indexes.save(this.#slot, this.id, this.#tree, value);
    else if (this.#raw !== undefined) indexes.saveUntouched(this.#slot, this.id, this.#raw, value);
  }
}
