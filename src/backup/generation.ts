/** What a backup and its cluster tell each other about promotions. Clusters below version 5 have none. */
import { type Standing, standbyRefusal, standingOf } from '../cluster/backup/seal.ts';
import type { SupersessionNote } from '../cluster/backup/supersession.ts';
import { ClusterVersion } from '../cluster/cluster-version.ts';
import { METADATA_TABLET } from '../cluster/metadata/metadata.ts';
import type { ClusterLink } from './cluster-link.ts';

export function admitsStandbys({ clusterVersion }: ClusterLink): boolean {
  return clusterVersion >= ClusterVersion.v0_5;
}

/** Rejects while the cluster is a standby, before anything is copied in vain. */
export async function askStanding(link: ClusterLink): Promise<Standing> {
  await link.refresh();
  if (!admitsStandbys(link)) return standingOf(undefined);
  const { result } = await link.ask<Standing>('standing', null);
  if (result.isStandby) throw standbyRefusal();
  return result;
}

export async function tellSupersession(link: ClusterLink, note: SupersessionNote): Promise<void> {
  if (admitsStandbys(link)) await link.ask('superseded', note, { leaderOf: METADATA_TABLET });
}
