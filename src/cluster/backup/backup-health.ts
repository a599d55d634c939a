/** Whether backups are made as they were configured. `doctor`, `backup status`, the console and the metrics all go by this. */
import type { StandbyRecord } from '../catalog/standby-record.ts';
import type { LastSeal } from './records.ts';
import { isHistoryLost, type Schedule, type ScheduleRecord, type SealName } from './schedules.ts';
import { standingOf } from './seal.ts';
import { type Supersession, supersessionOf } from './supersession.ts';

/** Another node takes the backup over within a minute. */
const GRACE_MS = 120_000;
/** A copy that has had no failure for so long is taken to be on its way. */
const QUIET_MS = 300_000;
/** Where nothing says what is due. A daily `folkmoot backup TARGET` is within this. */
const UNSCHEDULED_AGE_MS_MAX = 26 * 3_600_000;

export interface BackupRecords {
  /** Of any backup. */
  readonly lastSeal: LastSeal | null;
  readonly schedules: readonly ScheduleRecord[];
  /** This node cannot confirm that its copy of the records is current. */
  readonly isCutOff?: boolean;
  readonly supersessions?: readonly Supersession[];
  readonly standby?: Pick<StandbyRecord, 'phase' | 'generation' | 'promoted_ms'> | undefined;
}

export interface ScheduleHealth extends Schedule {
  /** `starting`: the first restore point is not late yet. `copying`: one is late, behind a copy that advances. */
  readonly state: 'ok' | 'starting' | 'copying' | 'failing' | 'history-lost' | 'unknown';
  readonly lastSeal_ms: number | null;
  /** When the next restore point is due. */
  readonly due_ms: number;
  readonly failure: ScheduleRecord['failure'];
  /** Earlier backups are incomplete, whatever the state of the new ones. */
  readonly damage: string | null;
  /** Seals go on, but on a full backup of this time, after which two more have been due. */
  readonly oldFull_ms: number | null;
}

export interface BackupHealth {
  /** `none`: there is no restore point, and none is late. */
  readonly state: 'ok' | 'none' | 'stale' | 'failing' | 'unknown';
  readonly lastSeal: SealName | null;
  readonly schedules: readonly ScheduleHealth[];
  /** A standby has been promoted in place of this cluster, which may still take writes. The state is `failing` then. */
  readonly supersededBy?: Supersession;
  /** No backup is due, since the cluster is a standby or has handed over to one. The state is `none`, without schedules. */
  readonly isResting?: boolean;
}

export function backupHealth(records: BackupRecords, now_ms: number): BackupHealth {
  const lastSeal = records.lastSeal && { time_ms: records.lastSeal.time_ms, chain: records.lastSeal.chain };
  const { standby, supersessions = [] } = records;
  const { generation, isStandby } = standingOf(standby);
  const supersededBy = supersessionOf(supersessions, generation);
  if (isStandby || (standby?.phase === 'demoted' && supersededBy !== undefined))
    return { state: 'none', lastSeal, schedules: [], isResting: true };
  const schedules = records.schedules.map((record) =>
    scheduleHealth(sincePromotion(record, standby?.promoted_ms), records, now_ms),
  );
  if (supersededBy !== undefined) return { state: 'failing', lastSeal, schedules, supersededBy };
  return { state: stateOf(records, schedules, now_ms), lastSeal, schedules };
}

/** A backup begins anew with a promotion, so its earlier seals and failures say nothing about it. */
function sincePromotion(record: ScheduleRecord, promoted_ms: number | undefined): ScheduleRecord {
  if (promoted_ms === undefined) return record;
  const { since_ms, seal, failure } = record;
  return {
    ...record,
    since_ms: Math.max(since_ms, promoted_ms),
    seal: seal !== null && seal.time_ms >= promoted_ms ? seal : null,
    failure: failure !== null && failure.time_ms >= promoted_ms ? failure : null,
  };
}

function stateOf(
  { lastSeal, isCutOff, standby }: BackupRecords,
  schedules: readonly ScheduleHealth[],
  now_ms: number,
): BackupHealth['state'] {
  if (isCutOff) return 'unknown';
  if (schedules.some(({ state, damage }) => state === 'failing' || state === 'history-lost' || damage !== null))
    return 'failing';
  if (schedules.some(({ state, oldFull_ms }) => state === 'copying' || oldFull_ms !== null)) return 'stale';
  if (lastSeal === null) return 'none';
  const age_ms = now_ms - Math.max(lastSeal.time_ms, standby?.promoted_ms ?? Number.NEGATIVE_INFINITY);
  const isOld = age_ms > UNSCHEDULED_AGE_MS_MAX || isInFuture(lastSeal.time_ms, now_ms);
  return schedules.length === 0 && isOld ? 'stale' : 'ok';
}

/** A clock was wrong, so nobody knows how old that restore point is. */
export function isInFuture(seal_ms: number | null, now_ms: number): boolean {
  return seal_ms !== null && seal_ms > now_ms + GRACE_MS;
}

function scheduleHealth(record: ScheduleRecord, records: BackupRecords, now_ms: number): ScheduleHealth {
  const { target, endpoint, runBy, every_ms, since_ms, copying_ms, damage, failure } = record;
  const lastSeal_ms = record.seal?.time_ms ?? null;
  const due_ms = lastSeal_ms === null ? since_ms : lastSeal_ms + every_ms;
  const stateOfSchedule = (): ScheduleHealth['state'] => {
    if (records.isCutOff) return 'unknown';
    const isCopying = copying_ms !== null && now_ms - copying_ms <= GRACE_MS;
    if (isCopying && now_ms > due_ms + GRACE_MS && now_ms - (failure?.time_ms ?? 0) > QUIET_MS) return 'copying';
    if (failure !== null && isHistoryLost(failure)) return 'history-lost';
    if (failure?.isLasting || now_ms > due_ms + GRACE_MS || isInFuture(lastSeal_ms, now_ms)) return 'failing';
    return lastSeal_ms === null ? 'starting' : 'ok';
  };
  const state = stateOfSchedule();
  const { chainSince_ms = now_ms, fullEvery_ms = Number.POSITIVE_INFINITY } = record;
  const isFullLate = state === 'ok' && now_ms - chainSince_ms > 2 * fullEvery_ms;
  const oldFull_ms = isFullLate ? chainSince_ms : null;
  return { target, endpoint, runBy, every_ms, state, lastSeal_ms, due_ms, failure, damage, oldFull_ms };
}
