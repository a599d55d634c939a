/** Which step a standby takes next. */
import { FolkmootError } from '../../base/errors.ts';
import type { Point } from '../../cluster/catalog/standby-record.ts';
import { METADATA_TABLET } from '../../cluster/metadata/metadata.ts';
import { REPLACED_TEXT } from '../../cluster/standby/look-ahead.ts';
import type { StandbyState } from '../../cluster/standby/standby-service.ts';
import type { Change } from '../../cluster/standby/transitions.ts';
import { joinSections } from '../followed-tablets.ts';
import type { Seal } from '../repository/types.ts';
import { highestTerm, tabletsPartOf } from '../tablets-part.ts';
import type { Feed, Stretch } from './parts.ts';

type Begin = Extract<Change, { type: 'begin' }>;

/** Null when the target has nothing for it now. */
export async function findStep(
  feed: Feed,
  state: StandbyState,
  ownId: string,
  delay_ms: number,
  isFinal: boolean,
): Promise<{ begin: Begin; stretch: Stretch } | null> {
  const { point, promotion, generation, primaryId, isMixed } = state.record;
  // A standby that was given another target has no place in it, and the marks there say which of its backups are outdated.
  const isNew = primaryId === undefined;
  const limits = {
    generation: isNew ? ((await feed.promotion())?.generation ?? 0) : generation,
    time_ms: delay_ms === 0 || promotion ? Number.POSITIVE_INFINITY : state.now_ms - delay_ms,
    isForPromotion: promotion !== undefined,
    isFinal,
  };
  for (const after of isNew || isMixed || point === null ? [null] : [point.seal, null]) {
    const stretch = await feed.next(after, limits);
    if (stretch === null) break;
    if (promotion && stretch.isCopy) throw needsCopy();
    const begin = planStep(state, ownId, stretch);
    if (begin !== null) return { begin, stretch };
  }
  return null;
}

/** Null: the standby's tablets cannot hold these restore points, so it needs a copy. Throws for those of a wrong cluster. */
function planStep(state: StandbyState, ownId: string, { seals, isCopy }: Stretch): Begin | null {
  const { record, sections: own, clusterVersion } = state;
  const last = seals.at(-1) as Seal;
  checkSource(last, ownId, record.primaryId);
  checkVersion(last, clusterVersion);
  const spans = tabletsPartOf(last).detail.tablets;
  const starts = new Set(spans.map(({ slotFirst }) => slotFirst));
  const discards = record.phase === 'copying' || own.some((slot) => !starts.has(slot));
  const begin = { type: 'begin', steps: record.steps, step: { to: pointOf(last), isCopy } } as const;
  if (discards) return isCopy ? { ...begin, step: { ...begin.step, tablets: joinSections(spans) } } : null;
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
    term: highestTerm(seal),
    sql: null,
  };
}

function checkSource({ clusterId }: Seal, ownId: string, primaryId = clusterId): void {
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
}

/** The seals of older clusters lack what a standby needs. */
const FOLLOWED_VERSION_MIN = 5;

/** The standby's cluster version counts, and not its software's: while that is held, the release before must be able to read all that it stores. */
function checkVersion({ clusterVersion = 0 }: Seal, ownVersion: number): void {
  if (clusterVersion >= FOLLOWED_VERSION_MIN && clusterVersion <= ownVersion) return;
  throw new FolkmootError(
    'WRONG_VERSION',
    `the backup is of cluster version ${clusterVersion || '3 or older'}, and this standby has version ${ownVersion}`,
    `Upgrade the ${clusterVersion > ownVersion ? 'standby' : 'primary'}, and finish its upgrade.`,
  );
}

function needsCopy(): FolkmootError {
  const text = 'the newer restore points of the target could be reached only by copying all data anew';
  return new FolkmootError('BAD_REQUEST', text, 'Restore them into a new cluster.');
}

export async function checkNotReplaced(feed: Feed, generation: number, ownId: string): Promise<void> {
  const mark = await feed.promotion();
  if (mark === null || mark.generation <= generation) return;
  if (mark.clusterId === ownId) {
    const text =
      "a promotion of this standby has marked the target and was then withdrawn, so the primary's backup has stopped";
    throw new FolkmootError('BAD_REQUEST', text, 'Run "folkmoot standby promote" again.');
  }
  throw new FolkmootError(
    'WRONG_CLUSTER',
    `the cluster ${mark.clusterId} ${REPLACED_TEXT}`,
    'Run "folkmoot standby follow TARGET" with the --backup-to of that cluster.',
  );
}
