/**
 * What the catalog says about continuous backups: one record for each target, from when a backup is first started until an
 * operator has it forgotten. Stopping a backup leaves its record, since the cluster cannot tell that from an accident.
 *
 * The records lie beside the last seal, under keys that earlier releases never read. No restore copies that section.
 */
import { createHash } from 'node:crypto';
import type { ErrorCode } from '../../base/errors.ts';
import { count, flag, oneOf, optional, recordOf, type Shape, text } from '../../base/shape.ts';
import type { CatalogRecords } from '../catalog/catalog.ts';

export const SCHEDULE_PREFIX = 'schedule:';
/** A lasting failure, or a long copy, changes the catalog only this often. */
const RENEW_MS = 60_000;
const TEXT_LENGTH_MAX = 1_000;

/** Holds no credentials. */
export interface TargetName {
  /** An absolute path, or `s3://BUCKET/PREFIX`. */
  readonly target: string;
  /** Of a bucket; empty for a folder. */
  readonly endpoint: string;
}

export interface Schedule extends TargetName {
  /** `nodes`: by `--backup-to`. `command`: by `backup --follow`. */
  readonly runBy: 'nodes' | 'command';
  readonly every_ms: number;
  /** Between full backups. */
  readonly fullEvery_ms?: number | undefined;
}

export interface SealName {
  readonly time_ms: number;
  readonly chain: string;
  /** In the order of its target. Records from before release 0.5 lack it. */
  readonly place?: string | undefined;
}

export interface Failure {
  readonly code: string;
  readonly text: string;
  readonly cure: string;
  /** It will not pass by itself. */
  readonly isLasting: boolean;
}

export interface ScheduleRecord extends Schedule {
  readonly since_ms: number;
  /** It has written to the target, which must not be empty from then on. */
  readonly isOpened: boolean;
  /** The newest that this backup has stored. */
  readonly seal: SealName | null;
  /** When it first sealed that chain. */
  readonly chainSince_ms?: number | undefined;
  /** What was found missing or damaged in the target. The backup has gone on with a new chain, and no seal ends this. */
  readonly damage: string | null;
  /** When it was last seen to advance with a copy. */
  readonly copying_ms: number | null;
  /** The last one since that seal. */
  readonly failure: (Failure & { readonly time_ms: number }) | null;
}

/** What a target has to hold. */
export type History = Pick<ScheduleRecord, 'isOpened' | 'seal'>;
export const NO_HISTORY: History = { isOpened: false, seal: null };

export interface ScheduleNote {
  readonly schedule: Schedule;
  /** `offered`: by a node that has the option and does not run the backup. */
  readonly event: 'offered' | 'started' | 'opened' | 'copying' | 'failed' | 'damaged';
  readonly failure?: Failure | undefined;
}

export const isTargetName: Shape<TargetName> = recordOf({ target: text, endpoint: text });
export const isSchedule: Shape<Schedule> = recordOf({
  target: text,
  endpoint: text,
  runBy: oneOf('nodes', 'command'),
  every_ms: count,
  fullEvery_ms: optional(count),
});
export const isFailure: Shape<Failure> = recordOf({ code: text, text, cure: text, isLasting: flag });
export const isScheduleNote: Shape<ScheduleNote> = recordOf({
  schedule: isSchedule,
  event: oneOf('offered', 'started', 'opened', 'copying', 'failed', 'damaged'),
  failure: optional(isFailure),
});

export function scheduleKey({ target, endpoint }: TargetName): string {
  return SCHEDULE_PREFIX + createHash('sha256').update(`${endpoint} ${target}`).digest('hex').slice(0, 32);
}

export function readSchedule(records: CatalogRecords, name: TargetName): ScheduleRecord | undefined {
  return records.get(scheduleKey(name)) as ScheduleRecord | undefined;
}

export function noteSeal(records: CatalogRecords, schedule: Schedule, seal: SealName): void {
  for (const other of replacedBy(records, schedule)) records.delete(other);
  const stored = readSchedule(records, schedule);
  const { since_ms = records.now_ms, damage = null } = stored ?? {};
  const chainSince_ms = stored?.seal?.chain === seal.chain ? (stored.chainSince_ms ?? seal.time_ms) : seal.time_ms;
  const { fullEvery_ms } = schedule;
  const sealed = { isOpened: true, seal, chainSince_ms, damage, ...(fullEvery_ms !== undefined && { fullEvery_ms }) };
  records.put(scheduleKey(schedule), { ...newRecord(schedule, since_ms), ...sealed });
}

export function noteEvent(records: CatalogRecords, { schedule, event, failure }: ScheduleNote): void {
  const key = scheduleKey(schedule);
  const replaced = replacedBy(records, schedule);
  if (event === 'offered' && replaced.length > 0) return;
  for (const other of replaced) records.delete(other);
  const { now_ms } = records;
  const stored = readSchedule(records, schedule);
  let record = stored ?? newRecord(schedule, now_ms);
  if (event === 'opened' && !record.isOpened) record = { ...record, isOpened: true };
  if (event === 'damaged' && failure !== undefined && record.seal !== null && record.damage === null)
    record = { ...record, damage: failure.text.slice(0, TEXT_LENGTH_MAX) };
  if (event === 'copying' && now_ms - Math.max(record.copying_ms ?? 0, record.seal?.time_ms ?? 0) >= RENEW_MS)
    record = { ...record, copying_ms: now_ms };
  if (event === 'failed' && failure !== undefined && isNews(record, failure, now_ms)) {
    const [text, cure] = [failure.text.slice(0, TEXT_LENGTH_MAX), failure.cure.slice(0, TEXT_LENGTH_MAX)];
    record = { ...record, failure: { code: failure.code, text, cure, isLasting: failure.isLasting, time_ms: now_ms } };
  }
  if (record !== stored) records.put(key, record);
}

/** The nodes have one target. While they differ, as in a rolling restart, it is that of the node that runs the backup. */
function replacedBy(records: CatalogRecords, schedule: Schedule): string[] {
  if (schedule.runBy !== 'nodes') return [];
  return records
    .entries(SCHEDULE_PREFIX)
    .filter(([key, record]) => key !== scheduleKey(schedule) && (record as Schedule).runBy === 'nodes')
    .map(([key]) => key);
}

function newRecord({ target, endpoint, runBy, every_ms }: Schedule, since_ms: number): ScheduleRecord {
  return { target, endpoint, runBy, every_ms, since_ms, ...NO_HISTORY, damage: null, copying_ms: null, failure: null };
}

function isNews(
  { failure: last, isOpened, seal, since_ms, every_ms }: ScheduleRecord,
  next: Failure,
  now_ms: number,
): boolean {
  // A command that stands by says so all the time, and the writer's own failure is the better one.
  if (next.code === ('BACKUP_IN_USE' satisfies ErrorCode))
    return now_ms - (last?.time_ms ?? (seal?.time_ms ?? since_ms) + every_ms) >= (last === null ? 1 : 2) * RENEW_MS;
  // The history has been forgotten meanwhile.
  if (isHistoryLost(next) && !isOpened) return false;
  return last === null || rankOf(next) > rankOf(last) || now_ms - last.time_ms >= RENEW_MS;
}

export function isHistoryLost({ code }: Failure): boolean {
  return code === ('BACKUP_HISTORY_LOST' satisfies ErrorCode);
}

function rankOf(failure: Failure): number {
  return Number(failure.isLasting) + Number(isHistoryLost(failure));
}

/** As a shell takes it. */
export function forgetCommand({ target }: Pick<TargetName, 'target'>): string {
  return `folkmoot backup forget ${/^[\w/:.@+-]+$/.test(target) ? target : `'${target.replaceAll("'", "'\\''")}'`}`;
}
