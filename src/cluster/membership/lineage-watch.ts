/**
 * Tells peers this node's lineage, and checks theirs against what it remembers (lineage.ts).
 *
 *  1. The first frame on a link is the lineage. Raft frames are taken only from a peer whose lineage is sound.
 *  2. The number of the durable batch goes ahead of the Raft frames that rest on it, so a peer that has an
 *     acknowledgement also has its batch. What is remembered reaches the disk within a second.
 *  3. What a node remembers of others follows its lineage, so a witness hears of a divergence before it takes an entry.
 *
 * Frame: kind u8 | 1: a lineage, JSON | 2: durable batch f64 | 3: "you are rolled back", the remembered lineage, JSON
 *              | 4: the current incarnation has served | 5: what the sender remembers of its peers, JSON.
 */
import type { Disk } from '../../base/disk.ts';
import type { Logger } from '../../base/log.ts';
import { parseJson } from '../../base/shape.ts';
import type { Transport } from '../transport/transport.ts';
import { Channel } from '../transport/types.ts';
import type { NodeId } from '../view.ts';
import {
  compareLineage,
  type Finding,
  type Incarnation,
  type Lineage,
  lineage,
  type PeerLineages,
  peerLineages,
} from './lineage.ts';
import { readLineage, saveLineage } from './lineage-file.ts';

const Kind = { lineage: 1, batch: 2, rolledBack: 3, served: 4, remembered: 5 } as const;
const BATCH_FRAME_BYTES = 9;
const INCARNATIONS_MAX = 16;

export interface LineageWatchOptions {
  readonly disk: Disk;
  readonly folder: string;
  readonly logger: Logger;
  readonly transport: Pick<Transport, 'sendUrgent' | 'process'>;
  readonly durableBatch: () => number;
  /** Of this node's metadata replica; 0 while it has none. */
  readonly generation: () => number;
  /** A peer has shown that this node is rolled back, and has seen it at this epoch. */
  readonly rolledBack: (epoch: number) => void;
  /** As last heard. */
  readonly isMember: (node: NodeId) => boolean;
  readonly diverged: (peer: NodeId) => void;
}

export class LineageWatch {
  readonly #options: LineageWatchOptions;
  readonly #peers = new Map<NodeId, { -readonly [Field in keyof Lineage]: Lineage[Field] }>();
  /** Connected peers that have been told the lineage, with the last batch that they were told. */
  readonly #told = new Map<NodeId, number>();
  readonly #distrusted = new Set<NodeId>();
  /** Peers whose last lineage is the one that is remembered: their batch numbers continue it. */
  readonly #followed = new Set<NodeId>();
  readonly #batchFrame = Buffer.alloc(BATCH_FRAME_BYTES, Kind.batch);
  #incarnations: readonly Incarnation[] = [];
  #toldGeneration = 0;
  #rolledBack = 0;
  #isDirty = false;
  #saving: Promise<void> = Promise.resolve();
  #isSaving = false;

  constructor(options: LineageWatchOptions) {
    this.#options = options;
  }

  async load(): Promise<void> {
    const { own, peers, rolledBack } = await readLineage(this.#options.disk, this.#options.folder);
    this.#incarnations = own.incarnations;
    this.#rolledBack = rolledBack;
    for (const peer of peers) this.#peers.set(peer.node, { ...peer.lineage });
  }

  /** Before the first link, and before anything is written to the log. */
  begin(epoch: number, firstBatch: number): Promise<void> {
    const current = { id: this.#options.transport.process, epoch, firstBatch, hasServed: false };
    this.#incarnations = [...this.#incarnations, current].slice(-INCARNATIONS_MAX);
    return this.#save();
  }

  get own(): Lineage {
    const { generation, durableBatch } = this.#options;
    return { generation: generation(), batch: durableBatch(), incarnations: this.#incarnations };
  }

  /** The generation of the metadata replica with which this folder was last found to be rolled back; 0 for never. */
  get rolledBackGeneration(): number {
    return this.#rolledBack;
  }

  /** Holds over restarts, until the metadata replica is replaced. */
  noteRolledBack(generation: number): Promise<void> {
    this.#rolledBack = generation;
    return this.#save();
  }

  /** A replica here has a leader. */
  noteServed(): void {
    const current = this.#incarnations.at(-1);
    if (current === undefined || current.hasServed) return;
    this.#incarnations = this.#incarnations.with(-1, { ...current, hasServed: true });
    this.#isDirty = true;
    for (const node of this.#told.keys())
      this.#options.transport.sendUrgent(node, Channel.lineage, Buffer.of(Kind.served));
  }

  get remembered(): PeerLineages {
    return [...this.#peers].map(([node, lineage]) => ({ node, lineage }));
  }

  lastIncarnationOf(node: NodeId): Incarnation | undefined {
    return this.#peers.get(node)?.incarnations.at(-1);
  }

  judge(node: NodeId, told: Lineage): Finding {
    // Before `begin` the last incarnation is an earlier process.
    const last = this.#incarnations.at(-1);
    return compareLineage(this.#peers.get(node), told, last?.id === this.#options.transport.process && last.hasServed);
  }

  /** By what a third node remembers, which may be from before a rebuild or a removal that this one has seen. */
  hasDiverged({ node, lineage }: PeerLineages[number]): boolean {
    if (!this.#options.isMember(node)) return false;
    return lineage.generation === this.#peers.get(node)?.generation && this.judge(node, lineage) === 'diverged';
  }

  isTrusted(node: NodeId): boolean {
    return !this.#distrusted.has(node);
  }

  peerUp(node: NodeId): void {
    this.#tell(node);
    this.#send(node, Kind.remembered, this.remembered);
  }

  peerDown(node: NodeId): void {
    this.#told.delete(node);
  }

  /** Before each Raft frame. */
  tellBatch(node: NodeId): void {
    const told = this.#told.get(node);
    const batch = this.#options.durableBatch();
    if (told === undefined || told === batch) return;
    this.#told.set(node, batch);
    this.#batchFrame.writeDoubleLE(batch, 1);
    this.#options.transport.sendUrgent(node, Channel.lineage, this.#batchFrame);
  }

  /** To be called many times a second, and when the metadata replica is lost. Peers that get no Raft frames are witnesses too. */
  step(): void {
    const isRenewed = this.#options.generation() !== this.#toldGeneration;
    this.#toldGeneration = this.#options.generation();
    for (const node of this.#told.keys()) {
      if (isRenewed) this.#tell(node);
      else this.tellBatch(node);
    }
  }

  frame(from: NodeId, bytes: Buffer): void {
    if (bytes[0] === Kind.batch && bytes.length === BATCH_FRAME_BYTES) {
      const known = this.#peers.get(from);
      const batch = bytes.readDoubleLE(1);
      if (known === undefined || !this.#followed.has(from) || !Number.isSafeInteger(batch)) return;
      known.batch = batch;
      this.#isDirty = true;
      return;
    }
    if (bytes[0] === Kind.served) {
      const known = this.#peers.get(from);
      const current = known?.incarnations.at(-1);
      if (known === undefined || current === undefined || !this.#followed.has(from)) return;
      known.incarnations = known.incarnations.with(-1, { ...current, hasServed: true });
      this.#isDirty = true;
      return;
    }
    const told = parseJson(bytes.subarray(1));
    if (bytes[0] === Kind.remembered && peerLineages(told)) this.#checkRemembered(from, told);
    else if (!lineage(told)) this.#options.logger.warn({ from }, 'a malformed lineage was dropped');
    else if (bytes[0] === Kind.lineage) this.#check(from, told);
    // The verdict may be about replicas that have been given up since.
    else if (compareLineage(told, this.own, true) !== 'sound') {
      this.#options.rolledBack(told.incarnations.at(-1)?.epoch ?? 0);
    }
  }

  /** To be called once a second. */
  saveIfChanged(): void {
    if (!this.#isDirty || this.#isSaving) return;
    this.#save().catch((error: unknown) => {
      this.#options.logger.debug({ error: String(error) }, 'the lineage could not be saved; trying again');
    });
  }

  async stop(): Promise<void> {
    await (this.#isDirty ? this.#save() : this.#saving).catch(() => undefined);
  }

  #check(from: NodeId, told: Lineage): void {
    const finding = this.judge(from, told);
    this.#followed.delete(from);
    if (finding === 'sound') {
      this.#distrusted.delete(from);
      // It may have given up its replicas in memory only, and come back with them.
      if (told.generation === 0 && (this.#peers.get(from)?.generation ?? 0) > 0) return;
      this.#followed.add(from);
      this.#peers.set(from, { ...told });
      this.#isDirty = true;
      return;
    }
    this.#distrusted.add(from);
    if (finding === 'diverged') this.#options.diverged(from);
    else {
      this.#options.logger.warn({ peer: from }, 'a node has come back with an older copy of its data, and is rebuilt');
      this.#send(from, Kind.rolledBack, this.#peers.get(from));
    }
  }

  #checkRemembered(from: NodeId, remembered: PeerLineages): void {
    const reported = remembered.find((each) => this.hasDiverged(each));
    if (reported === undefined) return;
    this.#distrusted.add(from);
    this.#options.diverged(reported.node);
  }

  #tell(node: NodeId): void {
    const { own } = this;
    this.#told.set(node, own.batch);
    this.#send(node, Kind.lineage, own);
  }

  #send(node: NodeId, kind: number, value: Lineage | PeerLineages | undefined): void {
    const bytes = Buffer.concat([Buffer.of(kind), Buffer.from(JSON.stringify(value), 'utf8')]);
    this.#options.transport.sendUrgent(node, Channel.lineage, bytes);
  }

  #save(): Promise<void> {
    const write = async (): Promise<void> => {
      this.#isDirty = false;
      this.#isSaving = true;
      try {
        await saveLineage(this.#options.disk, this.#options.folder, {
          own: this.own,
          peers: this.remembered,
          rolledBack: this.#rolledBack,
        });
      } catch (error) {
        this.#isDirty = true;
        throw error;
      } finally {
        this.#isSaving = false;
      }
    };
    this.#saving = this.#saving.then(write, write);
    return this.#saving;
  }
}
