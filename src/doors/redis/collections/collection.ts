/**
 * What hashes, sets, sorted sets and lists have in common: a metadata value that holds either all elements, packed, or
 * an id below which they lie in pages (large-part.ts).
 *
 *   open (the type's own function) -> read, change -> save once
 *
 * Invariants:
 *  1. A collection without elements is not there: `save` removes its key.
 *  2. Small collections become large when they pass a limit, at the change that passes it; never the other way round.
 *  3. All changes of a large collection but its metadata are written at once; nothing is right before `save`.
 *  4. Hashes, sets and sorted sets get pages from cluster version 7 on. One that has none is converted a little with each `save`.
 */

import { ClusterVersion } from '../../../cluster/cluster-version.ts';
import type { Keyspace } from '../keys/keyspace.ts';
import { expireOf, hasFlag, headerBytes, ValueFlag, ValueType, writeHeader } from '../keys/value.ts';
import { COPY_BYTES_MAX } from './copy.ts';
import { LargePart } from './large-part.ts';
import type { CollectionLimits } from './limits.ts';
import { PackedElements } from './packed-elements.ts';
import { valueWithLayout } from './page-layout.ts';
import {
  type Encoding,
  encodingOfCollection,
  headBytes,
  LARGE_BYTES,
  readLargeHead,
  writeHead,
  writeLargeHead,
} from './payload.ts';

export interface CollectionContext {
  readonly keyspace: Keyspace;
  readonly limits: CollectionLimits;
  /** Left out by whoever makes no collection: the form of those that it changes then stays. */
  hasVersion?(version: ClusterVersion): boolean;
}

/** Tidying walks over the whole collection, which is not worth it for less than this part. */
const DEFERRED_PART_MIN = 1 / 512;
/** The usual size of the page that a random element lies in. */
const CHANGED_PAGE_BYTES = 768;
/** To read so many bytes costs as much as to visit an element. */
const VISIT_BYTES = 1_024;

export interface CollectionTraits {
  readonly type: ValueType;
  /** What has ranks. */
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
  readonly #host: CollectionContext;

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
    this.#host = host;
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

  /** Counts what removing or writing so many elements logs, in each of so many orders. Throws if a command may not hold that. */
  willChange(count: number, orders = 1): void {
    const { bytes, large } = this;
    const pages = large === undefined ? 0 : Math.min(count, large.layout.pages);
    const total = large?.count ?? this.packed.count;
    this.keyspace.written.write(
      orders * count,
      (bytes * count) / Math.max(1, total) + orders * pages * CHANGED_PAGE_BYTES,
    );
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
    if (this.#getsPages) this.large.layout.pages = 1;
    return this.large;
  }

  get #getsPages(): boolean {
    return this.#traits.type !== ValueType.list && this.#host.hasVersion?.(ClusterVersion.v0_7) === true;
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
    return valueWithLayout(headEnd, (this.large as LargePart).layout);
  }

  /** Writes the metadata, or removes the key when no element is left. */
  save(): void {
    const { keyspace, large } = this;
    if (this.isEmpty) {
      if (large !== undefined && !this.#isStored(large)) keyspace.discard(this.slot, large.id);
      if (this.raw !== undefined) keyspace.remove(this.slot, this.key);
      return;
    }
    if (large !== undefined && this.#getsPages) large.convertSome();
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
