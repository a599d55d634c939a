/** The handler of the catalog's section: the requests of each group, and those about groups, databases and moves. */

import { type CatalogRecords, CatalogRefusal } from '../../cluster/catalog/catalog.ts';
import type { Rewrite } from '../feed/feed-rules.ts';
import { FIRST_GROUP, type GroupId, type GroupRecord, groupKey, readGroup, type Voter } from '../group/group-record.ts';
import { changeGroup, type GroupRequest } from '../group/group-rules.ts';
import { ownSettingsOf, withOwnSettings } from '../group/setting-rules.ts';
import type { ServerFacts } from '../group/successor.ts';
import {
  DATABASE_PREFIX,
  type DatabaseEntry,
  GROUPS_MAX,
  lastMove,
  MOVE_KEY,
  type Move,
  openMove,
  readDatabase,
  readDatabases,
  readGroups,
} from './directory.ts';
import { applyReport, cancelMove, type MoveReport } from './move-rules.ts';

/** An entry as its sender has seen it. */
export type Seen = readonly [name: string, stamp: number];

export type DirectoryRequest =
  | MoveReport
  /** `firstHas`: the databases of the first group, whose names are not listed while it is the only one. */
  | { readonly type: 'add-group'; readonly voters: readonly Voter[]; readonly firstHas: readonly string[] }
  | ({ readonly type: 'begin-move'; readonly firstHas: readonly string[] } & Pick<
      Move,
      'database' | 'oid' | 'from' | 'voters' | 'bytes' | 'isForced'
    >)
  | { readonly type: 'cancel-move' }
  /** In a standby cluster (feed-rules.ts). It is void unless it makes that version of the section. */
  | { readonly type: 'follow'; readonly version: number; readonly changes: readonly Rewrite[] }
  /** Changes nothing. As a fenced change, it is answered when no node acts on an older phase. */
  | { readonly type: 'announce-move' }
  /** Before a database is made. Answered with the group that has the name. */
  | { readonly type: 'reserve-name'; readonly name: string; readonly group: GroupId }
  /** From a group's primary: what it has beside its entries, which reserved ones it has, and which it has not. */
  | {
      readonly type: 'list-databases';
      readonly group: GroupId;
      readonly added: readonly string[];
      readonly made?: readonly Seen[];
      readonly gone?: readonly Seen[];
    };

export function changeDirectory(
  request: DirectoryRequest | (GroupRequest & { readonly group?: GroupId }),
  records: CatalogRecords,
  factsOf?: (group: GroupId) => ServerFacts,
): GroupId | null {
  switch (request.type) {
    case 'add-group': {
      const id = newGroupId(records, request.firstHas);
      const formed = changeGroup(null, { type: 'form', voters: request.voters }, records.now_ms);
      const first = readGroup(records);
      const added = { ...accepted(formed), settings: first?.settings ?? {} } as GroupRecord;
      records.put(groupKey(id), withOwnSettings(added, first ? ownSettingsOf(first) : []));
      return id;
    }
    case 'begin-move': {
      const { type: _type, firstHas, ...plan } = request;
      const to = newGroupId(records, firstHas);
      if (readDatabase(records, plan.database)?.group !== plan.from)
        throw new CatalogRefusal(`the database "${plan.database}" is no longer in group ${plan.from}`);
      records.put(MOVE_KEY, { ...plan, to, phase: 'copying', attempt: 0, cleaned: [], problem: '' } satisfies Move);
      return to;
    }
    case 'follow':
      for (const [key, record] of request.version === records.nextVersion ? request.changes : []) {
        if (record === null) records.delete(key);
        else records.put(key, record);
      }
      return null;
    case 'cancel-move':
      return accepted(cancelMove(records));
    case 'announce-move':
      if (openMove(records) !== null) records.put(MOVE_KEY, lastMove(records));
      return null;
    case 'move-report':
      applyReport(records, request);
      return null;
    case 'reserve-name': {
      const { name, group } = request;
      if (openMove(records)?.to === group) refuseDuringMove(records);
      refuseHidden([name]);
      const owner = readDatabase(records, name)?.group ?? group;
      if (owner === group) putDatabase(records, name, { group, reservedAt_ms: records.now_ms });
      return owner;
    }
    case 'list-databases': {
      const { group, added, made = [], gone = [] } = request;
      const isCurrent = ([name, stamp]: Seen): boolean => readDatabase(records, name)?.stamp === stamp;
      for (const name of added) if (readDatabase(records, name) === undefined) putDatabase(records, name, { group });
      for (const [name] of made.filter(isCurrent)) putDatabase(records, name, { group });
      for (const [name] of gone.filter(isCurrent)) records.delete(DATABASE_PREFIX + name);
      return null;
    }
    default: {
      const { group = FIRST_GROUP } = request;
      const before = readGroup(records, group);
      const after: GroupRecord | null = accepted(changeGroup(before, request, records.now_ms, factsOf?.(group)));
      if (after !== before) records.put(groupKey(group), after);
      return null;
    }
  }
}

/** No id is given twice: a node that was away may have the folder of an abandoned group. */
function newGroupId(records: CatalogRecords, firstHas: readonly string[]): GroupId {
  refuseDuringMove(records);
  const { length } = readGroups(records);
  if (length >= GROUPS_MAX) throw new CatalogRefusal(`a cluster has at most ${GROUPS_MAX} groups`);
  if (length === 1) {
    for (const name of readDatabases(records).keys()) records.delete(DATABASE_PREFIX + name);
    for (const name of firstHas) putDatabase(records, name, { group: FIRST_GROUP });
  }
  refuseHidden([...readDatabases(records).keys()]);
  return nextGroupId(records);
}

export function nextGroupId(records: CatalogRecords): GroupId {
  return FIRST_GROUP + records.nextId('group');
}

function refuseDuringMove(records: CatalogRecords): void {
  const move = openMove(records);
  if (move !== null) throw new CatalogRefusal(`the database "${move.database}" is being moved`);
}

/** Gateways take such a name for a standard database of a group. */
function refuseHidden(names: readonly string[]): void {
  const hidden = names.find((name) => /^(postgres|template1)@[1-9]\d*$/.test(name));
  if (hidden !== undefined)
    throw new CatalogRefusal(`with several groups, "${hidden}" names a group's own database; rename yours`);
}

function putDatabase(records: CatalogRecords, name: string, entry: Omit<DatabaseEntry, 'stamp'>): void {
  records.put(DATABASE_PREFIX + name, { ...entry, stamp: records.nextVersion });
}

function accepted<T>(result: T | string): T {
  if (typeof result === 'string') throw new CatalogRefusal(result);
  return result;
}
