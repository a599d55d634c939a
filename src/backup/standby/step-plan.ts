/** Which step leads along a stretch of restore points, as a pure function. */
import { FolkmootError } from '../../base/errors.ts';
import type { Point } from '../../cluster/catalog/standby-record.ts';
import { ClusterVersion, NEWEST_VERSION } from '../../cluster/cluster-version.ts';
import { METADATA_TABLET } from '../../cluster/metadata/metadata.ts';
import type { ChangeRequest, StandbyState } from '../../cluster/standby/standby-service.ts';
import { joinSections } from '../followed-tablets.ts';
import type { Seal } from '../repository/types.ts';
import { tabletsPartOf } from '../tablets-part.ts';
import type { Stretch } from './parts.ts';

type Begin = Extract<ChangeRequest, { type: 'begin' }>;

/** Null: the standby's tablets cannot hold these restore points, so it needs a copy. Throws for those of a wrong cluster. */
export function planStep(
  { record, sections: own }: StandbyState,
  ownId: string,
  { seals, isCopy }: Stretch,
): Begin | null {
  const last = seals.at(-1) as Seal;
  checkSource(last, ownId, record.primaryId);
  const spans = tabletsPartOf(last).detail.tablets;
  const starts = new Set(spans.map(({ slotFirst }) => slotFirst));
  const discards = record.phase === 'copying' || own.some((slot) => !starts.has(slot));
  const begin = { type: 'begin', steps: record.steps, step: { to: pointOf(last), isCopy }, discards } as const;
  if (discards) return isCopy ? { ...begin, tablets: joinSections(spans) } : null;
  return starts.size === own.length ? begin : { ...begin, step: { ...begin.step, sections: [...starts] } };
}

function pointOf(seal: Seal): Point {
  const { name, time_ms, clusterId, generation = 0 } = seal;
  const cuts = tabletsPartOf(seal).detail.positions.map(({ log }) => log);
  const metadataIndex = cuts.find(({ tablet }) => tablet === METADATA_TABLET)?.index ?? 0;
  return {
    seal: name,
    time_ms,
    clusterId,
    generation,
    metadataIndex,
    term: Math.max(...cuts.map(({ term }) => term)),
    sql: null,
  };
}

function checkSource({ clusterId, clusterVersion = 0 }: Seal, ownId: string, primaryId = clusterId): void {
  if (clusterId === ownId)
    throw new FolkmootError(
      'WRONG_CLUSTER',
      "the target holds this cluster's own backups",
      'Name the --backup-to of the primary.',
    );
  if (clusterId !== primaryId) {
    throw new FolkmootError(
      'WRONG_CLUSTER',
      `the target holds the backups of the cluster ${clusterId}, and this standby follows ${primaryId}`,
      'Correct --standby-of. To replace all data here by that of the other cluster, run "folkmoot standby follow TARGET".',
    );
  }
  if (clusterVersion >= ClusterVersion.v0_5 && clusterVersion <= NEWEST_VERSION) return;
  throw new FolkmootError(
    'WRONG_VERSION',
    `the backup is of cluster version ${clusterVersion || '3 or older'}, and this standby has version ${NEWEST_VERSION}`,
    clusterVersion > NEWEST_VERSION ? 'Upgrade the standby.' : 'Upgrade the primary, and finish its upgrade.',
  );
}
