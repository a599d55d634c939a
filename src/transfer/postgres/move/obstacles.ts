/** What keeps a move from beginning, and what its user has to know beforehand. Pure. */
import { counted } from '../../../base/count.ts';
import type { Relation } from './relations.ts';
import type { SourceFacts, TargetFacts } from './survey.ts';

/** The first that tells how much WAL a slot may still retain. */
export const OLDEST_SOURCE = 13;
/** From this version on, the first logical slot raises `wal_level` by itself. */
const RAISES_WAL_LEVEL = 19;

/** All names are given, since the user has to mend each. */
const naming = (names: readonly string[], text: (list: string) => string): string | false =>
  names.length > 0 && text(names.join(', '));
const told = (lines: readonly (string | false)[]): string[] => lines.filter((line) => line !== false);

export function obstacles(source: SourceFacts, target: TargetFacts): string[] {
  return told([...ofServers(source, target), ...ofRights(source, target), ...ofTables(source)]);
}

function ofServers(source: SourceFacts, target: TargetFacts): (string | false)[] {
  const needed = 1 + target.copyWorkers;
  return [
    source.isStandby && 'the source is a standby. Name its primary.',
    source.walLevel !== 'logical' &&
      !(source.walLevel === 'replica' && source.version >= RAISES_WAL_LEVEL) &&
      `the source's wal_level is ${source.walLevel}. Set it to logical, and restart the source.`,
    source.trustsAnyStandby &&
      "the source's synchronous_standby_names has *, so the move would confirm or hold up commits in place of a standby. List the standbys by name.",
    source.freeSlots < needed &&
      `the source has ${counted(source.freeSlots, 'free replication slot')}, and the move needs ${needed}. Raise max_replication_slots.`,
    source.freeSenders < needed &&
      `the source has ${counted(source.freeSenders, 'free WAL sender')}, and the move needs ${needed}. Raise max_wal_senders.`,
    (target.freeWorkers < 2 || target.copyWorkers < 1) &&
      'the target has too few workers for a subscription. Raise max_logical_replication_workers or max_sync_workers_per_subscription.',
    naming(
      source.extensions.filter((name) => !target.extensions.includes(name)),
      (list) => `the target lacks extensions: ${list}. Install them on every node.`,
    ),
  ];
}

function ofRights(source: SourceFacts, target: TargetFacts): (string | false)[] {
  const user = `the source's user ${source.user}`;
  return [
    !target.isSuperuser && `the target's user ${target.user} is no superuser. Name one in --to.`,
    !source.mayReplicate && `${user} may not replicate. Give it REPLICATION.`,
    !source.mayPublish && `${user} may not create a publication. Grant it CREATE on the database.`,
    naming(source.notOwned, (list) => `${user} does not own ${list}. Make it a member of the owners' roles.`),
    naming(
      source.unreadable,
      (list) => `${user} cannot read all of ${list}. Grant it SELECT, and BYPASSRLS where rows are hidden.`,
    ),
    source.unreadableLargeObjects > 0 &&
      `${user} cannot read ${counted(source.unreadableLargeObjects, 'large object')}. Make it a member of the owners' roles.`,
  ];
}

function ofTables(source: SourceFacts): (string | false)[] {
  return [
    naming(
      source.withoutIdentity,
      (list) =>
        `no replica identity in ${list}, so a publication would make the source refuse UPDATE and DELETE there. Add a primary key, or run ALTER TABLE ... REPLICA IDENTITY FULL.`,
    ),
    naming(
      source.withGeneratedIdentity,
      (list) =>
        `a generated column is part of the replica identity of ${list}. Run ALTER TABLE ... REPLICA IDENTITY USING INDEX with a unique index of other columns.`,
    ),
    naming(
      source.withoutEquality,
      (list) =>
        `changed rows of ${list} cannot be found, since a column has a type without equality, such as json. Add a primary key.`,
    ),
    naming(
      source.withReplicaTriggers,
      (list) =>
        `triggers of ${list} are enabled ALWAYS or for REPLICA, and would fire again for each copied row. Run ALTER TABLE ... ENABLE TRIGGER for the time of the move.`,
    ),
    naming(
      source.withBrokenChecks,
      (list) => `rows of ${list} break a check that is NOT VALID, and cannot be copied. Mend them, or drop the check.`,
    ),
  ];
}

export function remarks(source: SourceFacts, relations: readonly Relation[]): string[] {
  const labels = (is: (relation: Relation) => boolean): string[] => relations.filter(is).map(({ label }) => label);
  return told([
    naming(
      labels(({ kind, canFollow, filter }) => kind === 'table' && !canFollow && filter === null),
      (list) => `unlogged tables cannot follow, and are copied at the cutover; a failover empties them: ${list}`,
    ),
    naming(
      labels(({ kind, filter }) => kind === 'table' && filter !== null),
      (list) => `tables of extensions are copied at the cutover: ${list}`,
    ),
    source.largeObjects > 0 &&
      `large objects cannot follow, and are copied at the cutover: the source has ${source.largeObjects}`,
    naming(
      labels(({ kind }) => kind === 'view'),
      (list) => `materialized views cannot follow, and are computed anew at the cutover: ${list}`,
    ),
    naming(source.tablespaces, (list) => `tablespaces are left out, and their tables go to the default one: ${list}`),
    naming(source.publications, (list) => `publications are left out: ${list}`),
    naming(source.subscriptions, (list) => `subscriptions are left out: ${list}`),
    source.hasStatementTimeout &&
      `the statement_timeout of ${source.user} also ends the copy of a large table. Run ALTER ROLE ... SET statement_timeout = 0.`,
    !source.hasWalLimit &&
      'the source has no max_slot_wal_keep_size, so a move that stalls or is forgotten can fill its disk',
    'changes of the schema do not follow. Avoid them until the cutover, or make each in the target first.',
  ]);
}
