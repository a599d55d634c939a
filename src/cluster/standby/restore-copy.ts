/**
 * A whole restore that stores the backup's keys as they are, by the rounds of a standby's first copy. These requests come between `begin`
 * and `publish` (backup/restore-steps.ts). Each may be repeated, and may come late.
 */

import { count, finite, listOf, optional, recordOf, type TypeOf, text, where } from '../../base/shape.ts';
import type { Transaction } from '../../tablet/operation.ts';
import { unavailable } from '../backup/messages.ts';
import { BACKUP_SECTION, RESTORE_KEY, type RestoreCopy, type RestoreRecord } from '../backup/records.ts';
import type { Requests } from '../backup/requests.ts';
import { displaced } from '../backup/restore-steps.ts';
import { ledTablet, transact } from '../backup/transact.ts';
import type { ClusterCatalog } from '../catalog/catalog.ts';
import { raiseCatalogVersion, readVersion, TransactionRecords } from '../catalog/catalog-store.ts';
import { newTablet } from '../catalog/standby-record.ts';
import { type ClusterRecord, METADATA_TABLET, putCluster, readMetadata } from '../metadata/metadata.ts';
import { isZoneList, zoneOrderOf } from '../metadata/zone-order.ts';
import { SLOT_COUNT } from '../view.ts';
import { applySections, partsOf, sectionsIn, stageSections } from './all-sections.ts';
import { replaceTablets } from './followed-metadata.ts';
import { withInheritedZones } from './inherited-zones.ts';
import { share } from './section-requests.ts';

/** A restore has tablets of its own, whose ids keep other requests out. The steps of a standby count from 1. */
const STEP = 0;

/** All but the number are of the backup. */
const tabletsRequest = recordOf({
  number: count,
  tablets: where(listOf(newTablet), (tablets) => tablets.at(-1)?.slotLast === SLOT_COUNT - 1),
  /** The highest of its tablets. */
  term: count,
  /** As its cluster was formed. */
  tabletCount: where(count, (tablets) => tablets > 0),
  /** Left out unless its cluster preferred several zones. */
  preferredZones: optional(where(listOf(text), isZoneList)),
});
export type TabletsRequest = TypeOf<typeof tabletsRequest>;

const ROUND = { number: count, round: finite };

export function serveRestoreCopy(requests: Requests, catalog: ClusterCatalog): void {
  const { node } = requests;
  const on = <T>(number: number, work: (transaction: Transaction, copy: RestoreCopy, put: Put) => T): Promise<T> =>
    transact(ledTablet(node, METADATA_TABLET), (transaction) => {
      const records = new TransactionRecords(transaction, BACKUP_SECTION);
      const record = records.get(RESTORE_KEY) as RestoreRecord | undefined;
      if (record?.copy === undefined || record.number !== number) throw displaced();
      return work(transaction, record.copy, (copy) => {
        records.put(RESTORE_KEY, { ...record, copy });
        records.commit();
      });
    });
  const sectionsOf = (number: number) =>
    on(number, (transaction, { hasTablets }) => {
      if (!hasTablets) throw unavailable('the restore has not made its tablets yet');
      return sectionsIn(transaction);
    });
  const enforce = (version: number): Promise<void> =>
    catalog.enforce(BACKUP_SECTION, version).catch((error: Error) => Promise.reject(unavailable(error.message)));

  requests.serve(
    'restore-tablets',
    tabletsRequest,
    async ({ number, tablets, term, tabletCount, preferredZones = [] }) => {
      // Only the fences of the old tablets reach a leader that is cut off from the metadata, so they stay until all doors are closed.
      await enforce(await on(number, (transaction) => readVersion(transaction, BACKUP_SECTION)));
      const { rounds, version } = await on(number, (transaction, copy, put) => {
        if (!copy.hasTablets) {
          replaceTablets(transaction, tablets, term, node);
          adoptRoots(transaction, tabletCount);
          if (preferredZones.length > 0) adoptZones(transaction, preferredZones);
          raiseCatalogVersion(transaction);
          put({ ...copy, hasTablets: true });
        }
        return { rounds: copy.rounds, version: readVersion(transaction, BACKUP_SECTION) };
      });
      await enforce(version);
      return { result: rounds };
    },
  );
  requests.serve('restore-stage', recordOf({ ...ROUND, shares: listOf(share) }), async (request, data) => {
    const { number, round, shares } = request;
    const parts = partsOf(request, data);
    await stageSections(requests, await sectionsOf(number), { step: STEP, round, shares, takesFiles: true }, parts);
    // Only the last part of a round has a whole number.
    const rounds = Math.floor(round);
    await on(number, (_transaction, copy, put) => rounds > copy.rounds && put({ ...copy, rounds }));
    return { result: null };
  });
  requests.serve('restore-apply', recordOf(ROUND), async ({ number, round }) => {
    const common = { step: STEP, needsGap: false, isStaged: false, sealedRound: round };
    const work = (await sectionsOf(number)).map((span) => ({ ...common, span }));
    return { result: await applySections(requests, work) };
  });
}

type Put = (copy: RestoreCopy) => void;

/** Where the queues of views are depends on how the backup's cluster was formed. This one still splits until it has its own number of tablets. */
function adoptRoots(transaction: Transaction, tabletCount: number): void {
  const cluster = readMetadata(transaction).cluster as ClusterRecord;
  putCluster(transaction, { ...cluster, tabletCount, ownTabletCount: cluster.ownTabletCount ?? cluster.tabletCount });
}

function adoptZones(transaction: Transaction, zones: readonly string[]): void {
  const { cluster, nodes } = readMetadata(transaction);
  putCluster(transaction, withInheritedZones(cluster as ClusterRecord, nodes.values(), zoneOrderOf(zones)));
}
