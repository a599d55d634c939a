/** Everything that is tried before a move changes anything. */
import { FolkmootError } from '../../../base/errors.ts';
import { listed } from '../../../base/listed.ts';
import { differences } from '../database-facts.ts';
import type { Move } from './move.ts';
import { OLDEST_SOURCE, obstacles, remarks } from './obstacles.ts';
import { heldBy, type Relation, readRelations } from './relations.ts';
import { planRoles } from './roles.ts';
import { databaseScript, ownStatements, readSchema } from './schema.ts';
import type { TargetStanding } from './standing.ts';
import { trySubscribing } from './subscription.ts';
import { surveySource, versionOf } from './survey.ts';

/** Resolves with the tables to publish. */
export async function check(move: Move, standing: TargetStanding): Promise<Relation[]> {
  const { source, print } = move;
  const version = await versionOf(source);
  if (version < OLDEST_SOURCE) {
    const text = `the source is PostgreSQL ${version}, and a move needs ${OLDEST_SOURCE} or newer`;
    throw new FolkmootError('BAD_REQUEST', text, 'Import a file of pg_dump instead.');
  }
  const relations = await readRelations(source);
  const facts = await surveySource(source);
  refuse(move, obstacles(facts, standing.facts));
  if (standing.facts.hasDatabase) refuse(move, await obstaclesOfDatabase(move, standing));
  // Shows that pg_dump is there, is new enough, and may read all.
  await readSchema(source);
  const roles = await planRoles(move);
  if (roles.clashes.length > 0 && !move.isForced) {
    refuse(move, [
      `these roles are superusers in the cluster but not in the source, so their members and functions would gain rights: ${listed(roles.clashes)}. Rename them on one side, or add --force.`,
    ]);
  }
  await trySubscribing(move);
  for (const remark of [...roles.remarks, ...remarks(facts, relations)]) print(`note: ${remark}`);
  return relations.filter(({ canFollow }) => canFollow);
}

async function obstaclesOfDatabase(move: Move, { subscription }: TargetStanding): Promise<string[]> {
  const { target, isForced, print } = move;
  if (subscription !== undefined) {
    return [`the target has the subscription of a move from ${subscription.source}. Abandon that move.`];
  }
  const held = await heldBy(target);
  if (held.length > 0) {
    return [`the target is not empty: it has ${listed(held)}. Unless its move is finished, name a new database.`];
  }
  const found = await ownStatements(target, target.name).then(
    async (statements) => differences(await databaseScript(move), statements, 'source'),
    (error: Error) => [`the databases cannot be compared: ${error.message}`],
  );
  for (const difference of found) print(`${isForced ? 'warning' : 'difference'}: ${difference}`);
  if (found.length === 0 || isForced) return [];
  return ['the target differs from the source. Name a database that does not exist, or add --force.'];
}

function refuse({ source, print }: Move, found: readonly string[]): void {
  for (const obstacle of found) print(`obstacle: ${obstacle}`);
  if (found.length === 0) return;
  throw new FolkmootError(
    'CONFLICT',
    `${source.label} cannot be moved, and nothing was changed`,
    'Remove the obstacles above, and run the command again.',
  );
}
