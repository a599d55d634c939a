/**
 * Hashes. Packed: (text field, text value[, expire_ms u64])*, in the order in which fields were added; the moments only
 * with ValueFlag.fieldsExpire. Large: members (member-pages.ts) with the data of hash-fields.ts.
 *
 * A field whose time has come is not there for any reader. In a small hash the next write drops it; in a large one the
 * background does (expiry.ts), and counts and picks leave it out until then.
 */

import { hasFlag, ValueFlag, ValueType } from '../keys/value.ts';
import { Collection, type CollectionContext, type CollectionTraits } from './collection.ts';
import { memberSuffix, Order } from './element-keys.ts';
import type { Entry } from './entry-page.ts';
import {
  endMoment,
  expiredEnd,
  expiryElement,
  fieldOf,
  packField,
  suffixOfExpiry,
  unpackField,
} from './hash-fields.ts';
import type { LargePart } from './large-part.ts';
import type { Draw } from './member-pages.ts';
import { NOT_FOUND, PackedElements, type Slice } from './packed-elements.ts';
import { Encoding, nextExpiryOf, packedTextBytes, putText, readMoment, writeMoment } from './payload.ts';

export interface Field {
  value: string;
  expire_ms: number;
}

/** Returns false to end. */
export type FieldVisitor = (field: string, value: Slice, expire_ms: number) => boolean;

const MOMENT_BYTES = 8;
const PICK_ATTEMPTS = 20;

const TRAITS: CollectionTraits = {
  type: ValueType.hash,
  order: Order.member,
  encoding: Encoding.listpack,
  texts: 2,
  tailBytes: 0,
};
const TIMED_TRAITS: CollectionTraits = { ...TRAITS, tailBytes: MOMENT_BYTES };

export class RedisHash extends Collection {
  /** Packed fields that had expired when it was opened, and were left out. */
  #expired = 0;

  constructor(host: CollectionContext, slot: number, key: string, raw: Buffer | undefined) {
    super(host, slot, key, raw, raw !== undefined && hasFlag(raw, ValueFlag.fieldsExpire) ? TIMED_TRAITS : TRAITS);
    if (raw === undefined || this.isLarge || this.#isAlive(nextExpiryOf(raw))) return;
    for (const at of this.packed.offsets().reverse()) {
      if (this.#isAlive(this.#momentAt(at))) continue;
      this.packed.remove(at);
      this.#expired += 1;
    }
  }

  get #now_ms(): number {
    return this.keyspace.now_ms;
  }

  #isAlive(expire_ms: number): boolean {
    return expire_ms === 0 || expire_ms > this.#now_ms;
  }

  // ---- reading

  /** Number of fields that are there. */
  get count(): number {
    const { large } = this;
    if (large === undefined) return this.packed.count;
    if (large.expiring === 0) return large.count;
    return large.count - large.space.count(Order.expiry, expiredEnd(this.#now_ms));
  }

  /** The field's value and moment; undefined when it is not there. */
  find(field: string): { value: Slice; expire_ms: number } | undefined {
    if (this.large !== undefined) {
      const data = this.large.members.get(memberSuffix(field));
      if (data === undefined) return undefined;
      const { expire_ms, valueAt } = unpackField(data);
      if (!this.#isAlive(expire_ms)) return undefined;
      return { value: { buffer: data, start: valueAt, end: data.length }, expire_ms };
    }
    const { packed } = this;
    const at = packed.find(field);
    return at === NOT_FOUND ? undefined : { value: packed.slice(packed.textEnd(at)), expire_ms: this.#momentAt(at) };
  }

  #momentAt(at: number): number {
    const { packed } = this;
    return packed.tailBytes === 0 ? 0 : readMoment(packed.buffer, packed.next(at) - MOMENT_BYTES);
  }

  get(field: string): string | undefined {
    const found = this.find(field);
    return found === undefined ? undefined : found.value.buffer.latin1Slice(found.value.start, found.value.end);
  }

  has(field: string): boolean {
    return this.find(field) !== undefined;
  }

  /** Visits the fields that are there. */
  visit(visit: FieldVisitor): void {
    if (this.large !== undefined) {
      this.large.members.visit((suffix, data) => {
        const { expire_ms, valueAt } = unpackField(data);
        if (!this.#isAlive(expire_ms)) return true;
        return visit(fieldOf(suffix, data), { buffer: data, start: valueAt, end: data.length }, expire_ms);
      });
      return;
    }
    const { packed } = this;
    for (let at = packed.start; at < packed.end; at = packed.next(at)) {
      if (!visit(packed.text(at), packed.slice(packed.textEnd(at)), this.#momentAt(at))) return;
    }
  }

  /** Large hashes: a step of HSCAN from a hash on; returns the hash to go on at, 0 at the end. */
  scanFrom(hash: number, count: number, visit: (field: string, value: Slice) => void): number {
    return (this.large as LargePart).members.scanFrom(hash, count, (suffix, data) => {
      const { expire_ms, valueAt } = unpackField(data);
      if (this.#isAlive(expire_ms)) visit(fieldOf(suffix, data), { buffer: data, start: valueAt, end: data.length });
    });
  }

  /** Whether so many calls of `pick` are likely to end without a walk over all fields. `count` is this hash's. */
  picksDirectly(picks: number, count: number): boolean {
    return this.large !== undefined && picks * (1 - count / this.large.count) ** PICK_ATTEMPTS < 1;
  }

  /** Some field, each as likely as any other. Undefined when all have expired. */
  pick(below: Draw): { field: string; value: Slice } | undefined {
    const { large } = this;
    // Fields that have expired are drawn as well, and drawn again; when most have, the rest is counted out.
    for (let attempt = 0; large !== undefined && attempt < PICK_ATTEMPTS; attempt += 1) {
      const { key: suffix, data } = large.members.pick(below);
      const { expire_ms, valueAt } = unpackField(data);
      if (!this.#isAlive(expire_ms)) continue;
      return { field: fieldOf(suffix, data), value: { buffer: data, start: valueAt, end: data.length } };
    }
    let rest = below(Math.max(1, this.count));
    let found: { field: string; value: Slice } | undefined;
    this.visit((field, value) => {
      if (rest === 0) found = { field, value };
      rest -= 1;
      return found === undefined;
    });
    return found;
  }

  // ---- changing

  /** Sets a field; `expire_ms` 0: for ever. True when it was not there. */
  set(field: string, value: string, expire_ms: number): boolean {
    this.#noteEncoding(field, value);
    if (this.large !== undefined) return this.#setLarge(this.large, field, value, expire_ms);
    if (expire_ms !== 0 && this.packed.tailBytes === 0) this.#pack(this.#fields(), MOMENT_BYTES);
    const { packed } = this;
    const at = packed.find(field);
    const isNew = at === NOT_FOUND;
    const count = packed.count + (isNew ? 1 : 0);
    const others = packed.bytes - (isNew ? 0 : packed.next(at) - at) - (count - 1) * packed.tailBytes;
    if (count > this.limits.hashListpackEntries_max) this.encoding = Encoding.hashtable;
    if (this.isPast(count, others + packedTextBytes(field) + packedTextBytes(value))) {
      this.unpack();
      return this.set(field, value, expire_ms);
    }
    if (isNew) this.#append(field, value, expire_ms);
    else this.#putMoment(packed.replaceText(packed.textEnd(at), value), expire_ms);
    return isNew;
  }

  #append(field: string, value: string, expire_ms: number): void {
    const { packed } = this;
    const valueAt = packed.insert(packed.end, field, packedTextBytes(value) + packed.tailBytes);
    this.#putMoment(putText(packed.buffer, valueAt, value), expire_ms);
  }

  #putMoment(offset: number, expire_ms: number): void {
    if (this.packed.tailBytes !== 0) writeMoment(this.packed.buffer, offset, expire_ms);
  }

  /** Sets all fields of a new hash. */
  replace(fields: Map<string, Field>): void {
    let bytes = 0;
    for (const [field, { value }] of fields) {
      this.#noteEncoding(field, value);
      bytes += packedTextBytes(field) + packedTextBytes(value);
    }
    if (fields.size > this.limits.hashListpackEntries_max) this.encoding = Encoding.hashtable;
    if (this.isPast(fields.size, bytes)) this.#grow(fields);
    else this.#pack(fields, [...fields.values()].some(({ expire_ms }) => expire_ms !== 0) ? MOMENT_BYTES : 0);
  }

  /** Removes a field. True when it was there. */
  delete(field: string): boolean {
    const { large } = this;
    if (large === undefined) {
      const at = this.packed.find(field);
      if (at !== NOT_FOUND) this.packed.remove(at);
      return at !== NOT_FOUND;
    }
    return this.#deleteLarge(large, memberSuffix(field));
  }

  /** Removes up to `limit` fields of a large hash whose time has come; of a small one all. The number removed. */
  removeExpired(limit: number): number {
    const { large } = this;
    if (large === undefined) return this.#expired;
    const keys: string[] = [];
    large.space.scan(Order.expiry, expiredEnd(this.#now_ms), false, (key) => keys.push(key) < limit);
    for (const suffix of keys.map(suffixOfExpiry)) this.#deleteLarge(large, suffix);
    // More may follow, and the search for them passes over a deleted range in one step.
    if (keys.length === limit) large.space.deleteRange(Order.expiry, `${keys.at(-1)}\0`);
    return keys.length;
  }

  #setLarge(large: LargePart, field: string, value: string, expire_ms: number): boolean {
    const suffix = memberSuffix(field);
    const before = large.putMember(suffix, packField(field, suffix, value, expire_ms));
    const before_ms = before === undefined ? 0 : unpackField(before).expire_ms;
    this.#changeMoment(suffix, before_ms, expire_ms);
    if (before === undefined && large.count > this.limits.hashListpackEntries_max) this.encoding = Encoding.hashtable;
    return before === undefined || !this.#isAlive(before_ms);
  }

  /** True when the field was there, and had not expired. */
  #deleteLarge(large: LargePart, suffix: string): boolean {
    const data = large.deleteMember(suffix);
    if (data === undefined) return false;
    const { expire_ms } = unpackField(data);
    this.#changeMoment(suffix, expire_ms, 0);
    return this.#isAlive(expire_ms);
  }

  #changeMoment(suffix: string, before_ms: number, after_ms: number): void {
    const large = this.large as LargePart;
    if (before_ms === after_ms) return;
    if (before_ms !== 0) {
      large.space.delete(expiryElement(before_ms, suffix));
      large.expiring -= 1;
    }
    if (after_ms !== 0) {
      large.space.put(expiryElement(after_ms, suffix), Buffer.alloc(0));
      large.expiring += 1;
    }
  }

  #noteEncoding(field: string, value: string): void {
    const limit = this.limits.hashListpackValueBytes_max;
    if (field.length > limit || value.length > limit) this.encoding = Encoding.hashtable;
  }

  #fields(): Map<string, Field> {
    const { packed } = this;
    return new Map(
      packed
        .offsets()
        .map((at) => [packed.text(at), { value: packed.text(packed.textEnd(at)), expire_ms: this.#momentAt(at) }]),
    );
  }

  #pack(fields: Map<string, Field>, tailBytes: number): void {
    this.packed = new PackedElements(undefined, TRAITS.texts, tailBytes);
    for (const [field, { value, expire_ms }] of fields) this.#append(field, value, expire_ms);
  }

  protected override unpack(): void {
    this.#grow(this.#fields());
  }

  #grow(fields: Map<string, Field>): void {
    const large = this.startLarge();
    const entries: Entry[] = [];
    for (const [field, { value, expire_ms }] of fields) {
      const key = memberSuffix(field);
      entries.push({ key, data: packField(field, key, value, expire_ms) });
      this.#changeMoment(key, 0, expire_ms);
    }
    large.fillMembers(entries);
  }

  // ---- saving

  override save(): void {
    if (!this.isLarge && this.packed.tailBytes !== 0 && this.nextExpiry_ms() === 0) this.#pack(this.#fields(), 0);
    super.save();
  }

  protected override nextExpiry_ms(): number {
    const { large, packed } = this;
    if (large !== undefined) return large.expiring === 0 ? 0 : endMoment(large.space, false);
    if (packed.tailBytes === 0) return 0;
    let next_ms = 0;
    for (let at = packed.start; at < packed.end; at = packed.next(at)) {
      const expire_ms = this.#momentAt(at);
      if (expire_ms !== 0 && (next_ms === 0 || expire_ms < next_ms)) next_ms = expire_ms;
    }
    return next_ms;
  }
}
