/** Findings about backups and restores. */
import { count } from '../../base/count.ts';
import type { Checkup, Finding } from './checkup.ts';

/** A daily full backup without `--follow` is within this. */
const BACKUP_AGE_HOURS_MAX = 26;
const HOUR_MS = 3_600_000;

export function* backupFindings({ status, now_ms, lastSeal_ms }: Checkup): Iterable<Finding> {
  if (status.restoring !== undefined) {
    yield {
      code: 'restore-incomplete',
      severity: 'error',
      problem: `the restore of ${status.restoring} is not complete`,
      effect: 'That data is not served until it is.',
      cure: 'If "folkmoot restore" is no longer running, run it again.',
    };
  } else if (lastSeal_ms === null) {
    yield {
      code: 'no-backup',
      severity: 'advice',
      problem: 'this cluster has never been backed up',
      effect: 'Replicas do not undo a mistaken deletion.',
      cure: 'Start all nodes with --backup-to=TARGET, or run "folkmoot backup TARGET".',
    };
  } else if (now_ms - lastSeal_ms > BACKUP_AGE_HOURS_MAX * HOUR_MS) {
    yield {
      code: 'backup-stale',
      severity: 'warning',
      problem: `the newest restore point is ${count(Math.floor((now_ms - lastSeal_ms) / HOUR_MS))} hours old`,
      effect: 'A restore would lose everything since.',
      cure: 'Read the log of the backup, or take one now: "folkmoot backup TARGET".',
    };
  }
}
