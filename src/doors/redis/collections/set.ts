/**
 * Sets. Packed: (text member)*, integers in their order while all members are integers, otherwise in the order in which
 * they were added. Large: 'd' entries, whose data is empty or a long member.
 */

import { ValueType } from '../keys/value.ts';
import { parseInteger } from '../protocol/request.ts';
import { Collection, type CollectionContext, type CollectionTraits, type LargePart } from './collection.ts';
import { memberSuffix, Order } from './element-keys.ts';
import { assertCanHold } from './gathering.ts';
import { byBytes, memberOf, memberTail, partOf, scanMembers, visitMembers } from './member-entries.ts';
import { NOT_FOUND } from './packed-elements.ts';
import { Encoding, packedTextBytes } from './payload.ts';

const TRAITS: CollectionTraits = {
  type: ValueType.set,
  order: Order.member,
  encoding: Encoding.intset,
  texts: 1,
  tailBytes: 0,
};
const MINUS = 0x2d;

export class RedisSet extends Collection {
  constructor(host: CollectionContext, slot: number, key: string, raw: Buffer | undefined) {
    super(host, slot, key, raw, TRAITS);
  }

  // ---- reading

  get count(): number {
    return this.large === undefined ? this.packed.count : this.large.count;
  }

  has(member: string): boolean {
    if (this.large !== undefined) return this.large.space.get(Order.member + memberSuffix(member)) !== undefined;
    return this.packed.find(member) !== NOT_FOUND;
  }

  visit(visit: (member: string) => boolean): void {
    if (this.large !== undefined) {
      visitMembers(this.large.space, 0, (suffix, data) => visit(memberOf(partOf(suffix), data, 0)));
      return;
    }
    for (const member of this.packed.texts()) if (!visit(member)) return;
  }

  members(): string[] {
    if (this.large === undefined) return this.packed.texts();
    assertCanHold(this);
    const list: string[] = [];
    this.visit((member) => list.push(member) > 0);
    return list;
  }

  /** Large sets: a step of SSCAN from a hash on; returns the hash to go on at, 0 at the end. */
  scanFrom(hash: number, count: number, visit: (member: string) => void): number {
    const { space } = this.large as LargePart;
    return scanMembers(space, hash, count, (suffix, data) => visit(memberOf(partOf(suffix), data, 0)));
  }

  /** The member at a place in the set's own order, 0 to count - 1. */
  at(rank: number): string {
    const { large } = this;
    if (large === undefined) return this.packed.text(this.packed.offsetOf(rank));
    const suffix = large.index.at(rank) as string;
    return memberOf(partOf(suffix), large.space.get(Order.member + suffix) as Buffer, 0);
  }

  // ---- changing

  /** True when it was not there. */
  add(member: string): boolean {
    const { packed } = this;
    if (!this.isLarge && packed.find(member) !== NOT_FOUND) return false;
    const large = this.largeFor(1, packedTextBytes(member));
    if (large === undefined) {
      this.#noteEncoding(member, packed.count + 1);
      packed.insert(this.encoding === Encoding.intset ? this.#offsetOfInteger(member) : packed.end, member);
      return true;
    }
    const suffix = memberSuffix(member);
    const key = Order.member + suffix;
    if (large.space.get(key) !== undefined) return false;
    this.#put(large, member, suffix);
    large.index.inserted(suffix);
    this.#noteEncoding(member, large.count);
    return true;
  }

  /** True when it was there. */
  delete(member: string): boolean {
    const { large } = this;
    if (large === undefined) {
      const at = this.packed.find(member);
      if (at !== NOT_FOUND) this.packed.remove(at);
      return at !== NOT_FOUND;
    }
    const suffix = memberSuffix(member);
    const key = Order.member + suffix;
    const data = large.space.get(key);
    if (data === undefined) return false;
    large.space.delete(key);
    large.bytes -= suffix.length + data.length;
    large.index.removed(suffix);
    return true;
  }

  /** Makes these the only members. They differ from each other. For new sets, and for SPOP of most members. */
  replace(members: Iterable<string>): void {
    const all = new Set(members);
    let bytes = 0;
    let count = 0;
    if (this.raw === undefined) this.encoding = Encoding.intset;
    for (const member of all) {
      bytes += packedTextBytes(member);
      count += 1;
      this.#noteEncoding(member, count);
    }
    if (this.large !== undefined || this.isPast(all.size, bytes)) this.#grow(all);
    else this.packed.replaceAll(this.encoding === Encoding.intset ? [...all].sort(byNumber) : all);
  }

  /** Of the first packed integer above `member`. Those of one sign are ordered by their lengths, then by their digits. */
  #offsetOfInteger(member: string): number {
    const { packed } = this;
    const sign = member.charCodeAt(0) === MINUS ? -1 : 1;
    for (let at = packed.start; at < packed.end; at = packed.next(at)) {
      const start = packed.textStart(at);
      const itsSign = packed.buffer[start] === MINUS ? -1 : 1;
      const order = itsSign - sign || sign * (packed.textEnd(at) - start - member.length || packed.compare(at, member));
      if (order > 0) return at;
    }
    return packed.end;
  }

  protected override unpack(): void {
    this.#grow(this.packed.texts());
  }

  #put(large: LargePart, member: string, suffix: string): void {
    const data = memberTail(member, partOf(suffix), 0);
    large.space.put(Order.member + suffix, data);
    large.bytes += suffix.length + data.length;
  }

  #grow(members: Iterable<string>): void {
    const large = this.restartLarge();
    const suffixes: string[] = [];
    for (const member of members) {
      const suffix = memberSuffix(member);
      this.#put(large, member, suffix);
      suffixes.push(suffix);
    }
    large.index.build(suffixes.sort(byBytes));
  }

  /** By the rules of Redis 7.2: intset, then listpack while small, then hashtable. */
  #noteEncoding(member: string, count: number): void {
    const { limits } = this;
    if (this.encoding === Encoding.intset) {
      if (isIntegerText(member)) {
        if (count > limits.setIntsetEntries_max) this.encoding = Encoding.hashtable;
        return;
      }
      this.encoding = Encoding.listpack;
    }
    if (count > limits.setListpackEntries_max || member.length > limits.setListpackValueBytes_max) {
      this.encoding = Encoding.hashtable;
    }
  }
}

/** A 64-bit integer in the one way of writing it. */
function isIntegerText(text: string): boolean {
  if (text.length === 0 || text.length > 20) return false;
  const bytes = Buffer.from(text, 'latin1');
  return parseInteger(bytes, 0, bytes.length) !== undefined;
}

function byNumber(a: string, b: string): number {
  const difference = Number(a) - Number(b);
  if (difference !== 0) return difference;
  return Number(BigInt(a) - BigInt(b));
}
