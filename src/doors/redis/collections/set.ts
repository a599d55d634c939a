/**
 * Sets. Packed: (text member)*, integers in their order while all members are integers, otherwise in the order in which
 * they were added. Large: members (member-pages.ts), whose data is empty or a long member.
 */

import { ValueType } from '../keys/value.ts';
import { parseInteger } from '../protocol/request.ts';
import { Collection, type CollectionContext, type CollectionTraits } from './collection.ts';
import { memberSuffix, Order } from './element-keys.ts';
import type { Entry } from './entry-page.ts';
import { assertCanHold } from './gathering.ts';
import type { LargePart } from './large-part.ts';
import { memberOfSuffix, memberTail, partOf } from './member-entries.ts';
import type { Draw } from './member-pages.ts';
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
    if (this.large !== undefined) return this.large.members.get(memberSuffix(member)) !== undefined;
    return this.packed.find(member) !== NOT_FOUND;
  }

  visit(visit: (member: string) => boolean): void {
    if (this.large !== undefined) {
      this.large.members.visit((suffix, data) => visit(memberOfSuffix(suffix, data, 0)));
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
    return (this.large as LargePart).members.scanFrom(hash, count, (suffix, data) =>
      visit(memberOfSuffix(suffix, data, 0)),
    );
  }

  /** Some member, each as likely as any other. */
  pick(below: Draw): string {
    if (this.large === undefined) return this.packed.text(this.packed.offsetOf(below(this.count)));
    const { key, data } = this.large.members.pick(below);
    return memberOfSuffix(key, data, 0);
  }

  /** So many different members, in random order. For a small part of them: the same may be drawn again. */
  pickDistinct(count: number, below: Draw): string[] {
    assertCanHold(this, count);
    const picked = new Set<string>();
    while (picked.size < count) picked.add(this.pick(below));
    return [...picked];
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
    const { key, data } = entryOf(member);
    if (large.members.get(key) !== undefined) return false;
    large.putMember(key, data);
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
    return large.deleteMember(memberSuffix(member)) !== undefined;
  }

  /** Makes these the only members. They differ from each other. For new sets, and for SPOP of most members. */
  replace(members: Iterable<string>): void {
    const all = [...members];
    let bytes = 0;
    let count = 0;
    if (this.raw === undefined) this.encoding = Encoding.intset;
    for (const member of all) {
      bytes += packedTextBytes(member);
      count += 1;
      this.#noteEncoding(member, count);
    }
    if (this.large !== undefined || this.isPast(all.length, bytes)) this.#grow(all);
    else this.packed.replaceAll(this.encoding === Encoding.intset ? all.sort(byNumber) : all);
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

  #grow(members: Iterable<string>): void {
    this.restartLarge().fillMembers(Array.from(members, entryOf));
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

function entryOf(member: string): Entry {
  const key = memberSuffix(member);
  return { key, data: memberTail(member, partOf(key), 0) };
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
