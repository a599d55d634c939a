/** What a backup and its cluster tell each other about promotions. */
import { type Standing, standbyRefusal } from '../cluster/backup/seal.ts';
import type { SupersessionNote } from '../cluster/backup/supersession.ts';
import { METADATA_TABLET } from '../cluster/metadata/metadata.ts';
import type { ClusterLink } from './cluster-link.ts';

/** Rejects while the cluster is a standby, before anything is copied in vain. */
export async function askStanding(link: ClusterLink): Promise<Standing> {
  await link.refresh();
  const { result } = await link.ask<Standing>('standing', null);
  if (result.isStandby) throw standbyRefusal();
  return result;
}

export async function tellSupersession(link: ClusterLink, note: SupersessionNote): Promise<void> {
  await link.ask('superseded', note, { leaderOf: METADATA_TABLET });
}
