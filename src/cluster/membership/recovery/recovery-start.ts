/**
 * The first start of a folder that `folkmoot recover` has marked (docs/internals/copies.md): the survivors exchange their
 * inventories, and each rewrites its storage by the same plan. Nothing is changed before all have answered. A crash is
 * followed by the same steps, since inventories stay in `node.json` and no replica is removed before it is a spare.
 */

import { FolkmootError } from '../../../base/errors.ts';
import { ownPortsOf } from '../../../base/process-ports.ts';
import { shellLine } from '../../../base/shell-line.ts';
import type { KeyFinder, OrderedStore } from '../../../storage/ordered-store.ts';
import { replicaId } from '../../../tablet/replica-id.ts';
import { copyState, OfflineReplica, ReplicaRewriter } from '../../../tablet/replicas/offline-replicas.ts';
import { saveSpare } from '../../../tablet/replicas/spare-replicas.ts';
import { delay } from '../../metadata/group.ts';
import { METADATA_TABLET } from '../../metadata/metadata.ts';
import type { HostPort } from '../../transport/peer-addresses.ts';
import type { NodeId } from '../../view.ts';
import type { ClusterReply, ClusterRequest, Seed } from '../cluster-messages.ts';
import type { ClusterOptions, OpenedStorage } from '../cluster-options.ts';
import type { Recovery } from '../identity.ts';
import type { IdentityKeeper } from '../identity-keeper.ts';
import { type Inventory, rangesOf, replicaFinder } from './inventory.ts';
import { planRecovery, type RecoveryPlan } from './plan.ts';
import { recoverMetadata } from './recovered-metadata.ts';
import { adoptTablets } from './successors.ts';

const POLL_MS = 200;
const WARN_INTERVAL_MS = 5_000;

export interface RecoveryStartOptions
  extends Pick<ClusterOptions, 'clock' | 'logger' | 'openStorage' | 'recoverSections' | 'divideOffline' | 'spares'> {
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
  /** The digest of the plan that it has carried out already. */
  readonly plan?: string | undefined;
}

/** Does nothing unless a recovery is due. Before the storage is opened for a TabletHost. */
export async function finishRecovery(options: RecoveryStartOptions): Promise<void> {
  const { identity, logger } = options;
  const { recovery } = identity.current;
  if (recovery === undefined || recovery.isDone) return;
  const survivors = await findSurvivors(options, recovery);
  const plan = planRecovery(survivors.map(({ inventory }) => inventory));
  if (survivors.some((survivor) => (survivor.plan ?? plan.digest) !== plan.digest)) {
    throw outdated('another survivor has gone on from other replicas than the folders hold now', recovery);
  }
  const adopting = await openChecked(options);
  try {
    await adoptTablets(adopting, recovery.inventory, plan, {
      durable: () => durable(adopting),
      divide: options.divideOffline,
    });
  } finally {
    await adopting.wal.close();
    await adopting.store.close();
  }
  const storage = await openChecked(options);
  let spareStore: OrderedStore | null = null;
  try {
    spareStore = (await options.spares?.open(survivors.length > 1)) ?? null;
    await rewriteStorage(options, recovery, plan, storage, spareStore);
    await durable(storage);
  } finally {
    await spareStore?.close();
    await storage.wal.close();
    await storage.store.close();
  }
  await identity.change({
    recovery: { ...recovery, isDone: true, plan: plan.digest },
    seeds: survivors.map(({ seed, inventory: { node } }) => (node.sibling ? { ...seed, sibling: node.sibling } : seed)),
    voters: [plan.sources.get(METADATA_TABLET) as NodeId],
  });
  logger.warn(
    { origin: recovery.origin, survivors: recovery.survivors, emptied: plan.emptied },
    'the cluster is recovered from its survivors; writes that only the other nodes had are lost',
  );
}

/** Checked whole, as by the survey that the plan rests on. */
function openChecked({ openStorage }: RecoveryStartOptions): Promise<OpenedStorage> {
  return openStorage(false, { isChecked: true });
}

async function findSurvivors(options: RecoveryStartOptions, recovery: Recovery): Promise<Survivor[]> {
  const { clock, logger, identity, place, others, ask, isStopped } = options;
  const { clusterId, node: self } = identity.current;
  const found = new Map<NodeId, Survivor>([[self, { seed: { node: self, ...place }, inventory: recovery.inventory }]]);
  const missing = (): NodeId[] => recovery.survivors.filter((node) => !found.has(node));
  const askOne = async ({ host, port }: HostPort): Promise<void> => {
    const answer = await ask({ host, port }, { type: 'inventory' });
    if (answer?.clusterId !== clusterId || answer.inventory === undefined || answer.node === self) return;
    // It replaces an earlier answer: `folkmoot recover` may have been run again there.
    if (recovery.survivors.includes(answer.node))
      found.set(answer.node, {
        seed: { node: answer.node, host, port },
        inventory: answer.inventory,
        plan: answer.plan,
      });
  };
  // A machine may have a new address, and --join names only its first process.
  const besideFirstOnes = (): HostPort[] =>
    identity.others.flatMap(({ node, sibling }) => {
      const first = sibling && found.get(sibling.machine)?.seed;
      if (!first || !missing().includes(node)) return [];
      return { host: first.host, port: ownPortsOf(first.port, sibling.number).peer };
    });
  for (let warnAt_ms = 0; missing().length > 0; await delay(clock, POLL_MS)) {
    await Promise.all(others.map(askOne));
    await Promise.all(besideFirstOnes().map(askOne));
    if (isStopped()) throw new FolkmootError('DRAINING', 'the node was stopped before it served', 'Start it again.');
    if (missing().length === 0 || clock.monotonic_ms() < warnAt_ms) continue;
    warnAt_ms = clock.monotonic_ms() + WARN_INTERVAL_MS;
    logger.warn(
      { nodes: missing() },
      'waiting for survivors: run the same `folkmoot recover` on each, and start it with --join naming the others; if one is lost, run it again on the rest without that one',
    );
  }
  return [...found.values()];
}

async function rewriteStorage(
  { clock, identity, recoverSections }: RecoveryStartOptions,
  recovery: Recovery,
  plan: RecoveryPlan,
  storage: OpenedStorage,
  spareStore: OrderedStore | null,
): Promise<void> {
  const { clusterId, node } = identity.current;
  const { store, wal } = storage;
  const find = replicaFinder({ ...storage, lastBatch: wal.durableBatch }, spareStore);
  const tablets = [undefined, ...plan.tablets].map((slots) => {
    const id = slots?.tablet ?? METADATA_TABLET;
    const isSource = plan.sources.get(id) === node;
    const own = find(id, slots);
    if (isSource && own === undefined && !plan.emptied.includes(id)) {
      throw outdated(`the replica of tablet ${id} was damaged after "folkmoot recover" had read it`, recovery);
    }
    return { id, isSource, own, rangesIn: (content: KeyFinder) => rangesOf(slots, content) };
  });
  const rewriter = new ReplicaRewriter(storage);
  const replica = replicaId(node, 1);
  for (const { id, isSource, own, rangesIn } of tablets) {
    const isInUse = own?.store === store;
    if (isInUse && !isSource && spareStore !== null) await saveSpare(spareStore, id, own, rangesIn);
    if (!isInUse || !isSource) await rewriter.remove(id, rangesIn(store));
    if (!isSource) {
      if (id === METADATA_TABLET) await rewriter.addEmpty(id, replica);
      continue;
    }
    if (own !== undefined && !isInUse) await copyState(own, rangesIn(own.overlay), store);
    const source = isInUse ? own : new OfflineReplica(store, own?.overlay.appliedIndex);
    if (id === METADATA_TABLET) {
      source.change(clock.wall_ms(), (transaction) => {
        recoverMetadata(transaction, { clusterId, recovery }, plan, recoverSections);
      });
    }
    await rewriter.found(id, replica, source, plan.term);
  }
}

function outdated(why: string, { survivors }: Recovery): FolkmootError {
  return new FolkmootError(
    'UNRECOVERABLE',
    why,
    `Nothing was removed. Stop all survivors, run "folkmoot recover ${shellLine(...survivors)} --force" on each, and start them.`,
  );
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
