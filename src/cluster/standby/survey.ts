/** What a cluster finds out about its targets and its SQL before its role changes. look-ahead.ts judges it. */

import type { Obstacle } from '../../base/obstacles.ts';
import { count, finite, flag, oneOf, optional, orNull, recordOf, type Shape, text } from '../../base/shape.ts';

export interface TargetsRequest {
  /** Tries the node's `--backup-to`. An answer that is at most so old will do. */
  readonly ownAge_ms?: number | undefined;
  /** Reads this target, and that of the node's `--standby-of`, as a follower would. */
  readonly named?: string | undefined;
  /** Reads only the mark of the target that the cluster follows. */
  readonly readsMark?: boolean | undefined;
  /** A target that takes longer counts as silent. */
  readonly wait_ms: number;
}

/** The operations of pg/planned/obstacle-list.ts that concern two clusters. A rehearsal is a promotion with `--keep-primary`. */
export type RegionOperation = 'switch' | 'promotion' | 'rehearsal' | 'follow';

export interface SurveyRequest {
  readonly targets?: TargetsRequest | undefined;
  readonly sql?:
    | { readonly operation: RegionOperation; readonly listsFiles: boolean; readonly wait_ms: number }
    | undefined;
}

export interface Promoted {
  readonly clusterId: string;
  readonly generation: number;
}

export interface TargetReport {
  readonly target: string;
  /** Why it cannot be used. The other fields say nothing then. */
  readonly failure: { readonly text: string; readonly cure: string } | null;
  /** Of its newest restore point. */
  readonly owner: (Promoted & { readonly time_ms: number; readonly clusterVersion: number }) | null;
  /** Its mark of the highest generation. */
  readonly mark: Promoted | null;
  /** What a standby has written there to try it. Whoever reads the same has the same place before it, by whatever path. */
  readonly token: string | null;
}

/** Each report is null if it was not asked for, or if the node lacks the option. */
export interface NodeTargets {
  readonly own: TargetReport | null;
  readonly named: TargetReport | null;
  readonly configured: TargetReport | null;
  readonly followedMark: Promoted | null;
  readonly delay_ms: number;
}

export interface LackingFile {
  readonly node: string;
  readonly kind: 'extension' | 'library';
  readonly name: string;
  /** With what needs it. */
  readonly described: string;
}

export interface SqlSurvey {
  readonly obstacles: readonly Obstacle[];
  readonly lacking: readonly LackingFile[];
  /** Not every group, server and database has answered. */
  readonly isPartial: boolean;
}

export interface Survey {
  readonly nodes: readonly (NodeTargets & { readonly name: string })[];
  /** Living nodes that have not answered. */
  readonly silent: readonly string[];
  readonly sql: SqlSurvey;
}

/** A node never sees a target itself: `folkmoot start` gives it this. Never rejects. */
export type TryTargets = (request: TargetsRequest) => Promise<NodeTargets>;

export const isTargetsRequest: Shape<TargetsRequest> = recordOf({
  ownAge_ms: optional(count),
  named: optional(text),
  readsMark: optional(flag),
  wait_ms: count,
});

export const isSurveyRequest: Shape<SurveyRequest> = recordOf({
  targets: optional(isTargetsRequest),
  sql: optional(
    recordOf({ operation: oneOf('switch', 'promotion', 'rehearsal', 'follow'), listsFiles: flag, wait_ms: count }),
  ),
});

const PROMOTED = { clusterId: text, generation: count };
const isReport = orNull(
  recordOf({
    target: text,
    failure: orNull(recordOf({ text, cure: text })),
    owner: orNull(recordOf({ ...PROMOTED, time_ms: finite, clusterVersion: count })),
    mark: orNull(recordOf(PROMOTED)),
    token: orNull(text),
  }),
);

export const isNodeTargets: Shape<NodeTargets> = recordOf({
  own: isReport,
  named: isReport,
  configured: isReport,
  followedMark: orNull(recordOf(PROMOTED)),
  delay_ms: count,
});
