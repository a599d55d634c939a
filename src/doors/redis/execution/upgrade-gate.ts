/** Keeps what older nodes would drop or misread from being used during a rolling upgrade. */
import { type ClusterVersion, versionObstacle } from '../../../cluster/cluster-version.ts';
import type { Router } from '../../../cluster/view.ts';
import { replyError } from '../protocol/errors.ts';

export function requireUpgraded(router: Pick<Router, 'view'>, feature: string, version: ClusterVersion): void {
  const obstacle = versionObstacle(router.view(), version, feature);
  if (obstacle !== null) throw replyError(`ERR ${obstacle}`);
}
