/** Findings about backups and restores. */
import { count } from '../../base/count.ts';
import {
  type BackupHealth,
  backupHealth,
  isInFuture,
  type ScheduleHealth,
} from '../../cluster/backup/backup-health.ts';
import { forgetCommand } from '../../cluster/backup/schedules.ts';
import { describeSupersession } from '../../cluster/backup/supersession.ts';
import type { Checkup, Finding } from './checkup.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 3_600_000;

export function* backupFindings({ status, now_ms, lastSeal_ms, backup }: Checkup): Iterable<Finding> {
  const lastSeal = lastSeal_ms === null ? null : { time_ms: lastSeal_ms, chain: '' };
  const findings = healthFindings(backup ?? backupHealth({ lastSeal, schedules: [] }, now_ms), now_ms);
  if (status.restoring === undefined) return yield* findings;
  yield {
    code: 'restore-incomplete',
    severity: 'error',
    problem: `the restore of ${status.restoring} is not complete`,
    effect: 'That data is not served until it is.',
    cure: 'If "folkmoot restore" is no longer running, run it again.',
  };
  yield* findings.filter(({ severity }) => severity === 'error');
}

export function healthFindings(health: BackupHealth, now_ms: number): Finding[] {
  const { state, lastSeal, schedules, supersededBy } = health;
  if (health.isResting) return [];
  if (supersededBy !== undefined) {
    const effect = `Two clusters may be taking writes. The backup to ${supersededBy.target} has stopped.`;
    const others = schedules.filter(({ target }) => target !== supersededBy.target);
    return [
      { code: 'backup-failing', severity: 'error', effect, ...describeSupersession(supersededBy) },
      ...others.flatMap((schedule) => [...scheduleFindings(schedule, now_ms)]),
    ];
  }
  if (schedules.length > 0) return schedules.flatMap((schedule) => [...scheduleFindings(schedule, now_ms)]);
  if (state === 'none') {
    return [
      {
        code: 'no-backup',
        severity: 'advice',
        problem: 'this cluster has never been backed up',
        effect: 'Replicas do not undo a mistaken deletion.',
        cure: 'Start all nodes with --backup-to=TARGET, or run "folkmoot backup TARGET".',
      },
    ];
  }
  if (state !== 'stale' || lastSeal === null) return [];
  return [
    {
      code: 'backup-stale',
      severity: 'warning',
      problem: `the newest restore point is ${isInFuture(lastSeal.time_ms, now_ms) ? inFuture(lastSeal.time_ms) : `${spanOf(now_ms - lastSeal.time_ms)} old`}`,
      effect: 'A restore would lose everything since.',
      cure: 'Read the log of the backup, or take one now: "folkmoot backup TARGET".',
    },
  ];
}

function* scheduleFindings(schedule: ScheduleHealth, now_ms: number): Iterable<Finding> {
  const { target, state, lastSeal_ms, failure, damage } = schedule;
  if (damage !== null && state !== 'history-lost') {
    yield {
      code: 'backup-history-lost',
      severity: 'error',
      problem: `earlier backups in ${target} are no longer whole: ${damage}`,
      effect: 'Some moments cannot be restored. A new full backup was begun.',
      cure: `Find out what deletes or changes files there; "folkmoot backup verify" says what is left. Then run "${forgetCommand(schedule)}".`,
    };
  }
  if (schedule.oldFull_ms !== null) {
    yield {
      code: 'backup-stale',
      severity: 'warning',
      problem: `the backup to ${target} has completed no full backup for ${spanOf(now_ms - schedule.oldFull_ms)}`,
      effect: 'Restore points go on, but a restore takes ever longer, and the chain keeps growing.',
      cure: 'Its log says why. See that the target has room for one more full backup; a higher --copy-percent copies faster under load.',
    };
  }
  const lack = `the backup to ${target} has made no restore point ${sinceWhen(lastSeal_ms, now_ms)}`;
  const effect = lastSeal_ms === null ? 'Nothing of it can be restored.' : 'A restore would lose everything since.';
  const wait = 'Wait for it; "folkmoot backup status" shows when it is there.';
  if (state === 'starting') {
    yield { code: 'no-backup', severity: 'advice', problem: `${lack}: it has just been started`, effect, cure: wait };
  } else if (state === 'copying') {
    const cure = `${wait} A higher --copy-percent copies faster under load.`;
    yield { code: 'backup-stale', severity: 'warning', problem: `${lack}: it is still copying`, effect, cure };
  } else if (state === 'history-lost' && failure !== null) {
    yield {
      code: 'backup-history-lost',
      severity: 'error',
      problem: failure.text,
      effect: 'They cannot be restored from there, and no new backup is written in their place.',
      cure: failure.cure,
    };
  } else if (state === 'failing') {
    const cause =
      failure === null
        ? 'it does not run, or hangs'
        : `its last failure, ${spanOf(now_ms - failure.time_ms)} ago: ${failure.text}`;
    yield {
      code: 'backup-failing',
      severity: 'error',
      problem: `${lack}; ${cause}`,
      effect,
      cure: cureOf(schedule, now_ms),
    };
  }
}

function sinceWhen(seal_ms: number | null, now_ms: number): string {
  if (seal_ms === null) return 'yet';
  return isInFuture(seal_ms, now_ms) ? `since one that is ${inFuture(seal_ms)}` : `for ${spanOf(now_ms - seal_ms)}`;
}

function inFuture(seal_ms: number): string {
  return `dated in the future (${new Date(seal_ms).toISOString()}) by a wrong clock`;
}

function cureOf(schedule: ScheduleHealth, now_ms: number): string {
  const { runBy, failure } = schedule;
  // A backup that runs renews its failure every minute or two.
  const isHeard = failure !== null && now_ms - failure.time_ms < 5 * MINUTE_MS;
  const forNodes = isHeard
    ? 'A change of options takes a restart of each node.'
    : 'Start all nodes with this --backup-to, and look for "backup" in their logs.';
  const run = runBy === 'nodes' ? forNodes : 'See that its "folkmoot backup --follow" runs.';
  return `${failure?.cure ?? ''} ${run} If it was switched off on purpose, run "${forgetCommand(schedule)}".`.trim();
}

function spanOf(span_ms: number): string {
  if (span_ms < 2 * MINUTE_MS) return `${Math.max(0, Math.floor(span_ms / 1_000))} s`;
  if (span_ms < 2 * HOUR_MS) return `${Math.floor(span_ms / MINUTE_MS)} minutes`;
  return `${count(Math.floor(span_ms / HOUR_MS))} hours`;
}
