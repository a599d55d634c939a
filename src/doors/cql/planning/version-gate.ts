/** What nodes of Folkmoot 0.1 would drop or misread is refused while the cluster may have one. */
import { ClusterVersion, versionObstacle } from '../../../cluster/cluster-version.ts';

import type { ClusterView, Router } from '../../../cluster/view.ts';
import { KEY_BYTES_MAX } from '../../../storage/ordered-store.ts';
import { invalidRequest } from '../errors.ts';
import type { Statement } from '../language/ast.ts';
import { PART_BYTES_MAX } from '../rows/layout.ts';
import { isSasiClass } from '../schema/index-kinds.ts';
import type { PlannedMutation } from './modification.ts';

/** Partition and clustering as they are stored. */
const OLD_ROW_KEY_BYTES = KEY_BYTES_MAX - PART_BYTES_MAX - 20;

export function checkStatementVersion(view: ClusterView, statement: Statement): void {
  const feature = newFeatureOf(statement);
  if (feature !== null) demand(view, feature);
}

export function checkKeyVersion(router: Router, planned: readonly PlannedMutation[]): void {
  for (const { mutation } of planned) {
    for (const change of mutation.changes) {
      const clustering = change.kind === 'upsert' ? (change.clustering?.length ?? 0) : 0;
      if (mutation.partition.length + clustering >= OLD_ROW_KEY_BYTES) demand(router.view(), 'Keys over 1,600 bytes');
    }
  }
}

/** An old node that is asked for the second page of groups would give all of them again. */
export function mayPageGroups(view: ClusterView): boolean {
  return versionObstacle(view, ClusterVersion.v0_2, 'Pages of groups') === null;
}

function demand(view: ClusterView, feature: string): void {
  const obstacle = versionObstacle(view, ClusterVersion.v0_2, feature);
  if (obstacle !== null) throw invalidRequest(obstacle);
}

function newFeatureOf(statement: Statement): string | null {
  switch (statement.kind) {
    case 'createView':
      return 'Materialized views';
    case 'createFunction':
    case 'createAggregate':
      return 'User-defined functions';
    case 'createTable':
      return statement.isCompactStorage ? 'COMPACT STORAGE' : null;
    case 'createIndex':
      if (isSasiClass(statement.class)) return 'SASI indexes';
      return statement.properties.has('options') ? 'Index options' : null;
    case 'alterType':
      return statement.action.kind === 'add' ? 'ALTER TYPE ADD' : null;
    case 'alterTable':
      return statement.action.kind === 'drop' && statement.action.timestamp !== undefined
        ? 'DROP USING TIMESTAMP'
        : null;
    default:
      return null;
  }
}
