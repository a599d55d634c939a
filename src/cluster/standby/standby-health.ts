/** How a standby is doing, as a pure function of its records and the time. `status`, `doctor`, the console and the metrics go by this. */
import { finite, flag, oneOf, optional, orNull, recordOf, type TypeOf, text } from '../../base/shape.ts';
import { isFailure } from '../backup/schedules.ts';
import { describeSupersession, type PromotionMark } from '../backup/supersession.ts';
import type { Phase, StandbyRecord } from '../catalog/standby-record.ts';
import { hasOwnData } from './transitions.ts';

export const NOTE_KEY = 'follower';
/** The follower repeats its note so often. */
export const NOTE_MS = 10_000;
/** So long a follower may be silent or fail, and so far it may be behind: six restore points of the default schedule. */
const TOLERANCE_MS = 60_000;

const SEE_STATUS = 'See "folkmoot status" on this cluster for nodes and tablets that do not answer.';
const WAITS = {
  cluster: { text: 'all nodes of this cluster to take a change of its record', cure: SEE_STATUS },
  target: { text: 'the target to answer', cure: 'Check that this cluster can reach the target.' },
  'stage-tablets': {
    text: 'keys and rows to get from the target to the tablets',
    cure: `Check that this cluster can reach the target. ${SEE_STATUS}`,
  },
  'stage-sql': {
    text: 'SQL to get from the target to the PostgreSQL servers',
    cure: 'A large database takes its time. Otherwise see "folkmoot pg status" on this cluster.',
  },
  'apply-sql': {
    text: 'PostgreSQL to replay a restore point',
    cure: 'See "folkmoot pg status" on this cluster. If the replay was paused, run SELECT pg_wal_replay_resume() there.',
  },
  'apply-tablets': { text: 'the tablets to apply a restore point', cure: SEE_STATUS },
  promotion: {
    text: 'the tablets and PostgreSQL to open for writes',
    cure: 'See "folkmoot status" and "folkmoot pg status" on this cluster.',
  },
} as const;

export type WaitKind = keyof typeof WAITS;

const wait = recordOf({
  what: oneOf(...(Object.keys(WAITS) as WaitKind[])),
  /** May be empty. */
  detail: text,
  since_ms: finite,
});
export type Wait = TypeOf<typeof wait>;

/** What the follower says about itself. */
export const followerNote = recordOf({
  target: text,
  delay_ms: finite,
  /** The `--backup-to` of its node, which a planned switch has the old primary follow. */
  backupTo: orNull(text),
  /** Of a long step, in words. */
  progress: text,
  /** The target had nothing new at its last look, and no step has begun since. */
  isIdle: flag,
  /** Of a follower that has not advanced for a while. */
  wait: optional(wait),
  failure: orNull(isFailure),
});
export type FollowerNote = TypeOf<typeof followerNote>;

export interface StoredNote extends FollowerNote {
  readonly time_ms: number;
  /** Since when the notes have had a failure. */
  readonly failing_ms: number | null;
}

export interface StandbyHealth {
  readonly phase: Phase;
  /** `behind`: it advances, or waits for the primary, but lags by more than a minute beyond its delay. */
  readonly state: 'ok' | 'behind' | 'stopped';
  readonly target: string;
  readonly generation: number;
  /** The time of the restore point that it has, or at which it was promoted. */
  readonly point_ms: number | null;
  /** The age of that restore point, delay included. Null without one, and on a primary. */
  readonly lag_ms: number | null;
  readonly delay_ms: number;
  /** What it is doing or why it is not well, and what to do then. Both may be empty. */
  readonly reason: string;
  readonly cure: string;
  /** Of a primary, demoted or not, whose backup has found that a standby was promoted in its place. */
  readonly replacedBy?: PromotionMark;
}

type Verdict = Pick<StandbyHealth, 'state' | 'reason' | 'cure'>;

/** `mark`: of a later generation, as the cluster's backup has found it. */
export function standbyHealth(
  record: StandbyRecord,
  note: StoredNote | undefined,
  now_ms: number,
  mark?: PromotionMark,
): StandbyHealth {
  const { phase, generation, point } = record;
  const lag_ms = point === null || phase === 'primary' ? null : Math.max(0, Math.round(now_ms - point.time_ms));
  const { target = record.target, delay_ms = 0 } = note ?? {};
  const isLate = (lag_ms ?? 0) - delay_ms > TOLERANCE_MS;
  const verdict =
    mark !== undefined && hasOwnData(record) ? replaced(phase, mark) : verdictOf(record, note, now_ms, isLate);
  return { phase, target, generation, point_ms: point?.time_ms ?? null, lag_ms, delay_ms, ...verdict };
}

function replaced(
  phase: Phase,
  { clusterId, generation, file }: PromotionMark,
): Verdict & Pick<StandbyHealth, 'replacedBy'> {
  const replacedBy = { clusterId, generation, file };
  const { problem, cure } = describeSupersession(replacedBy);
  // The state is about following, and the findings about backups already report the mark.
  if (phase === 'primary') return { state: 'ok', reason: problem, cure, replacedBy };
  return {
    state: 'stopped',
    reason: `writes are refused, since a standby (cluster ${clusterId}) was promoted in place of this cluster`,
    cure: `Run "folkmoot standby follow TARGET" with the new primary's backup target. To keep this cluster instead, delete ${file} and run "folkmoot standby promote". Nodes with --demote-when-replaced=false go on taking writes.`,
    replacedBy,
  };
}

function verdictOf(record: StandbyRecord, note: StoredNote | undefined, now_ms: number, isLate: boolean): Verdict {
  const { phase, owesMark, point, step } = record;
  if (phase === 'primary') {
    if (!owesMark) return ok('');
    const cure =
      'This cluster keeps trying. If that region is gone for good, "folkmoot standby promote --keep-primary" ends the attempts.';
    return {
      ...ok(`the target of the old primary has not been marked yet${note?.failure ? `: ${note.failure.text}` : ''}`),
      cure,
    };
  }
  if (phase === 'demoting' || phase === 'demoted') {
    if (record.isSelfDemoted) {
      const reason =
        'writes have been refused since the backup found that a standby was promoted in place of this cluster';
      const cure = 'To keep this cluster, run "folkmoot standby promote" once the mark of that promotion is deleted.';
      return { state: 'stopped', reason, cure };
    }
    const cure =
      'If its command was interrupted, run it again. To take writes here again, run "folkmoot standby promote".';
    return { state: 'stopped', reason: 'writes are refused for a switch to another cluster', cure };
  }
  if (note === undefined) return ok('the follower is starting');
  if (now_ms - note.time_ms > TOLERANCE_MS) {
    const reason = `the follower has been silent for ${Math.round((now_ms - note.time_ms) / 1_000)} s`;
    return { state: 'stopped', reason, cure: 'See the log of the node that leads the metadata.' };
  }
  const { failure, failing_ms, progress, isIdle } = note;
  const wait = note.wait && describeWait(note.wait, now_ms);
  if (failure !== null) {
    const isStopped = failure.isLasting || isLate || now_ms - (failing_ms ?? now_ms) > TOLERANCE_MS;
    return {
      state: isStopped ? 'stopped' : point === null ? 'behind' : 'ok',
      reason: wait ? `${failure.text}; ${wait.reason}` : failure.text,
      cure: failure.cure,
    };
  }
  if (wait !== undefined) {
    const isBehind = isLate || record.isMixed || (point === null && !step?.isCopy);
    const reason = step?.isCopy ? `copying a full backup: ${wait.reason}` : wait.reason;
    return isBehind ? { state: 'behind', reason, cure: wait.cure } : ok(reason);
  }
  if (record.isMixed)
    return { state: 'behind', reason: 'copying anew, since a recovery has left it at no single moment', cure: '' };
  const checkPrimary =
    'Run "folkmoot backup status" on the primary. If its region is lost, run "folkmoot standby promote" here.';
  if (step?.isCopy) {
    const reason =
      point === null
        ? 'copying a full backup'
        : 'copying a full backup anew, since nothing in the target goes on from its restore point';
    return { state: isLate ? 'behind' : 'ok', reason: progress ? `${reason}: ${progress}` : reason, cure: '' };
  }
  if (point === null)
    return {
      state: 'behind',
      reason: 'waiting for a full backup of the primary',
      cure: 'Run "folkmoot backup status" on the primary. If another cluster was promoted in its place, follow the --backup-to of that one.',
    };
  if (!isLate) return ok(progress);
  if (isIdle) return { state: 'behind', reason: 'the target has no newer restore point', cure: checkPrimary };
  const cure = 'If the lag grows, give the standby more nodes or a faster way to the target.';
  return { state: 'behind', reason: progress ? `catching up: ${progress}` : 'catching up', cure };
}

function describeWait({ what, detail, since_ms }: Wait, now_ms: number): Omit<Verdict, 'state'> {
  // The follower may be of a later release.
  const { text, cure } = WAITS[what] ?? { text: what, cure: SEE_STATUS };
  const seconds = Math.max(0, Math.round((now_ms - since_ms) / 1_000));
  return { reason: `the follower has waited ${seconds} s for ${text}${detail && `: ${detail}`}`, cure };
}

function ok(reason: string): Verdict {
  return { state: 'ok', reason, cure: '' };
}
