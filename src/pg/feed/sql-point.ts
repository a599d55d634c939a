/** What a standby cluster's record says about SQL (`Point.sql`). LSNs are decimal text. */
import type { Point, StandbyRecord } from '../../cluster/catalog/standby-record.ts';
import type { SourceServer } from '../backup/calls.ts';
import type { GroupId } from '../group/group-record.ts';

export type LogSource = Pick<SourceServer, 'systemIdentifier' | 'version' | 'segmentBytes' | 'timeline' | 'history'>;

/** One group at a restore point. */
export interface GroupPoint extends LogSource {
  /** The id that the group has in the primary. */
  readonly part: GroupId;
  /** The number of the step that brought its base backup. Log of the same base is of one history. */
  readonly base: number;
  /** Where the record of the restore point ends. PostgreSQL is given nothing beyond. */
  readonly mark: string;
  /** Where the staged log ends. */
  readonly end: string;
  readonly settings: Readonly<Record<string, string>>;
  /** Empty while there is one group. */
  readonly databases: readonly string[];
}

/** By the ids of this cluster's groups. It is empty for a primary without SQL. */
export type SqlPoint = Readonly<Record<GroupId, GroupPoint>>;

export function sqlOf(point: Point | null | undefined): SqlPoint {
  return (point?.sql ?? {}) as SqlPoint;
}

/** What servers may replay, since no promotion takes it back. */
export function releasedBy(standby: StandbyRecord | undefined): SqlPoint {
  if (standby?.step?.isStaged) return sqlOf(standby.step.to);
  return standby?.phase === 'following' || standby?.phase === 'promoting' ? sqlOf(standby.point) : {};
}

/** Whether servers with the cluster's own data make transactions read-only. A promotion ends that, once no step can replace the data. */
export function refusesWrites(standby: StandbyRecord | undefined): boolean {
  return (
    standby !== undefined && standby.phase !== 'primary' && (standby.phase !== 'promoting' || standby.step !== null)
  );
}

/** Whether a commit on such a server would be in no backup that the other cluster reads. */
export function losesCommits(standby: StandbyRecord | undefined): boolean {
  return refusesWrites(standby) && standby?.phase !== 'demoting';
}
