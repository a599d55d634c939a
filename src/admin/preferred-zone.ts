/** What is led from outside the zone that an operator prefers, for `status` and `doctor`. */
import { count } from '../base/count.ts';
import { listed } from '../base/listed.ts';
import { type ClusterStatus, postgresGroupsOf } from './cluster-status.ts';
import type { Checkup, Finding } from './doctor/checkup.ts';
import { SWITCHOVER_LOSS } from './doctor/extension-findings.ts';

/** In words; empty when all is in the zone. */
export function ledElsewhere(status: ClusterStatus): string {
  const { nodes, tablets, preferredZone } = status;
  const isOutside = (leader: number): boolean => nodes.some(({ id, zone }) => id === leader && zone !== preferredZone);
  const led = tablets.filter(({ leader }) => isOutside(leader)).length;
  const groups = postgresGroupsOf(status);
  const primaries = groups.filter(({ primary }) => isOutside(primary));
  return listed([
    ...(led > 0 ? [`${count(led)} of ${count(tablets.length)} tablets`] : []),
    ...primaries.map(({ id }) => (groups.length === 1 ? 'SQL' : `SQL group ${id}`)),
  ]);
}

export function* preferredZoneFindings({ status }: Checkup): Iterable<Finding> {
  const { nodes, preferredZone } = status;
  const elsewhere = preferredZone === undefined ? '' : ledElsewhere(status);
  if (elsewhere === '') return;
  const hasNodes = nodes.some(({ zone }) => zone === preferredZone);
  yield {
    code: 'outside-preferred-zone',
    severity: 'warning',
    problem: `nodes outside the preferred zone "${preferredZone}" lead ${elsewhere}`,
    effect: 'Clients in that zone wait for one more round trip.',
    cure: hasNodes
      ? `They return within a minute of a healthy node there. If SQL does not, run "folkmoot pg switchover NODE", which says what is in the way. ${SWITCHOVER_LOSS}`
      : 'No node is in that zone: add one, or run "folkmoot prefer-zone none".',
  };
}
