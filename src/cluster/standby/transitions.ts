/**
 * How the record of a standby changes, as pure functions. Each change may be asked for twice, and by a follower or command that was
 * replaced long ago, so it names the number of steps that it has seen.
 */

import { assert } from '../../base/assert.ts';
import { FolkmootError } from '../../base/errors.ts';
import {
  anyOf,
  anything,
  count,
  flag,
  listOf,
  oneOf,
  optional,
  recordOf,
  type TypeOf,
  text,
} from '../../base/shape.ts';
import { malformed, unavailable } from '../backup/messages.ts';
import type { PromotionRecord, PromotionRequest, StandbyRecord, Step } from '../catalog/standby-record.ts';
import { newTablet, point, promotionRequest } from '../catalog/standby-record.ts';

/** The part of a `Step` that is known before it begins. */
const stepPlan = recordOf({
  to: point,
  isCopy: flag,
  sections: optional(listOf(count)),
  tablets: optional(listOf(newTablet)),
});
type StepPlan = TypeOf<typeof stepPlan>;

const steps = count;
export const standbyChange = anyOf(
  recordOf({ steps, type: oneOf('begin'), step: stepPlan }),
  recordOf({ steps, type: oneOf('replace-tablets') }),
  recordOf({ steps, type: oneOf('progress'), rounds: count }),
  recordOf({ steps, type: oneOf('staged'), sql: anything }),
  recordOf({ steps, type: oneOf('give-up') }),
  recordOf({ steps, type: oneOf('finish') }),
  recordOf({ steps, type: oneOf('enforced') }),
  recordOf({ steps, type: oneOf('request-promotion'), request: promotionRequest }),
  recordOf({ steps, type: oneOf('promoting'), shortfall: text }),
  recordOf({ steps, type: oneOf('promoted') }),
  recordOf({ steps, type: oneOf('marked') }),
  recordOf({ steps, type: oneOf('demoting'), isSelfDemoted: optional(flag) }),
  recordOf({ steps, type: oneOf('demoted') }),
  recordOf({ steps, type: oneOf('take-back') }),
  recordOf({
    steps,
    type: oneOf('follow'),
    target: text,
    isTargetNamed: optional(flag),
    primaryId: optional(text),
    generation: count,
  }),
);
export type Change = TypeOf<typeof standbyChange>;

export const FIRST_PRIMARY: StandbyRecord = {
  phase: 'primary',
  target: '',
  generation: 0,
  point: null,
  step: null,
  steps: 0,
};

/** More than a node can have missed. */
const SKIPPED = { steps: 1_000_000_000, terms: 10_000 };

export function newStandby(target: string): StandbyRecord {
  return { ...FIRST_PRIMARY, phase: 'copying', target };
}

export function isFollowing({ phase }: Pick<StandbyRecord, 'phase'>): boolean {
  return phase === 'copying' || phase === 'following';
}

/** Its backup runs, and no follower does. */
export function hasOwnData(record: StandbyRecord): boolean {
  return !isFollowing(record) && record.phase !== 'promoting';
}

/** The one that a promotion would give it. */
export function nextGeneration({ generation, ownGeneration = 0 }: StandbyRecord): number {
  return Math.max(generation, ownGeneration) + 1;
}

/** It has given its place to that cluster in a planned switch, and has not heard from it since. */
export function successorOf({ phase, point, primaryId, promotion }: StandbyRecord): string | undefined {
  return phase === 'following' && point === null && promotion === undefined ? primaryId : undefined;
}

/** After the loss of a majority, each surviving replica may be ahead of the surviving metadata, or behind it. */
export function recovered(record: StandbyRecord): StandbyRecord {
  const { step, point } = record;
  const steps = record.steps + SKIPPED.steps;
  if (hasOwnData(record)) return { ...record, steps };
  const later = point && { ...point, term: point.term + SKIPPED.terms };
  return {
    ...record,
    steps,
    step: step?.isStaged ? step : null,
    point: later,
    ...(isFollowing(record) && { promotion: undefined }),
    isMixed: true,
  };
}

/** Gives `record` itself when the change does not apply to it, so the caller looks at the result. */
export function changed(record: StandbyRecord, change: Change): StandbyRecord {
  const next = unchecked(record, change) || record;
  assert(next.steps >= record.steps, 'numbers of steps are not used again');
  assert(!record.step?.isStaged || change.type === 'finish' || next.step === record.step, 'a staged step is finished');
  assert(next.step === null || isFollowing(next) || next.phase === 'promoting', 'only a standby has a step');
  return next;
}

function unchecked(record: StandbyRecord, change: Change): StandbyRecord | false {
  const { phase, step, steps, promotion } = record;
  const isCurrent = change.steps === steps;
  const open = isCurrent && step?.isStaged === false && step;
  switch (change.type) {
    case 'begin':
      return isCurrent && step === null && isFollowing(record) && begun(record, change.step);
    case 'replace-tablets':
      return open && open.tablets !== undefined && { ...record, step: { ...open, tablets: undefined } };
    case 'progress':
      return open && change.rounds > open.rounds && { ...record, step: { ...open, rounds: change.rounds } };
    case 'staged':
      return open && { ...record, step: { ...open, to: { ...open.to, sql: change.sql }, isStaged: true } };
    case 'give-up':
      return open && { ...record, step: null };
    case 'finish':
      return step?.number === change.steps && step.isStaged && finished(record, step);
    case 'enforced':
      return record.unenforced === change.steps && { ...record, unenforced: undefined };
    case 'request-promotion':
      return change.steps >= (record.roleSince ?? 0) && requested(record, change.request);
    case 'promoting':
      return (
        phase === 'following' &&
        promotion !== undefined &&
        change.steps >= promotion.since &&
        caughtUp(record, { ...promotion, shortfall: change.shortfall })
      );
    case 'promoted':
      return isCurrent && phase === 'promoting' && step === null && promoted(record);
    case 'marked':
      return isCurrent && record.owesMark === true && { ...record, owesMark: false };
    case 'demoting':
      return (
        isCurrent &&
        phase === 'primary' && {
          ...FIRST_PRIMARY,
          generation: record.generation,
          ownGeneration: record.ownGeneration,
          phase: 'demoting',
          steps: steps + 1,
          roleSince: steps + 1,
          ...(change.isSelfDemoted && { isSelfDemoted: true }),
        }
      );
    case 'demoted':
      return isCurrent && phase === 'demoting' && { ...record, phase: 'demoted' };
    case 'take-back':
      return (
        isCurrent &&
        (phase === 'demoting' || phase === 'demoted') &&
        requested(record, { catchesUp: false, marks: false, time_ms: 0 })
      );
    case 'follow': {
      const { type: _type, steps: _steps, ...whom } = change;
      const mayTurn = isFollowing(record) && promotion === undefined && !step?.isStaged;
      const next = { ...record, primaryId: undefined, ...whom, step: null, steps: steps + 1, roleSince: steps + 1 };
      return isCurrent && (phase === 'demoted' ? { ...next, phase: 'following' } : mayTurn && next);
    }
    default:
      throw malformed('the change of the standby is of no known type');
  }
}

function begun(record: StandbyRecord, step: StepPlan): StandbyRecord {
  const number = record.steps + 1;
  const next = { ...record, steps: number, step: { ...step, number, isStaged: false, rounds: 0 } };
  if (step.tablets === undefined) return next;
  if (record.promotion !== undefined) throw unavailable('a standby that is to be promoted keeps its data');
  return { ...next, phase: 'copying', point: null };
}

function finished(record: StandbyRecord, { to, isCopy, number }: Step): StandbyRecord {
  const isMixed = record.isMixed && !(isCopy && number === record.steps);
  const phase = record.phase === 'copying' ? 'following' : record.phase;
  return {
    ...record,
    phase,
    step: null,
    point: to,
    primaryId: to.clusterId,
    generation: to.generation,
    isMixed,
    ...(isCopy && { unenforced: number }),
  };
}

export function stillCopying(): FolkmootError {
  return new FolkmootError(
    'BAD_REQUEST',
    'this standby has no restore point yet, since it is still copying',
    'Wait until "folkmoot standby status" says that it follows.',
  );
}

function requested(record: StandbyRecord, request: PromotionRequest): StandbyRecord | false {
  const { phase, steps } = record;
  if (phase === 'copying') throw stillCopying();
  if (phase === 'primary') return !request.marks && record.owesMark === true && { ...record, owesMark: false };
  if (phase === 'promoting' || request.time_ms === record.withdrawn?.time_ms) return false;
  // No other cluster has taken over from one that is only demoted.
  const replaces = phase === 'following';
  const next = { ...record, promotion: { ...request, replaces, since: steps, shortfall: '' } };
  return replaces && request.catchesUp ? next : promoting(next);
}

function caughtUp(record: StandbyRecord, promotion: PromotionRecord): StandbyRecord {
  const { isAllOrNothing, time_ms, shortfall } = promotion;
  if (isAllOrNothing && shortfall !== '') return { ...record, promotion: undefined, withdrawn: { time_ms, shortfall } };
  return promoting({ ...record, promotion });
}

function promoting(record: StandbyRecord): StandbyRecord {
  return { ...record, phase: 'promoting', steps: record.steps + 1, step: record.step?.isStaged ? record.step : null };
}

function promoted(record: StandbyRecord): StandbyRecord {
  const { promotion } = record;
  const generation = nextGeneration(record);
  assert(promotion !== undefined, 'a promotion was asked for');
  if (!promotion.replaces) return { ...record, phase: 'primary' };
  return { ...record, phase: 'primary', generation, ownGeneration: generation, owesMark: promotion.marks };
}
