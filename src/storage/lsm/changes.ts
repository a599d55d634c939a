/** The changes of a write, in the order that a file needs. */
import type { StoreChange } from '../ordered-store.ts';
import { TableChanges } from '../overlay/table-changes.ts';

/** Each key once, as its last change has it. */
export function ascending(changes: Iterable<StoreChange>): Iterable<StoreChange> {
  if (changes instanceof TableChanges) {
    if (changes.parts.length === 1) return changes;
    return interleaved(changes.parts.map((part) => new TableChanges([part])[Symbol.iterator]()));
  }
  const sorted = [...changes].sort(byKey);
  return sorted.filter(({ key }, at) => key !== sorted[at + 1]?.key);
}

export function byKey(a: { readonly key: string }, b: { readonly key: string }): number {
  return a.key < b.key ? -1 : a.key > b.key ? 1 : 0;
}

/** Tablets have no key in common, and take turns once for each space. */
function* interleaved(parts: readonly Iterator<StoreChange, undefined>[]): Generator<StoreChange> {
  const heads = parts.flatMap((rest) => {
    const change = rest.next().value;
    return change === undefined ? [] : [{ key: change.key, change, rest }];
  });
  for (let head = heads.sort(byKey).shift(); head !== undefined; head = heads.sort(byKey).shift()) {
    const end = heads[0]?.key;
    let change: StoreChange | undefined = head.change;
    do {
      yield change;
      change = head.rest.next().value;
    } while (change !== undefined && (end === undefined || change.key < end));
    if (change !== undefined) heads.push({ key: change.key, change, rest: head.rest });
  }
}

export interface ChangeSize {
  readonly count: number;
  /** Of keys and values, rather more than less. */
  readonly bytes: number;
}

export function sizeOf(changes: TableChanges | readonly StoreChange[]): ChangeSize {
  const sizes =
    changes instanceof TableChanges
      ? changes.parts.map(({ table }) => ({ count: table.size, bytes: table.copyBytes }))
      : changes.map(({ key, from, to }) => ({ count: 1, bytes: key.length + to - from }));
  return sizes.reduce((sum, { count, bytes }) => ({ count: sum.count + count, bytes: sum.bytes + bytes }), {
    count: 0,
    bytes: 0,
  });
}
