/** Findings about PostgreSQL and backups. */
import { count } from '../../base/count.ts';
import type { Checkup, Finding } from './checkup.ts';

const STANDBY_LAG_BYTES_MAX = 256e6;
/** A daily full backup without `--follow` is within this. */
const BACKUP_AGE_HOURS_MAX = 26;
const HOUR_MS = 3_600_000;

export function* postgresFindings({ status: { postgres } }: Checkup): Iterable<Finding> {
  if (postgres === undefined || postgres.availability === 'off') return;
  if (postgres.availability !== 'serving' && postgres.availability !== 'switching') {
    yield {
      code: 'postgres-unavailable',
      severity: 'error',
      problem: `PostgreSQL does not serve: ${postgres.reason || postgres.availability}`,
      effect: 'SQL transactions wait, and fail after a timeout.',
      cure: 'A failover takes about a second. If it lasts, "folkmoot pg status" says what each server waits for.',
    };
    return;
  }
  for (const { node, name, role, alive, lag_bytes, note } of postgres.servers) {
    const isDown = role === 'down';
    if (!alive || !(isDown || lag_bytes > STANDBY_LAG_BYTES_MAX)) continue;
    const state = isDown ? 'does not follow the primary' : `is ${count(Math.round(lag_bytes / 1e6))} MB behind`;
    yield {
      code: 'postgres-standby',
      severity: 'warning',
      node,
      problem: `PostgreSQL on ${name} ${state}${note === '' ? '' : ` (${note})`}`,
      effect: 'If another server fails, SQL waits for this one.',
      cure: `See postgres/postgres.log in its data folder. "folkmoot pg reinit ${name}" copies it anew.`,
    };
  }
}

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
