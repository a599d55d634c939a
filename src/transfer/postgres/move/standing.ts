/** What an earlier run has left on both sides. */
import { type Move, type MoveRecord, otherTarget, readRecord } from './move.ts';
import type { Side } from './side.ts';
import { readSubscription, type Subscription } from './subscription.ts';
import { surveyTarget, type TargetFacts } from './survey.ts';

export interface TargetStanding {
  readonly facts: TargetFacts;
  readonly subscription: Subscription | undefined;
}

export interface Standing extends TargetStanding {
  readonly record: MoveRecord | undefined;
}

/** Throws if the source is being moved elsewhere. */
export async function readStanding(move: Move): Promise<Standing> {
  const record = await readRecord(move.source);
  const standing = await readTargetStanding(move.target);
  if (record !== undefined && !isTargetOf(record, standing)) throw otherTarget(move, record);
  return { ...standing, record };
}

export async function readTargetStanding(target: Side): Promise<TargetStanding> {
  const facts = await surveyTarget(target);
  return { facts, subscription: facts.hasDatabase && facts.isSuperuser ? await readSubscription(target) : undefined };
}

export function isTargetOf({ name, identity }: MoveRecord, { facts, subscription }: TargetStanding): boolean {
  return subscription === undefined ? identity === facts.identity : subscription.name === name;
}
