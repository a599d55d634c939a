import type { ClusterRecord, NodeRecord } from '../metadata/metadata.ts';
import { type ZoneOrder, zoneOrderOf, zonesOf } from '../metadata/zone-order.ts';

/**
 * An operator's own choice always stays. Only an order of several zones is taken up, since clusters that have always preferred one zone
 * rely on its staying with them. A cluster that has taken one up then follows every change.
 */
export function withInheritedZones(own: ClusterRecord, nodes: Iterable<NodeRecord>, source: ZoneOrder): ClusterRecord {
  const staying = [...nodes].filter(({ leaving }) => leaving !== true);
  const zones = zonesOf(source).filter((zone) => staying.some((node) => node.zone === zone));
  const begins = own.preferredZone === undefined && source.preferredZones !== undefined && zones.length > 0;
  return (own.inheritsZones ?? begins) ? { ...own, ...zoneOrderOf(zones), inheritsZones: true } : own;
}
