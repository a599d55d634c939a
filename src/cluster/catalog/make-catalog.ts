/** Puts together the catalog of one node: its sections, its lease, and both ends of the fencing of changes. */
import type { TabletHost } from '../../tablet/tablet-host.ts';
import type { MetadataGroup } from '../metadata/group.ts';
import { isRetired, METADATA_TABLET } from '../metadata/metadata.ts';
import type { LeaderTable } from '../routing/leader-table.ts';
import type { NodeId } from '../view.ts';
import { type CatalogOptions, ClusterCatalog } from './catalog.ts';
import { CatalogLease, type CatalogLeaseOptions } from './catalog-lease.ts';
import { ChangeFencing } from './change-fencing.ts';
import { TabletFences } from './tablet-fences.ts';

export interface CatalogParts {
  readonly catalog: ClusterCatalog;
  readonly lease: CatalogLease;
  readonly fences: TabletFences;
  readonly fencing: ChangeFencing;
}

export interface MakeCatalogOptions
  extends Pick<CatalogOptions, 'calls' | 'isAlive'>,
    Pick<CatalogLeaseOptions, 'clock' | 'logger' | 'rpc' | 'self' | 'isBelowFloor' | 'timeout_ms'> {
  readonly metadata: MetadataGroup;
  readonly host: () => TabletHost | null;
  readonly leaders: LeaderTable;
  readonly isConnected: (node: NodeId) => boolean;
}

export function makeCatalog(options: MakeCatalogOptions): CatalogParts {
  const { metadata, leaders, self, isAlive, isConnected } = options;
  const isReachable = (node: NodeId): boolean => node === self() || (isAlive(node) && isConnected(node));
  const metadataLeader = (): NodeId => leaders.get(METADATA_TABLET)?.node ?? 0;
  const fences = new TabletFences({ ...options, isReachable, metadata: () => metadata.state });
  const fencing = new ChangeFencing({ ...options, isReachable });
  const lease = new CatalogLease({
    ...options,
    fences,
    metadataLeader,
    // No fence is raised in a retired tablet, so its leader would grant leases for ever.
    leaders: () =>
      leaders.nodes((id) => isRetired(metadata.state, id)).filter((node) => node !== self() && isReachable(node)),
  });
  const catalog = new ClusterCatalog({
    ...options,
    lease,
    fencing,
    leader: metadataLeader,
    liveOthers: () => [...metadata.state.nodes.keys()].filter((node) => node !== self() && isAlive(node)),
    patience_ms: options.timeout_ms,
  });
  return { catalog, lease, fences, fencing };
}
