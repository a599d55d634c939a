/**
 * The documents that have any of some terms, for a stretch of refs. The entries of one term are nearly in the order of refs, so a
 * stretch is read with one seek for each term.
 */
import { assert } from '../../../base/assert.ts';
import { afterPrefix } from '../keys/key-layout.ts';
import type { TrustedPlace } from './document-reader.ts';
import type { WordForm } from './query.ts';

export interface TermGroup {
  readonly terms: readonly string[];
  /** Of a word: that of each term. */
  readonly forms: readonly WordForm[] | undefined;
  /** The most that it adds to a score. */
  readonly ceiling: number;
}

export interface Member {
  readonly ref: string;
  /** The sum of those of its groups. */
  ceiling: number;
  /** The last of its groups. Undefined when only its record tells whether it has any. */
  group: TermGroup | undefined;
  /** Those whose terms it has. Undefined as `group` is. */
  readonly forms: WordForm[] | undefined;
}

export interface TermWindow {
  readonly members: Member[];
  /** Every member is before this. Undefined: no document is behind them. */
  readonly end: string | undefined;
}

/** It begins at the ref `from`, and ends where a term has had `width` entries. */
export function windowOf(place: TrustedPlace, groups: readonly TermGroup[], from: string, width: number): TermWindow {
  const { part, keyspace } = place;
  const members = new Map<string, Member>();
  let end: string | undefined;
  for (const group of groups)
    for (const [at, term] of group.terms.entries()) {
      const [start, form] = [part.entries + term, group.forms?.[at]];
      let left = width;
      keyspace.transaction.scan(start + from, end === undefined ? afterPrefix(start) : start + end, false, (entry) => {
        const ref = entry.slice(start.length, -1);
        if (left <= 0 && ref > from) {
          end = ref;
          return false;
        }
        left -= 1;
        const member = members.get(ref);
        if (member === undefined) members.set(ref, { ref, ceiling: group.ceiling, group, forms: form ? [form] : [] });
        else {
          if (member.group !== group) member.ceiling += group.ceiling;
          member.group = group;
          if (form !== undefined) member.forms?.push(form);
        }
        return true;
      });
    }
  assert(end === undefined || end > from, 'a window of refs is not empty');
  const misplaced = startsSortedBehind(end ?? '').filter((ref) => part.record(keyspace.transaction, ref) !== undefined);
  for (const ref of [...place.due, ...misplaced])
    members.set(ref, { ref, ceiling: Number.POSITIVE_INFINITY, group: undefined, forms: undefined });
  return { members: [...members.values()].filter(({ ref }) => ref >= from && (end === undefined || ref < end)), end };
}

/** An entry ends with the length of its ref. That puts the entries of these refs behind `end`, though they are before it. */
function startsSortedBehind(end: string): string[] {
  const starts: string[] = [];
  for (let length = 0; length < end.length; length += 1)
    if (length >= end.charCodeAt(length)) starts.push(end.slice(0, length));
  return starts;
}
