/**
 * What hashes, sets, sorted sets and lists have in common: a metadata value that holds either all elements, packed, or
 * an id below which each element is an entry of its own. Only a list puts several into one (list-pages.ts).
 *
 *   open (the type's own function) -> read, change -> save once
 *
 * Invariants:
 *  1. A collection without elements is not there: `save` removes its key.
 *  2. Small collections become large when they pass a limit, at the change that passes it; never the other way round.
 *  3. All changes of a large collection but its metadata are written at once; nothing is right before `save`.
 *  4. The counted index counts the elements of the order that the type names, all of them.
 */

import type { Keyspace } from '../keys/keyspace.ts';
import { expireOf, hasFlag, headerBytes, ValueFlag, type ValueType, writeHeader } from '../keys/value.ts';
import { COPY_BYTES_MAX } from './copy.ts';
import { CountedIndex, type Weights } from './counted-index.ts';
import { ElementSpace } from './element-space.ts';
import { IndexTree } from './index-cache.ts';
import type { CollectionLimits } from './limits.ts';
import { PackedElements } from './packed-elements.ts';
import {
  type Encoding,
  encodingOfCollection,
  headBytes,
  LARGE_BYTES,
  type LargeHead,
  readLargeHead,
  writeHead,
  writeLargeHead,
} from './payload.ts';

export interface CollectionContext {
  readonly keyspace: Keyspace;
  readonly limits: CollectionLimits;
}

/** Tidying walks over the whole collection, which is not worth it for less than this part. */
const DEFERRED_PART_MIN = 1 / 512;
/** To read so many bytes costs as much as to visit an element. */
const VISIT_BYTES = 1_024;

/** What the index has to know where an entry holds several elements. */
export interface Paging extends Weights {
  /** All entries lie between these, which the metadata has. */
  bounds(): readonly [floor: string, ceiling: string];
  /** Whether the bounds lead straight to the entries at the ends. Otherwise tombstones may lie between. */
  hasTightBounds(): boolean;
}

/** The elements of a large collection. */
export class LargePart {
  readonly id: string;
  readonly space: ElementSpace;
  bytes: number;
  expiring: number;
  /** Of a list with packed pages, which sets it before `index` is used. */
  paging: Paging | undefined;
  readonly #keyspace: Keyspace;
  readonly #slot: number;
  readonly #order: string;
  readonly #head: LargeHead;
  /** The metadata that it was found by; undefined for a collection that is made now. */
  readonly #raw: Buffer | undefined;
  #tree: IndexTree | undefined;
  #index: CountedIndex | undefined;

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
  }

  get count(): number {
    return this.#index === undefined ? this.#head.count : this.#index.count;
  }

  get levels(): number {
    return this.#index === undefined ? this.#head.levels : this.#index.levels;
  }

  /** Most commands need none. */
  get index(): CountedIndex {
    if (this.#index !== undefined) return this.#index;
    const { id, count, levels } = this.#head;
    const raw = this.#raw;
    const { paging } = this;
    const isCached = raw !== undefined && this.#isWorthCaching;
    this.#tree = isCached ? this.#keyspace.indexes.open(this.#slot, id, raw) : new IndexTree(undefined);
    if (paging !== undefined) this.#tree.narrow(...paging.bounds());
    this.#index = new CountedIndex(this.space, this.#tree, this.#order, count, levels, paging);
    return this.#index;
  }

  /** Without levels, a tree knows only the ends. */
  get #isWorthCaching(): boolean {
    return this.levels > 0 || !this.paging?.hasTightBounds();
  }

  /** All that was changed is written, and `value` is the metadata from now on. */
  saved(value: Buffer): void {
    if (!this.#isWorthCaching) return;
    const { indexes } = this.#keyspace;
    if (this.#tree !== undefined) indexes.save(this.#slot, this.id, this.#tree, value);
    else if (this.#raw !== undefined) indexes.saveUntouched(this.#slot, this.id, this.#raw, value);
  }
}

export interface CollectionTraits {
  readonly type: ValueType;
  /** What the counted index counts. */
  readonly order: string;
  /** Of a new collection. */
  readonly encoding: Encoding;
  /** What a packed element is made of. */
  readonly texts: 1 | 2;
  readonly tailBytes: number;
}

export abstract class Collection {
  readonly slot: number;
  readonly key: string;
  expire_ms: number;
  protected readonly keyspace: Keyspace;
  protected readonly limits: CollectionLimits;
  protected encoding: Encoding;
  /** The metadata value as it was read; undefined for a collection that is new. */
  protected readonly raw: Buffer | undefined;
  protected large: LargePart | undefined;
  /** Means nothing once it is large, except in a list. */
  protected packed: PackedElements;
  readonly #traits: CollectionTraits;

  protected constructor(
    host: CollectionContext,
    slot: number,
    key: string,
    raw: Buffer | undefined,
    traits: CollectionTraits,
  ) {
    this.slot = slot;
    this.key = key;
    this.keyspace = host.keyspace;
    this.limits = host.limits;
    this.raw = raw;
    this.#traits = traits;
    this.packed = new PackedElements(raw, traits.texts, traits.tailBytes);
    this.expire_ms = raw === undefined ? 0 : expireOf(raw);
    this.encoding = raw === undefined ? traits.encoding : encodingOfCollection(raw);
    if (raw !== undefined && hasFlag(raw, ValueFlag.elementsOutside)) {
      this.large = new LargePart(host.keyspace, slot, traits.order, readLargeHead(raw), raw);
    }
  }

  /** When the background has work here; 0: never. One that is being tidied goes behind the others that are due. */
  protected nextExpiry_ms(): number {
    return this.large !== undefined && this.large.expiring > 0 ? this.keyspace.now_ms : 0;
  }

  /** Whether the work on so many elements is left to the background. */
  protected defers({ count, bytes }: LargePart, elements: number, visits_max: number): boolean {
    return elements * (1 + bytes / count / VISIT_BYTES) > visits_max && elements >= count * DEFERRED_PART_MIN;
  }

  get isLarge(): boolean {
    return this.large !== undefined;
  }

  /** Sum of the elements' bytes, roughly what they take on disk. */
  get bytes(): number {
    return this.large === undefined ? this.packed.bytes : this.large.bytes;
  }

  protected isPast(count: number, bytes: number): boolean {
    return count > this.limits.packedEntries_max || bytes > this.limits.packedBytes_max;
  }

  /** The large part, which is made now if the packed elements would pass a limit with these more. */
  protected largeFor(moreElements: number, moreBytes: number): LargePart | undefined {
    const { packed } = this;
    if (this.large === undefined && this.isPast(packed.count + moreElements, packed.bytes + moreBytes)) this.unpack();
    return this.large;
  }

  /** Moves the packed elements to a large part. */
  protected abstract unpack(): void;

  /** Whether `kept` elements of a large collection are better written anew than the others removed one by one. */
  protected isCheaperAnew(kept: number): boolean {
    const { large } = this;
    if (large === undefined || kept >= large.count - kept) return false;
    return large.bytes * (kept / large.count) < COPY_BYTES_MAX;
  }

  /** Makes this collection a large one without elements, which the caller then puts in. */
  protected startLarge(): LargePart {
    const id = this.keyspace.newCollectionId(this.slot);
    this.large = new LargePart(this.keyspace, this.slot, this.#traits.order, {
      id,
      count: 0,
      bytes: 0,
      levels: 0,
      expiring: 0,
    });
    return this.large;
  }

  /** Forgets all elements of a large collection, which the background removes, for a new start with others. */
  protected restartLarge(): LargePart {
    const before = this.large;
    const after = this.startLarge();
    // What the metadata names now is reclaimed when the metadata names another.
    if (before !== undefined && !this.#isStored(before)) this.keyspace.discard(this.slot, before.id);
    return after;
  }

  #isStored(part: LargePart): boolean {
    const { raw } = this;
    return raw !== undefined && hasFlag(raw, ValueFlag.elementsOutside) && readLargeHead(raw).id === part.id;
  }

  protected get isEmpty(): boolean {
    return (this.large === undefined ? this.packed.bytes : this.large.count) === 0;
  }

  /** A buffer for the metadata of a large collection, whose first `headEnd` bytes the caller fills. */
  protected largeValue(headEnd: number): Buffer {
    return Buffer.allocUnsafe(headEnd);
  }

  /** Writes the metadata, or removes the key when no element is left. */
  save(): void {
    const { keyspace, large } = this;
    if (this.isEmpty) {
      if (large !== undefined && !this.#isStored(large)) keyspace.discard(this.slot, large.id);
      if (this.raw !== undefined) keyspace.remove(this.slot, this.key);
      return;
    }
    const value = this.#metadata();
    large?.saved(value);
    keyspace.put(this.slot, this.key, value, this.expire_ms);
  }

  /** In place of `save`, after a change that clients cannot see: it fails no WATCH and tells nobody. */
  protected saveQuietly(): void {
    this.keyspace.amendTo(this.slot, this.key, this.#metadata());
  }

  #metadata(): Buffer {
    const { keyspace, large } = this;
    const next_ms = this.nextExpiry_ms();
    const header = headerBytes(this.expire_ms);
    const at = header + headBytes(next_ms);
    const flags = (large === undefined ? 0 : ValueFlag.elementsOutside) | (next_ms === 0 ? 0 : ValueFlag.fieldsExpire);
    const value = large === undefined ? this.packed.toValue(at) : this.largeValue(at + LARGE_BYTES);
    const { term, sequence } = keyspace.transaction;
    writeHeader(value, this.#traits.type, flags, term, sequence, this.expire_ms);
    writeHead(value, header, this.encoding, next_ms);
    if (large !== undefined) {
      const { id, count, bytes, levels, expiring } = large;
      writeLargeHead(value, at, { id, count, bytes, levels, expiring });
    }
    return value;
  }
}
