/** The groups in a cluster that is recovered from the survivors of a lost majority (group/recovery.ts). */
import type { CatalogRecords } from '../../cluster/catalog/catalog-store.ts';
import type { NodeId } from '../../cluster/view.ts';
import { FIRST_GROUP, groupKey, readGroup } from '../group/group-record.ts';
import { recoveredGroup, survivingServers } from '../group/recovery.ts';
import { DATABASE_PREFIX, MOVE_KEY, openMove, readDatabases, readGroups } from './directory.ts';
import { nextGroupId } from './directory-rules.ts';
import { cancelMove, giveToNewGroup } from './move-rules.ts';

/** `lastGroup`: the highest that a survivor has a folder of, which may be all that is left of a database. */
export function recoverGroups(records: CatalogRecords, survivors: readonly NodeId[], lastGroup = FIRST_GROUP): void {
  for (let id = FIRST_GROUP; id < lastGroup;) id = nextGroupId(records);
  const survives = (id: number): boolean => {
    const record = readGroup(records, id);
    return record !== null && survivingServers(record, survivors).length > 0;
  };
  const begun = openMove(records);
  if (begun !== null) {
    const kept = { ...begun, keepsCopies: true } as const;
    if (begun.phase === 'splitting' && survives(begun.to) && !survives(begun.from)) giveToNewGroup(records, kept);
    else records.put(MOVE_KEY, kept);
  }
  // Refused where the new group has the database already.
  cancelMove(records);
  for (const [id, before] of readGroups(records)) {
    const after = recoveredGroup(before, survivors, records.now_ms);
    if (after === null) records.delete(groupKey(id));
    else records.put(groupKey(id), readGroup(records) === null ? { ...after, hasLostRoles: true } : after);
  }
  for (const [name, { group }] of readDatabases(records)) {
    if (readGroup(records, group) === null) records.delete(DATABASE_PREFIX + name);
  }
  // A lost group has no duties. The first one is formed anew, and does them.
  const move = openMove(records);
  const isLost = (id: number): boolean => id !== FIRST_GROUP && readGroup(records, id) === null;
  if (move === null) return;
  if (isLost(move.phase === 'releasing' ? move.from : move.to)) {
    records.put(MOVE_KEY, { ...move, phase: 'cancelled', problem: 'its group was lost' });
  } else if (isLost(move.from)) records.put(MOVE_KEY, { ...move, cleaned: [move.from] });
}
