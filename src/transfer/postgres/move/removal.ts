/** Takes away what a move has made, at its end or when it is given up. */
import { FolkmootError } from '../../../base/errors.ts';
import { quotedName } from '../database-facts.ts';
import { dropPublication, type Move, type MoveRecord, otherTarget, readRecord } from './move.ts';
import { heldBy } from './relations.ts';
import { Outage } from './side.ts';
import { dropSlots, hasSlot } from './slots.ts';
import { isTargetOf, readTargetStanding } from './standing.ts';
import { dropSubscription } from './subscription.ts';

export async function removeFromTarget({ target, print }: Move, name: string): Promise<void> {
  await dropSubscription(target, name);
  print('subscription removed from the target');
}

export async function removeFromSource({ source, print }: Move, record: MoveRecord): Promise<void> {
  await dropSlots(source, record);
  await dropPublication(source, record);
  print('slot and publication removed from the source');
}

export async function dropDatabase({ target, print }: Move): Promise<void> {
  await target.maintenance.execute(`DROP DATABASE ${quotedName(target.name)};`);
  print(`database ${target.name} dropped from the target`);
}

/** Cleans the side that can be reached, since a move is often given up because the other is gone. Resolves with whether both were. */
export async function abandon(move: Move, dropsCopy: boolean): Promise<boolean> {
  const { source, target, print } = move;
  const away: Outage[] = [];
  const unlessAway = (error: unknown): undefined => {
    if (!(error instanceof Outage)) throw error;
    away.push(error);
  };
  const record = await readRecord(source).catch(unlessAway);
  const standing = await readTargetStanding(target).catch(unlessAway);
  // A mistyped password must not end half of a move.
  if (away[0] !== undefined && !move.isForced) {
    const cure = `${away[0].cure} If it is gone, add --force, which cleans up the other side alone.`;
    throw new FolkmootError('UNAVAILABLE', `nothing was changed: ${away[0].message}`, cure);
  }
  if (standing?.facts.isSuperuser === false) {
    const text = `nothing was changed: the target's user ${standing.facts.user} is no superuser`;
    throw new FolkmootError('FORBIDDEN', text, 'Name one in --to.');
  }
  if (record !== undefined && standing !== undefined && !isTargetOf(record, standing)) {
    if (!move.isForced || record.label !== target.label) throw otherTarget(move, record);
    // The cluster was made anew at its address, and holds nothing of this move.
    await removeFromSource(move, record);
    return true;
  }
  const subscription = standing?.subscription;
  const followsOther = subscription !== undefined && subscription.source !== source.label;
  // A dump or a backup of the source has the publication, but not the slot.
  if (record !== undefined && followsOther && !(await hasSlot(source, record))) {
    await removeFromSource(move, record);
    print(`The target follows ${subscription.source}, and stays as it is. Name that source to abandon its move.`);
    return true;
  }
  const isOurs = subscription !== undefined && (record !== undefined || !followsOther);
  if (isOurs) await removeFromTarget(move, subscription.name);
  // Nothing reads the slots now, and they must not stay if the database cannot be dropped.
  if (record !== undefined) await dropSlots(source, record);
  if (standing?.facts.hasDatabase && (record !== undefined || isOurs)) {
    // Once the tables were found equal, clients may have begun to use the database. Without the subscription, it may be another one.
    const isCopy =
      record?.createsDatabase && record.stage !== 'verified' && (isOurs || (await heldBy(target)).length === 0);
    if (dropsCopy && isCopy) await dropDatabase(move);
    else print(`The database ${target.name} stays in the target, with what was copied. A new move needs it dropped.`);
  }
  if (record !== undefined) await removeFromSource(move, record);
  for (const { message } of away) print(`not cleaned up: ${message}`);
  if (away.length > 0) print('If that side comes back, run this command again.');
  else if (record === undefined && !isOurs) print(`There is no move from ${source.label} to clean up.`);
  return away.length === 0;
}
