import { expect, test } from 'vitest';
import type { Clock } from '../../../base/clock.ts';
import { silentLogger } from '../../../base/log.ts';
import { NO_PORTS } from '../../../base/ports.ts';
import { Prng } from '../../../base/prng.ts';
import { MemoryDisk } from '../../../storage/memory-disk.test-support.ts';
import { MemoryStore } from '../../../storage/memory-store.test-support.ts';
import { Wal } from '../../../storage/wal/wal.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { OfflineReplica, ReplicaRewriter } from '../../../tablet/replicas/offline-replicas.ts';
import {
  deleteTablet,
  METADATA_TABLET,
  putCluster,
  putNode,
  putTablet,
  readMetadata,
  type TabletRecord,
} from '../../metadata/metadata.ts';
import { successorsOf } from '../../reshape/records.ts';
import { slotKey, TABLE_SPACE_FIRST } from '../../routing/key-spaces.ts';
import { type ClusterReply, reply, type Seed } from '../cluster-messages.ts';
import { IdentityKeeper } from '../identity-keeper.ts';
import { replicaFinder, surveyStorage } from './inventory.ts';
import { markSurvivor } from './mark-folder.ts';
import { finishRecovery } from './recovery-start.ts';

/** Each has the slot of its id, and one key. */
const TABLETS = [2, 3];
const keyOf = (tablet: number): string => `${slotKey(TABLE_SPACE_FIRST, tablet)}key`;
/** Nodes listen at the port of their id now, so this one at that which follows its first process's. */
const FURTHER: Seed = { node: 4, host: 'old', port: 7072, sibling: { machine: 3, number: 2 } };
const HASTY_CLOCK = {
  wall_ms: () => 0,
  monotonic_ms: () => 0,
  after: (_ms: number, run: () => void) => void setImmediate(run),
} as unknown as Clock;

function putMetadata(transaction: Transaction): void {
  const counts = { initialNodes: 7, replicationFactor: 7, tabletCount: 2, nextNode: 8, nextTablet: 4 };
  putCluster(transaction, { clusterId: 'old', initialMembers: [], ...counts });
  const blank = { redisId: '', host: '', zone: '', ports: NO_PORTS, token: '' };
  for (const id of [1, 2, 3]) putNode(transaction, { id, name: `db-${id}`, ...blank });
  putNode(transaction, { id: FURTHER.node, name: 'db-3/2', ...blank, sibling: FURTHER.sibling });
  for (const id of TABLETS)
    putTablet(transaction, {
      id,
      slotFirst: id,
      slotLast: id,
      founders: [],
      replicas: [],
      confirmed: [],
      generations: {},
    });
}

/** A survivor's data folder. Its replicas hold its own node id. */
class Folder {
  readonly store = new MemoryStore();
  readonly spare = new MemoryStore();
  readonly node: number;
  readonly #disk = new MemoryDisk();
  #logDisk = new MemoryDisk();
  readonly #identity = new IdentityKeeper({ disk: this.#disk, folder: '/data', logger: silentLogger });
  /** Writes to the stores until the process dies. */
  #writesLeft = Number.POSITIVE_INFINITY;

  /** It has the best replicas of the tablets `ahead`. */
  static async of(node: number, ...ahead: number[]): Promise<Folder> {
    const folder = new Folder(node);
    await folder.#disk.makeFolder('/data');
    await folder.#identity.change({ clusterId: 'old', node, seeds: [FURTHER] });
    const storage = await folder.#open();
    for (const id of [METADATA_TABLET, ...TABLETS]) {
      const replica = new OfflineReplica(folder.store);
      replica.change(0, id === METADATA_TABLET ? putMetadata : (each) => each.put(keyOf(id), Buffer.of(node)));
      await new ReplicaRewriter(storage).found(id, 1, replica, ahead.includes(id) ? 9 : 5);
    }
    await storage.wal.close();
    return folder;
  }

  /** It has got so far with merging both tablets into tablet 4: its metadata knows, and it has no replica of that one. */
  static async withMergedMetadata(node: number, index = 2): Promise<Folder> {
    const folder = await Folder.of(node);
    const storage = await folder.#open();
    const replica = new OfflineReplica(folder.store);
    replica.change(0, (transaction) => {
      const sources = TABLETS.map((id) => readMetadata(transaction).tablets.get(id) as TabletRecord);
      const ends = TABLETS.map((id) => ({ id, index, term: 5 }));
      const ending = { attempt: 4, ends, leader: 1, catalogVersion: 0, now_ms: 0 };
      for (const id of TABLETS) deleteTablet(transaction, id);
      for (const merged of successorsOf(sources, undefined, ending)) putTablet(transaction, merged);
    });
    const rewriter = new ReplicaRewriter(storage);
    await rewriter.found(METADATA_TABLET, 1, replica, 9);
    for (const id of TABLETS) await rewriter.remove(id, [{ lo: keyOf(id), hi: `${keyOf(id)}z` }]);
    await storage.wal.close();
    return folder;
  }

  private constructor(node: number) {
    this.node = node;
    for (const store of [this.store, this.spare]) {
      store.write = async (...change) => {
        if (this.#writesLeft-- > 0) return store.apply(...change);
        // The log keeps only what has been flushed.
        this.#logDisk = this.#logDisk.clone();
        throw new Error('crash');
      };
    }
  }

  /** As `folkmoot recover`. */
  async mark(...survivors: number[]): Promise<void> {
    const { inventory, metadata } = surveyStorage(await this.#read(), this.spare, this.node);
    await markSurvivor(this.#disk, '/data', this.#identity.current, { survivors, inventory, at_ms: 0 }, metadata);
    await this.#identity.beginLife('');
  }

  machineOf(node: number): number {
    return this.#identity.machineOf(node);
  }

  get answer(): ClusterReply {
    const { clusterId, node, recovery } = this.#identity.current;
    return reply({ clusterId, node, ...(recovery && { inventory: recovery.inventory, plan: recovery.plan }) });
  }

  async start(ask: (node: number) => Promise<ClusterReply | null>, writes = Number.POSITIVE_INFINITY): Promise<void> {
    this.#writesLeft = writes;
    let rounds = 0;
    await finishRecovery({
      clock: HASTY_CLOCK,
      logger: silentLogger,
      identity: this.#identity,
      openStorage: () => this.#open(),
      spares: { open: async () => this.spare, discard: async () => undefined },
      place: { host: '', port: this.node },
      others: [1, 2, 3].filter((port) => port !== this.node).map((port) => ({ host: '', port })),
      ask: ({ port }) => ask(port),
      isStopped: () => ++rounds > 3,
    });
  }

  /** For each tablet, the node whose data the replica in use has. */
  async contents(merged?: number): Promise<(number | undefined)[]> {
    const find = replicaFinder(await this.#read(), null);
    return TABLETS.map((id) => find(merged ?? id, { slotFirst: id, slotLast: id })?.state.get(keyOf(id))?.[0]);
  }

  async #open() {
    const log = await Wal.open({
      disk: this.#logDisk,
      folder: '/wal',
      logger: silentLogger,
      prng: new Prng(1),
      segmentBytes: 65_536,
    });
    return { ...log, store: this.store, discardDamaged: async () => undefined };
  }

  async #read() {
    const storage = await this.#open();
    await storage.wal.close();
    return { ...storage, lastBatch: storage.wal.durableBatch };
  }
}

const answersOf =
  (...folders: Folder[]) =>
  async (node: number): Promise<ClusterReply | null> =>
    folders.find((folder) => folder.node === node)?.answer ?? null;

async function markedPair(): Promise<[Folder, Folder]> {
  const pair = await Promise.all([Folder.of(1, 2), Folder.of(2, METADATA_TABLET, 3)]);
  for (const folder of pair) await folder.mark(1, 2);
  return pair;
}

const crashes = (start: Promise<void>): Promise<boolean> =>
  start.then(
    () => false,
    (error: Error) => (error.message === 'crash' ? true : Promise.reject(error)),
  );

test('a survivor that dies at any write goes on by the same plan', async () => {
  for (let writes = 0, hasCrashed = true; hasCrashed; writes += 1) {
    const pair = await markedPair();
    hasCrashed = false;
    for (const folder of pair) if (await crashes(folder.start(answersOf(...pair), writes))) hasCrashed = true;
    for (const folder of pair) await folder.start(answersOf(...pair));
    expect([await pair[0].contents(), await pair[1].contents()], `after ${writes} writes`).toEqual([
      [1, undefined],
      [undefined, 2],
    ]);
  }
});

test.each([
  ['has not heard of a merge', 2],
  ['has the last copy, from long before a merge,', 9],
])('a survivor that %s gives the merged tablet its data, whenever it dies', async (_what, index) => {
  for (let writes = 0, hasCrashed = true; hasCrashed; writes += 1) {
    const pair = await Promise.all([Folder.of(1), Folder.withMergedMetadata(2, index)]);
    for (const folder of pair) await folder.mark(1, 2);
    hasCrashed = await crashes(pair[0].start(answersOf(...pair), writes));
    for (const folder of pair) await folder.start(answersOf(...pair));
    expect([await pair[0].contents(4), await pair[0].contents()], `after ${writes} writes`).toEqual([
      [1, 1],
      [undefined, undefined],
    ]);
  }
});

test('a survivor that dies at any write of two recoveries still has all its replicas, when the other is lost', async () => {
  for (let first = 0, firstCrashed = true; firstCrashed; first += 1) {
    for (let second = 0, secondCrashed = true; secondCrashed; second += 1) {
      const [folder, lost] = await markedPair();
      firstCrashed = await crashes(folder.start(answersOf(lost), first));
      await folder.mark(1);
      secondCrashed = await crashes(folder.start(answersOf(), second));
      await folder.start(answersOf());
      expect(await folder.contents(), `after ${first} and ${second} writes`).toEqual([1, 1]);
    }
  }
});

test('a source that was damaged after its inventory stops the start, and a new plan takes the spare', async () => {
  const pair = await markedPair();
  const [sound, damaged] = pair;
  await sound.start(answersOf(damaged));
  damaged.store.damaged = [{ lo: keyOf(3), hi: `${keyOf(3)}\0` }];
  const before = new Map(damaged.store.entries);
  await expect(damaged.start(answersOf(sound))).rejects.toThrow('tablet 3 was damaged');
  await damaged.mark(1, 2);
  await expect(damaged.start(answersOf(sound))).rejects.toThrow('another survivor has gone on');
  expect(damaged.store.entries).toEqual(before);
  await sound.mark(1, 2);
  expect(sound.answer.clusterId).toBe(damaged.answer.clusterId);
  for (const folder of pair) await folder.start(answersOf(...pair));
  expect(await sound.contents()).toEqual([1, 1]);
});

test('a survivor that waits for a third goes by the newest inventory of the second', async () => {
  const all = await Promise.all([Folder.of(1, 2), Folder.of(2, 3), Folder.of(3)]);
  const [waiting, damaged, late] = all;
  for (const folder of all) await folder.mark(1, 2, 3);
  let isLateUp = false;
  await waiting.start(async (node) => {
    if (node === damaged.node || isLateUp) return answersOf(...all)(node);
    damaged.store.damaged = [{ lo: keyOf(3), hi: `${keyOf(3)}\0` }];
    await damaged.mark(1, 2, 3);
    isLateUp = true;
    return null;
  });
  await late.start(answersOf(...all));
  expect(await waiting.contents()).toEqual([1, 1]);
});

test('survivors at new addresses find a further process beside its first one, and remember its machine', async () => {
  const all = await Promise.all([Folder.of(1), Folder.of(3), Folder.of(FURTHER.node)]);
  for (const folder of all) await folder.mark(1, 3, FURTHER.node);
  for (const folder of all) await folder.start(answersOf(...all));
  expect(all.map((folder) => folder.machineOf(FURTHER.node))).toEqual([3, 3, 3]);
});
