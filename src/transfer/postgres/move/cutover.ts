/**
 * The end of a move. It succeeds only if the source did not change from its beginning to its end, and the target then holds the same.
 * Until that is known it removes nothing, so after a refusal the move goes on. It writes to the target only once the followed tables are
 * equal, so that it does not overwrite a database which clients have begun to use.
 */
import { hash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { counted } from '../../../base/count.ts';
import { FolkmootError } from '../../../base/errors.ts';
import { listed } from '../../../base/listed.ts';
import { type Content, differingContents, LARGE_OBJECTS, queriesOf } from './contents.ts';
import { type Move, type MoveRecord, START_ANEW, writeRecord } from './move.ts';
import { bringRoles } from './preparation.ts';
import { isCopied, readProgress } from './progress.ts';
import { type Relation, readRelations, shapeDifferences } from './relations.ts';
import { copyUnfollowed, refreshViews, setSequences } from './remainder.ts';
import { removeFromSource, removeFromTarget } from './removal.ts';
import { differingObjects, readSchema, tryReadingSchema } from './schema.ts';
import type { Side } from './side.ts';
import { readStanding } from './standing.ts';
import type { Subscription } from './subscription.ts';
import { caughtUp, refuseWriters, stillWritten, unfinished } from './write-watch.ts';

/** The source is watched for so long before the comparison, which would be wasted on one that is written to. */
const QUIET_MS = 1_000;

/** The source's relations by how they get into the target, and the queries for their contents. */
interface Parts {
  readonly all: readonly Relation[];
  readonly unfollowed: readonly Relation[];
  readonly sequences: readonly Relation[];
  readonly views: readonly Relation[];
  readonly followedQueries: readonly string[];
  /** The sequences come first. */
  readonly otherQueries: readonly string[];
}

/** Safe to repeat. */
export async function cutOver(move: Move): Promise<void> {
  const { record, subscription } = await readStanding(move);
  if (record === undefined || record.stage === 'preparing') {
    const text = `no move from ${move.source.label} is ready to be finished`;
    throw new FolkmootError('NOT_FOUND', text, 'Run the command with --follow.');
  }
  if (subscription === undefined) await requireUnchanged(move, record);
  else {
    const digest = await verify(move, record, subscription);
    await writeRecord(move.source, { ...record, stage: 'verified', verified: { digest, countsOnly: move.countsOnly } });
    move.print('the source has not changed meanwhile');
    await removeFromTarget(move, record.name);
  }
  await removeFromSource(move, record);
  move.print(`The move is complete. Start the clients on ${move.target.label}.`);
}

/** Resolves with the digest of what the source holds. */
async function verify(move: Move, record: MoveRecord, subscription: Subscription): Promise<string> {
  const { source, target, print } = move;
  if (!isCopied(await readProgress(move, record))) throw unfinished('the first copy is not complete', 'Wait for it.');
  await refuseWriters(move);
  await bringRoles(move);
  const parts = await readParts(source, move.countsOnly);
  const schemaDigest = await requireSameSchema(move, parts.all, record, subscription);
  const applied = await caughtUp(move, record);
  const others = await source.rows<Content>(...parts.otherQueries);
  await sleep(QUIET_MS);
  const requireQuiet = async (): Promise<void> => {
    if ((await caughtUp(move, record)) !== applied) throw stillWritten('rows have changed');
  };
  await requireQuiet();
  print("the source's writes have stopped, and the target has caught up; comparing the tables");

  const read = (side: Side): Promise<Content[]> => side.rows<Content>(...parts.followedQueries);
  const [followed, copies] = await Promise.all([read(source), read(target)]);
  const differing = differingContents(followed, copies);
  if (differing.length > 0) await requireQuiet();
  refuseDifferences(move, differing, 'tables differ', `Mend the target's rows, or begin again with --abandon.`);
  const rows = followed.reduce((sum, table) => sum + Number(table.rows), 0);
  print(`equal${move.countsOnly ? ' in number' : ''}: ${counted(rows, 'row')} in ${counted(followed.length, 'table')}`);

  await bringRemainder(move, parts, others);
  const brought = await target.rows<Content>(...parts.otherQueries);
  if (!isDeepStrictEqual(await source.rows(...parts.otherQueries), others)) {
    throw stillWritten('a sequence, a large object or a table that does not follow has changed');
  }
  refuseDifferences(move, differingContents(others, brought), 'the copies differ', 'Let no client use the target.');
  if ((await readSchema(source)).digest !== schemaDigest) throw stillWritten('its schema has changed');
  await refuseWriters(move);
  await requireQuiet();
  return digestOf([...followed, ...others]);
}

async function bringRemainder(move: Move, parts: Parts, contents: readonly Content[]): Promise<void> {
  const { target, print } = move;
  const { unfollowed, sequences, views } = parts;
  await copyUnfollowed(move, unfollowed);
  const largeObjects = Number(contents.at(-1)?.rows);
  if (unfollowed.length > 0) print(`copied: ${listed(unfollowed.map(({ label }) => label))}`);
  if (largeObjects > 0) print(`copied: ${counted(largeObjects, 'large object')}`);
  await setSequences(target, sequences, contents.slice(0, sequences.length));
  print(`${counted(sequences.length, 'sequence')} set`);
  if (views.length === 0) return;
  await refreshViews(target, views);
  print(`${counted(views.length, 'materialized view')} computed`);
}

/** Resolves with the digest of the source's schema. Without the harmless differences, dumps are compared only after it has changed. */
async function requireSameSchema(
  move: Move,
  all: readonly Relation[],
  { harmlessDifferences }: MoveRecord,
  { schemaDigest }: Subscription,
): Promise<string> {
  const { source, target, isForced, print } = move;
  const cure = 'Make the same changes in the target.';
  refuseDifferences(move, shapeDifferences(all, await readRelations(target)), 'the schemas differ', cure);
  const { objects, digest } = await readSchema(source);
  if (digest === schemaDigest && harmlessDifferences === undefined) return digest;
  const ours = await tryReadingSchema(target);
  const differing =
    ours instanceof Error
      ? [`the schemas cannot be compared: ${ours.message}`]
      : differingObjects(objects, ours.objects, harmlessDifferences);
  if (isForced) for (const difference of differing) print(`warning: ${difference}`);
  else
    refuseDifferences(
      move,
      differing,
      'a schema has changed',
      'Make the schemas equal, or accept the differences with --force.',
    );
  return digest;
}

/** For a cutover that was interrupted after the subscription had gone. */
async function requireUnchanged({ source }: Move, { verified }: MoveRecord): Promise<void> {
  if (verified === undefined) throw new FolkmootError('CONFLICT', 'the subscription of the move is gone', START_ANEW);
  const { followedQueries, otherQueries } = await readParts(source, verified.countsOnly);
  if (digestOf(await source.rows(...followedQueries, ...otherQueries)) === verified.digest) return;
  throw new FolkmootError(
    'CONFLICT',
    'the source was written to after the move had stopped following it, and the target lacks those writes',
    'Run the command with --abandon in place of its other flags. Then bring those writes yourself, or begin again.',
  );
}

async function readParts(source: Side, countsOnly: boolean): Promise<Parts> {
  const all = await readRelations(source);
  const { encoding } = await source.row<{ encoding: string }>('SELECT getdatabaseencoding() AS encoding');
  const followed = all.filter(({ isPublished }) => isPublished);
  const unfollowed = all.filter(({ kind, isPublished }) => kind === 'table' && !isPublished);
  const sequences = all.filter(({ kind }) => kind === 'sequence');
  return {
    all,
    unfollowed,
    sequences,
    views: all.filter(({ kind, isPopulated }) => kind === 'view' && isPopulated),
    followedQueries: queriesOf(followed, countsOnly ? undefined : encoding),
    otherQueries: [...queriesOf([...sequences, ...unfollowed], encoding), LARGE_OBJECTS],
  };
}

function refuseDifferences({ print }: Move, differences: readonly string[], text: string, cure: string): void {
  for (const difference of differences) print(`difference: ${difference}`);
  if (differences.length > 0) throw unfinished(text, cure);
}

function digestOf(contents: readonly Content[]): string {
  return hash('sha256', JSON.stringify(contents));
}
