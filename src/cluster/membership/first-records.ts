/** What the node that forms a cluster writes into the metadata first: the cluster's record, its own, and the users. */
import type { Logger } from '../../base/log.ts';
import { ACCESS_SECTION, putInitialAccess } from '../access/access-records.ts';
import { TransactionRecords } from '../catalog/catalog-store.ts';
import { NEWEST_VERSION } from '../cluster-version.ts';
import type { MetadataGroup } from '../metadata/group.ts';
import { FIRST_NODE, METADATA_TABLET, putCluster, putNode } from '../metadata/metadata.ts';
import { defaultTabletCount } from '../placement/spread.ts';
import type { ClusterOptions, Self } from './cluster-options.ts';
import type { Identity } from './identity.ts';

export class FirstRecords {
  readonly #options: ClusterOptions;
  readonly #metadata: MetadataGroup;
  readonly #log: Logger;
  #writing = false;

  constructor(options: ClusterOptions, metadata: MetadataGroup) {
    this.#options = options;
    this.#metadata = metadata;
    this.#log = options.logger;
  }

  /** Does nothing while an earlier attempt is under way, or when the records are there. */
  write({ clusterId, firstAccess: access, clusterVersion = 0 }: Identity, self: Self): void {
    if (this.#writing) return;
    this.#writing = true;
    const { join, replicationFactor, tablets, heldVersion = NEWEST_VERSION } = this.#options;
    // The node may have been started with a hold only after it had formed the cluster, and made its store.
    const version = Math.max(heldVersion, clusterVersion);
    const initialNodes = Math.max(1, join.length);
    this.#metadata
      .write((transaction, state) => {
        if (state.cluster !== null) return;
        putCluster(transaction, {
          clusterId,
          initialNodes,
          initialMembers: join,
          replicationFactor,
          tabletCount: tablets > 0 ? tablets : defaultTabletCount(initialNodes),
          nextNode: initialNodes + 1,
          nextTablet: METADATA_TABLET + 1,
          version,
          formedVersion: version,
        });
        putNode(transaction, { id: FIRST_NODE, ...self });
        if (access === undefined) return;
        const records = new TransactionRecords(transaction, ACCESS_SECTION);
        putInitialAccess(records, access);
        records.commit();
        for (const [section, values] of Object.entries(access.sections ?? {})) {
          const first = new TransactionRecords(transaction, section);
          for (const [key, value] of Object.entries(values)) first.put(key, value);
          first.commit();
        }
      })
      .catch((error: unknown) => this.#log.warn({ error: String(error) }, 'the first records could not be written'))
      .finally(() => {
        this.#writing = false;
      });
  }
}
