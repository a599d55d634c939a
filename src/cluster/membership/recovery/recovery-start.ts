/**
 * The first start of a folder that `folkmoot recover` has marked (docs/internals/copies.md): the survivors exchange their
 * inventories, and each rewrites its storage by the same plan. Nothing is changed before all have answered. A crash is
 * followed by the same steps, since inventories stay in `node.json`.
 */
import { FolkmootError } from '../../../base/errors.ts';
import { OfflineReplica, ReplicaRewriter } from '../../../tablet/offline-replicas.ts';
import { replicaId } from '../../../tablet/replica-id.ts';
import { delay } from '../../metadata/group.ts';
import { unrecoverable } from '../../metadata/membership-changes.ts';
import { METADATA_RANGE, METADATA_TABLET } from '../../metadata/metadata.ts';
import { slotRanges } from '../../routing/key-spaces.ts';
import type { HostPort } from '../../transport/peer-addresses.ts';
import type { NodeId } from '../../view.ts';
import type { ClusterReply, ClusterRequest, Seed } from '../cluster-messages.ts';
import type { ClusterOptions, OpenedStorage } from '../cluster-options.ts';
import type { Recovery } from '../identity.ts';
import type { IdentityKeeper } from '../identity-keeper.ts';
import type { Inventory } from './inventory.ts';
import { planRecovery, type RecoveryPlan } from './plan.ts';
import { recoverMetadata } from './recovered-metadata.ts';

const POLL_MS = 200;
const WARN_INTERVAL_MS = 5_000;

export interface RecoveryStartOptions
  extends Pick<ClusterOptions, 'clock' | 'logger' | 'openStorage' | 'recoverSections'> {
  readonly identity: IdentityKeeper;
  readonly place: HostPort;
  /** Where other members may be. */
  readonly others: readonly HostPort[];
  readonly ask: (address: HostPort, request: ClusterRequest) => Promise<ClusterReply | null>;
  readonly isStopped: () => boolean;
}

interface Survivor {
  readonly seed: Seed;
  readonly inventory: Inventory;
}

/** Does nothing unless a recovery is due. Before the storage is opened for a TabletHost. */
export async function finishRecovery(options: RecoveryStartOptions): Promise<void> {
  const { identity, logger, openStorage } = options;
  const { recovery } = identity.current;
  if (recovery === undefined || recovery.isDone) return;
  const survivors = await findSurvivors(options, recovery);
  const plan = planRecovery(survivors.map(({ inventory }) => inventory));
  const storage = await openStorage(false);
  try {
    await rewriteStorage(options, recovery, plan, storage);
    await durable(storage);
  } finally {
    await storage.wal.close();
    await storage.store.close();
  }
  await identity.change({
    recovery: { ...recovery, isDone: true },
    seeds: survivors.map(({ seed }) => seed),
    voters: [plan.sources.get(METADATA_TABLET) as NodeId],
  });
  logger.warn(
    { origin: recovery.origin, survivors: recovery.survivors, emptied: plan.emptied },
    'the cluster is recovered from its survivors; writes that only the other nodes had are lost',
  );
}

async function findSurvivors(options: RecoveryStartOptions, recovery: Recovery): Promise<Survivor[]> {
  const { clock, logger, identity, place, others, ask, isStopped } = options;
  const { clusterId, node: self } = identity.current;
  const found = new Map<NodeId, Survivor>([[self, { seed: { node: self, ...place }, inventory: recovery.inventory }]]);
  const missing = (): NodeId[] => recovery.survivors.filter((node) => !found.has(node));
  const askOne = async ({ host, port }: HostPort): Promise<void> => {
    const answer = await ask({ host, port }, { type: 'inventory' });
    if (answer?.clusterId !== clusterId || answer.inventory === undefined || !missing().includes(answer.node)) return;
    found.set(answer.node, { seed: { node: answer.node, host, port }, inventory: answer.inventory });
  };
  for (let warnAt_ms = 0; missing().length > 0; await delay(clock, POLL_MS)) {
    await Promise.all(others.map(askOne));
    if (isStopped()) throw new FolkmootError('DRAINING', 'the node was stopped before it served', 'Start it again.');
    if (missing().length === 0 || clock.monotonic_ms() < warnAt_ms) continue;
    warnAt_ms = clock.monotonic_ms() + WARN_INTERVAL_MS;
    logger.warn(
      { nodes: missing() },
      'waiting for survivors: run the same `folkmoot recover` on each, and start it with --join naming the others',
    );
  }
  return [...found.values()];
}

async function rewriteStorage(
  { clock, identity, recoverSections }: RecoveryStartOptions,
  recovery: Recovery,
  plan: RecoveryPlan,
  storage: OpenedStorage,
): Promise<void> {
  const { clusterId, node } = identity.current;
  const { store, wal } = storage;
  const replica = replicaId(node, 1);
  const found = OfflineReplica.readAll({ ...storage, lastBatch: wal.durableBatch });
  const kept = new Map<number, OfflineReplica>();
  for (const [tablet, source] of plan.sources) {
    if (source !== node || plan.emptied.includes(tablet)) continue;
    const whole = found.get(tablet);
    if (!whole) throw unrecoverable(`the replica of tablet ${tablet} was damaged after "folkmoot recover" had read it`);
    kept.set(tablet, whole);
  }
  kept.get(METADATA_TABLET)?.change(clock.wall_ms(), (transaction) => {
    recoverMetadata(transaction, { clusterId, recovery }, plan, recoverSections);
  });
  const rewriter = new ReplicaRewriter(storage);
  for (const [tablet, source] of kept) await rewriter.found(tablet, replica, source, plan.term);
  for (const { tablet, slotFirst, slotLast } of recovery.inventory.slots) {
    if (kept.has(tablet)) continue;
    await rewriter.remove(tablet, slotRanges(slotFirst, slotLast, store));
    if (plan.sources.get(tablet) === node) await rewriter.found(tablet, replica, new OfflineReplica(store), plan.term);
  }
  if (kept.has(METADATA_TABLET)) return;
  await rewriter.remove(METADATA_TABLET, [METADATA_RANGE]);
  await rewriter.addEmpty(METADATA_TABLET, replica);
}

/** Closing alone would pass over a write that fails or finds no room. */
function durable({ wal }: OpenedStorage): Promise<void> {
  return new Promise((resolve, reject) => {
    const look = (): void => {
      if (wal.durableBatch >= wal.newestBatch) resolve();
    };
    wal.onDurable = look;
    wal.onError = reject;
    wal.onStalled = () => reject(wal.spaceError);
    wal.flush();
    look();
  });
}
