import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { silentLogger } from '../base/log.ts';
import { NO_PORTS } from '../base/ports.ts';
import { readCatalogVersion, TransactionRecords } from '../cluster/catalog/catalog-store.ts';
import type { Inventory } from '../cluster/membership/recovery/inventory.ts';
import { planRecovery } from '../cluster/membership/recovery/plan.ts';
import { recoverMetadata } from '../cluster/membership/recovery/recovered-metadata.ts';
import { putCluster, putRemoved, readMetadata } from '../cluster/metadata/metadata.ts';
import { newSpace } from '../doors/cql/schema/ddl-tables.ts';
import { CQL_SECTION } from '../doors/cql/schema/records.ts';
import { nextGroupId } from '../pg/databases/directory-rules.ts';
import { GROUP_SECTION } from '../pg/group/group-record.ts';
import { OfflineReplica } from '../tablet/replicas/offline-replicas.ts';
import { openStore } from './open-store.ts';
import { lastGroupIn } from './postgres.ts';
import { recoverSections } from './recover-sections.ts';

/** Of the tablets 2 to 4. */
function inventoryOf(id: number, ...replicas: [tablet: number, term: number, index: number][]): Inventory {
  return {
    node: { id, redisId: '', name: `db-${id}`, host: '', zone: '', ports: NO_PORTS, token: '', sibling: undefined },
    replicas: replicas.map(([tablet, term, index]) => ({ tablet, term, index, layout: null })),
    slots: [2, 3, 4].map((tablet) => ({ tablet, slotFirst: tablet, slotLast: tablet, sections: [], origin: null })),
    fence: 0,
    lastSpace: 0,
    lastGroup: 0,
  };
}

test('a later term beats a longer log, and every survivor plans alike', () => {
  const first = inventoryOf(1, [1, 2, 9], [2, 3, 10], [3, 5, 20]);
  const second = inventoryOf(4, [1, 2, 9], [2, 2, 99], [3, 5, 21]);
  const plan = planRecovery([first, second]);
  expect([plan.sources.get(2), plan.sources.get(3), plan.emptied]).toEqual([1, 4, [4]]);
  expect(planRecovery([second, first])).toEqual(plan);
});

test('metadata that is older than the data goes past its catalog version, key spaces, groups and nodes', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'folkmoot-recover-'));
  const { store } = await openStore(folder, false, silentLogger);
  onTestFinished(() => store.close().then(() => rm(folder, { recursive: true })));
  for (const name of ['postgres', 'postgres.2', 'postgres.11', 'postgres.old']) await mkdir(join(folder, name));
  const replica = new OfflineReplica(store);
  const inventory = { ...inventoryOf(4, [1, 2, 9]), fence: 7, lastSpace: 300, lastGroup: await lastGroupIn(folder) };
  const recovery = { at_ms: 0, origin: 'old', base: 'old', survivors: [1, 4], inventory, isDone: false };
  replica.change(0, (transaction) => {
    const counts = { initialNodes: 3, replicationFactor: 3, tabletCount: 3, nextNode: 4, nextTablet: 5 };
    putCluster(transaction, { clusterId: 'old', initialMembers: [], ...counts });
    putRemoved(transaction, { id: 1, name: 'db-1', host: '', peerPort: 0 });
    const plan = planRecovery([inventoryOf(1, [1, 1, 1]), inventory]);
    recoverMetadata(transaction, { clusterId: 'new', recovery }, plan, recoverSections);
  });
  const { cluster, nodes, removed } = readMetadata(replica.state);
  expect([cluster?.nextNode, [...nodes.keys()], removed.size]).toEqual([5, [1, 4], 0]);
  expect(readCatalogVersion(replica.state)).toBe(7);
  expect(newSpace(new TransactionRecords(replica.state, CQL_SECTION))).toBe(301);
  expect(nextGroupId(new TransactionRecords(replica.state, GROUP_SECTION))).toBe(12);
});
