/** What a standby or a restored cluster takes of the preferred zones of the cluster whose data it gets. It may stand in other zones. */
import { ClusterVersion, FIRST_VERSION } from '../cluster-version.ts';
import type { ClusterRecord, NodeRecord } from '../metadata/metadata.ts';
import { type ZoneOrder, zoneOrderOf, zonesOf } from '../metadata/zone-order.ts';

/**
 * An operator's own choice always stays. Only an order of several zones is taken up, since clusters that have always preferred one zone
 * rely on its staying with them. A cluster that has taken one up then follows every change.
 */
export function withInheritedZones(own: ClusterRecord, nodes: Iterable<NodeRecord>, source: ZoneOrder): ClusterRecord {
  if ((own.version ?? FIRST_VERSION) < ClusterVersion.v0_6) return own;
  const staying = [...nodes].filter(({ leaving }) => leaving !== true);
  const zones = zonesOf(source).filter((zone) => staying.some((node) => node.zone === zone));
  const begins = own.preferredZone === undefined && source.preferredZones !== undefined && zones.length > 0;
  return (own.inheritsZones ?? begins) ? { ...own, ...zoneOrderOf(zones), inheritsZones: true } : own;
}
