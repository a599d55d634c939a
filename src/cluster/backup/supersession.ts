/** What a backup tells its cluster when it finds that a standby has been promoted in that cluster's place. From cluster version 5. */
import { count, optional, recordOf, type Shape, text } from '../../base/shape.ts';
import type { CatalogRecords } from '../catalog/catalog.ts';
import { scheduleKey, type TargetName } from './schedules.ts';

export const SUPERSEDED_PREFIX = 'superseded:';

export interface PromotionMark {
  /** Of the former standby. */
  readonly clusterId: string;
  readonly generation: number;
  /** The path or URL of the mark. */
  readonly file: string;
}

export type Supersession = TargetName & PromotionMark;

export interface SupersessionNote extends TargetName {
  /** Left out when the target has none that stops this cluster's backups. */
  readonly mark?: PromotionMark | undefined;
}

export const isSupersessionNote: Shape<SupersessionNote> = recordOf({
  target: text,
  endpoint: text,
  mark: optional(recordOf({ clusterId: text, generation: count, file: text })),
});

export function noteSupersession(records: CatalogRecords, { target, endpoint, mark }: SupersessionNote): void {
  const key = SUPERSEDED_PREFIX + scheduleKey({ target, endpoint });
  if ((records.get(key) as Supersession | undefined)?.file === mark?.file) return;
  if (mark === undefined) records.delete(key);
  else records.put(key, { ...mark, target, endpoint } satisfies Supersession);
}

export function describeSupersession({ clusterId, file }: PromotionMark): { problem: string; cure: string } {
  return {
    problem: `a standby (cluster ${clusterId}) was promoted in place of this cluster, and writes here are not in the new primary`,
    cure: `Stop this cluster's clients and run "folkmoot standby follow TARGET" with the new primary's backup target. To keep this cluster instead, delete ${file}; a continuous backup then goes on by itself.`,
  };
}
