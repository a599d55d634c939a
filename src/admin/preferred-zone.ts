/** What is led from outside the zone that an operator prefers most, for `status` and `doctor`. */

import { count } from '../base/count.ts';
import { listed } from '../base/listed.ts';
import { shellLine } from '../base/shell-line.ts';
import { zonesOf, zonesText } from '../cluster/metadata/zone-order.ts';
import { type ClusterStatus, type NodeStatus, postgresGroupsOf } from './cluster-status.ts';
import type { Checkup, Finding } from './doctor/checkup.ts';
import { SWITCHOVER_LOSS } from './doctor/extension-findings.ts';

/** In words; empty when all is in the zone. */
export function ledElsewhere(status: ClusterStatus): string {
  const { tablets } = status;
  const led = tablets.filter(({ leader }) => isOutside(status, leader)).length;
  const groups = postgresGroupsOf(status);
  const primaries = groups.filter(({ primary }) => isOutside(status, primary));
  return listed([
    ...(led > 0 ? [`${count(led)} of ${count(tablets.length)} tablets`] : []),
    ...primaries.map(({ id }) => (groups.length === 1 ? 'SQL' : `SQL group ${id}`)),
  ]);
}

export function* preferredZoneFindings({ status }: Checkup): Iterable<Finding> {
  const { preferredZone } = status;
  const elsewhere = preferredZone === undefined ? '' : ledElsewhere(status);
  if (elsewhere === '') return;
  const order = status.preferredZones === undefined ? '' : ` (the order is ${zonesText(status)})`;
  yield {
    code: 'outside-preferred-zone',
    severity: 'warning',
    problem: `nodes outside the preferred zone "${preferredZone}" lead ${elsewhere}${order}`,
    effect: 'Clients in that zone wait for one more round trip.',
    cure: cureOf(status),
  };
}

function cureOf(status: ClusterStatus): string {
  const { nodes, tablets, preferredZone } = status;
  const inZone = nodes.filter(({ zone, leaving }) => zone === preferredZone && leaving !== true);
  if (inZone.length === 0) return 'No node is in that zone: add one, or run "folkmoot prefer-zone none".';
  const unable = inZone.flatMap((node) => (hindranceOf(node) === '' ? [] : `${node.name} is ${hindranceOf(node)}`));
  if (unable.length > 0) return `Bring the zone's nodes back into service: ${listed(unable)}.`;
  if (tablets.some(({ leader }) => isOutside(status, leader)))
    return `Tablets return once they have a replica there, which takes room and balancing. "folkmoot prefer-zone ${shellLine(...zonesOf(status))}" also brings those that were placed by hand.`;
  return inZone.some(({ ports }) => ports.postgres !== 0)
    ? `SQL returns once a standby there has caught up. If it does not, run "folkmoot pg switchover NODE", which says what is in the way. ${SWITCHOVER_LOSS}`
    : 'No node there runs PostgreSQL: start one with it, or run "folkmoot prefer-zone none".';
}

/** Empty when the node may lead. */
function hindranceOf({ alive, drained, diskFull, sick }: NodeStatus): string {
  if (!alive) return 'down';
  if (drained) return 'drained';
  if (diskFull) return 'full';
  return sick ? 'degraded' : '';
}

function isOutside({ nodes, preferredZone }: ClusterStatus, leader: number): boolean {
  return nodes.some(({ id, zone }) => id === leader && zone !== preferredZone);
}
