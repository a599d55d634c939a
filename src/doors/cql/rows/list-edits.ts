/**
 * Changes of lists by index or by value are about the elements that were there before the write, as in Cassandra. Where the changes of a
 * write share their stamp these are done first, and removals after assignments: so no element comes back, and no place is meant that
 * another element has taken meanwhile.
 */
import { assert } from '../../../base/assert.ts';
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { CollectionChange, RowChange, RowMutation, RowWrite, SetAtIndex } from './commands.ts';
import type { Holding } from './holding.ts';
import { rowKey } from './layout.ts';
import { findValues, hasPlace, type ListPlaces } from './list-places.ts';

export function hasListEdits({ changes }: RowMutation): boolean {
  return changes.some(editsList);
}

/** Removals by value become removals of places, which are added to `places`. */
export function listEditsFirst(
  transaction: Transaction,
  mutations: readonly RowMutation[],
  places: ListPlaces,
  holding: Holding,
): RowMutation[] {
  const assignments: RowMutation[] = [];
  const removals: RowMutation[] = [];
  const others = mutations.map((mutation) => {
    const changes = mutation.changes.map((change) => {
      if (change.kind !== 'upsert' || !editsList(change)) return change;
      const row = rowKey(mutation.partition, change.clustering);
      const edits = change.collections
        .filter(isEdit)
        .flatMap((each) => byPlace(transaction, row, each, places, holding));
      const only = (isRemoval: boolean): RowMutation => {
        const collections = edits.filter(({ value }) => (value === null) === isRemoval);
        return { ...mutation, changes: [{ ...change, marker: false, columns: [], values: [], collections }] };
      };
      assignments.push(only(false));
      removals.push(only(true));
      return { ...change, collections: change.collections.filter((each) => !isEdit(each)) };
    });
    return { ...mutation, changes };
  });
  return [...assignments, ...removals, ...others];
}

/** Without the changes at indexes that a list does not have; the same object if there are none. */
export function withoutMissingIndexes(transaction: Transaction, write: RowWrite): RowWrite {
  if (!write.mutations.some(hasListEdits)) return write;
  let isWhole = true;
  const mutations = write.mutations.map((mutation) => {
    const changes = mutation.changes.map((change) => {
      if (change.kind !== 'upsert') return change;
      const row = rowKey(mutation.partition, change.clustering);
      const collections = change.collections.filter(
        (each) => each.kind !== 'setIndex' || hasPlace(transaction, row, each),
      );
      isWhole &&= collections.length === change.collections.length;
      return { ...change, collections };
    });
    return { ...mutation, changes };
  });
  return isWhole ? write : { ...write, mutations };
}

function editsList(change: RowChange): boolean {
  return change.kind === 'upsert' && change.collections.some(isEdit);
}

function isEdit({ kind }: CollectionChange): boolean {
  return kind === 'setIndex' || kind === 'removeValues';
}

function byPlace(
  transaction: Transaction,
  row: ByteKey,
  change: CollectionChange,
  places: ListPlaces,
  holding: Holding,
): SetAtIndex[] {
  if (change.kind === 'setIndex') return [change];
  assert(change.kind === 'removeValues', 'lists are edited by index or by value');
  return findValues(transaction, row, change, holding).map((key) => {
    const removal: SetAtIndex = { kind: 'setIndex', column: change.column, index: -1, value: null };
    places.set(removal, key);
    return removal;
  });
}
