/** What 'd' entries of hashes, sets and sorted sets have in common: which member they are about. */
import { HASH_BYTES, isStandIn, noteSuffix } from './element-keys.ts';
import { NO_BYTES } from './entry-page.ts';

/** Data of `fixed` bytes, then the member when it does not fit into the key. */
export function memberTail(member: string, part: string, fixed: number): Buffer {
  if (!isStandIn(part)) return fixed === 0 ? NO_BYTES : Buffer.allocUnsafe(fixed);
  const data = Buffer.allocUnsafe(fixed + member.length);
  data.latin1Write(member, fixed);
  return data;
}

/** The member of an entry whose key part is `part` and whose data has `fixed` bytes before the member. */
export function memberOf(part: string, data: Buffer, fixed: number): string {
  return isStandIn(part) ? data.latin1Slice(fixed) : part;
}

/** As `memberOf`, for an entry of the order of hashes. */
export function memberOfSuffix(suffix: string, data: Buffer, fixed: number): string {
  const member = memberOf(partOf(suffix), data, fixed);
  noteSuffix(member, suffix);
  return member;
}

/** The key part of a 'd' entry: member or stand-in. */
export function partOf(suffix: string): string {
  return suffix.slice(HASH_BYTES);
}

export function byBytes(a: string, b: string): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}
