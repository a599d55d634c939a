/** Keeps what nodes of 0.1 would drop or misread from being used during a rolling upgrade. */
import { ClusterVersion, versionObstacle } from '../../../cluster/cluster-version.ts';
import type { Router } from '../../../cluster/view.ts';
import { replyError } from '../protocol/errors.ts';

export function requireUpgraded(router: Pick<Router, 'view'>, feature: string): void {
  const obstacle = versionObstacle(router.view(), ClusterVersion.v0_2, feature);
  if (obstacle !== null) throw replyError(`ERR ${obstacle}`);
}
