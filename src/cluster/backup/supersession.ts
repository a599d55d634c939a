/** What a backup tells its cluster when it finds that a standby has been promoted in that cluster's place. */
import { count, flag, optional, recordOf, type Shape, text } from '../../base/shape.ts';
import type { CatalogRecords } from '../catalog/catalog.ts';
import type { StandbyRecord } from '../catalog/standby-record.ts';
import { scheduleKey, type TargetName } from './schedules.ts';

const SUPERSEDED_PREFIX = 'superseded:';

export interface PromotionMark {
  /** Of the former standby. */
  readonly clusterId: string;
  readonly generation: number;
  /** The path or URL of the mark. */
  readonly file: string;
  /** This cluster is to refuse writes. Left out for a promotion by release 0.6 or older, which may have been a drill. */
  readonly demotes?: boolean | undefined;
}

export type Supersession = TargetName & PromotionMark;

export interface SupersessionNote extends TargetName {
  /** Left out when the target has none that stops this cluster's backups. */
  readonly mark?: PromotionMark | undefined;
  /** `Standing.steps` before the backup looked into the target. */
  readonly steps?: number | undefined;
}

export const isSupersessionNote: Shape<SupersessionNote> = recordOf({
  target: text,
  endpoint: text,
  mark: optional(recordOf({ clusterId: text, generation: count, file: text, demotes: optional(flag) })),
  steps: optional(count),
});

/** `role`: a note from before its last change may tell of a mark that the operator has deleted since. */
export function noteSupersession(
  records: CatalogRecords,
  { target, endpoint, mark, steps }: SupersessionNote,
  role?: Pick<StandbyRecord, 'steps'>,
): void {
  if (steps !== undefined && steps < (role?.steps ?? 0)) return;
  const key = SUPERSEDED_PREFIX + scheduleKey({ target, endpoint });
  const known = records.get(key) as Supersession | undefined;
  if (known?.file === mark?.file && known?.demotes === mark?.demotes) return;
  if (mark === undefined) records.delete(key);
  else records.put(key, { ...mark, target, endpoint } satisfies Supersession);
}

/** At a promotion. A backup finds the marks again that are still there. */
export function forgetSupersessions(records: CatalogRecords): void {
  for (const [key] of records.entries(SUPERSEDED_PREFIX)) records.delete(key);
}

/** `records`: those of the section of backups. */
export function supersessionsIn(records: ReadonlyMap<string, unknown>): Supersession[] {
  return [...records].flatMap(([key, record]) => (key.startsWith(SUPERSEDED_PREFIX) ? [record as Supersession] : []));
}

export function supersessionOf(all: readonly Supersession[], generation: number): Supersession | undefined {
  const later = all.filter((mark) => mark.generation > generation);
  return later.find(({ demotes }) => demotes) ?? later[0];
}

export function describeSupersession({ clusterId, file }: PromotionMark): { problem: string; cure: string } {
  return {
    problem: `a standby (cluster ${clusterId}) was promoted in place of this cluster, and writes here are not in the new primary`,
    cure: `Stop this cluster's clients and run "folkmoot standby follow TARGET" with the new primary's backup target. To keep this cluster instead, delete ${file}; a continuous backup then goes on by itself.`,
  };
}
