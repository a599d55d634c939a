/** Statements that are sent only when others have been asked: those that make a tablespace or a subscription, or name a database of any group. */
import { GROUP_DATABASE, LEAVING } from '../../../postgres-rules/names.ts';
import type { PoolContext } from '../pool/pool-context.ts';
import { checkTablespace } from '../pool/tablespace-check.ts';
import type { GroupId, PostgresDirectory } from '../servers.ts';
import {
  databaseElsewhere,
  databaseMoves,
  nameNotReserved,
  nameOfGroup,
  nameOfMove,
  nameTaken,
  noTablespace,
} from '../session/refusals.ts';
import type { Effects } from '../sql/statement-effects.ts';
import { ensureTrigger } from '../subscription-keeper.ts';

const STANDARD = /^(postgres|template[01])$/;

/** What has to be asked about, as a text that tells it from other questions; null for nothing. */
export function subjectOf(directory: PostgresDirectory | null, effects: Effects): string | null {
  const { tablespace, databases, newDatabases, subscribes } = effects;
  const namesDatabase = databases.length + newDatabases.length > 0 && hasGroups(directory);
  if (tablespace === null && !namesDatabase && !subscribes) return null;
  return JSON.stringify([tablespace, databases, newDatabases, subscribes]);
}

/** Resolves with the statement that fails in its place; null when it may run. */
export async function vet(
  host: PoolContext,
  directory: PostgresDirectory | null,
  group: GroupId,
  database: string,
  { tablespace, databases, newDatabases, subscribes }: Effects,
): Promise<string | null> {
  if (subscribes) await ensureTrigger(host, database);
  if (tablespace !== null) {
    if (directory?.moving) return noTablespace('a database is being moved');
    const problem = await new Promise<string>((done) => checkTablespace(host, tablespace, hasGroups(directory), done));
    if (problem !== '') return noTablespace(problem);
  }
  if (!hasGroups(directory)) return null;
  for (const name of databases.filter((each) => !STANDARD.test(each))) {
    if (directory.moving?.database === name) return databaseMoves();
    const owner = directory.listedIn(name) ?? group;
    if (owner !== group) return databaseElsewhere(owner);
  }
  for (const name of newDatabases.filter((each) => !STANDARD.test(each))) {
    if (GROUP_DATABASE.test(name)) return nameOfGroup();
    if (name === LEAVING) return nameOfMove();
    const owner = await directory.reserve(name, group).catch(() => null);
    if (owner !== group) return owner === null ? nameNotReserved() : nameTaken(owner);
  }
  return null;
}

function hasGroups(directory: PostgresDirectory | null): directory is PostgresDirectory {
  return directory !== null && (directory.all.length > 1 || directory.moving !== null);
}
