/**
 * One split or merge, as the leader of the metadata group carries it out. It is a two-phase commit with that group as the
 * coordinator's log: whatever goes wrong before the last write, the attempt is aborted and the sources serve on.
 */
import type { Clock } from '../../base/clock.ts';
import { FolkmootError } from '../../base/errors.ts';
import type { Transaction } from '../../tablet/operation.ts';
import { nodeOf } from '../../tablet/replica-id.ts';
import type { Source } from '../../tablet/replicas/succession.ts';
import { BACKUP_SECTION, FINISHED_KEY, RESTORE_KEY } from '../backup/records.ts';
import { readCatalogVersion, TransactionRecords } from '../catalog/catalog-store.ts';
import { isReadOnlyIn } from '../catalog/standby-record.ts';
import { delay, type MetadataGroup } from '../metadata/group.ts';
import { membershipVersion } from '../metadata/membership-changes.ts';
import {
  type ClusterRecord,
  deleteTablet,
  type Metadata,
  putCluster,
  putTablet,
  type TabletRecord,
} from '../metadata/metadata.ts';
import type { Balancer } from '../placement/balancer.ts';
import { CUT } from '../replicas/size-survey.ts';
import type { LeaderTable } from '../routing/leader-table.ts';
import type { Rpc } from '../transport/rpc.ts';
import type { NodeId, Slot, TabletId } from '../view.ts';
import { isAtRest, isOnSameNodes, type Reshape, sectionStart, splitSlot, successorsOf } from './records.ts';
import { FREEZE, FREEZE_TIMEOUT_MS, PREPARE, PREPARE_WAIT_MS, Preparation, type Slow } from './source-leaders.ts';

const ALIGN_POLL_MS = 50;
const CALL_MARGIN_MS = 500;
const CUT_TIMEOUT_MS = 10_000;
/** A flush of the whole tablet is a part of preparing. */
const PREPARE_TIMEOUT_MS = PREPARE_WAIT_MS + 10_000;
/** No other tablet is split while an attempt waits for a follower. */
const LAG_TIMEOUT_MS = 30_000;

export interface AttemptOptions {
  readonly clock: Clock;
  readonly rpc: Rpc;
  readonly metadata: MetadataGroup;
  readonly balancer: Pick<Balancer, 'grant'>;
  readonly leaders: LeaderTable;
  readonly isAlive: (node: NodeId) => boolean;
  readonly isFull: (node: NodeId) => boolean;
  readonly isStopped: () => boolean;
  /** False on a standby, whose sections are its primary's. */
  readonly mayDivide?: () => boolean;
}

export class Attempt {
  readonly reshape: Reshape;
  /** What it is doing, for an operator who waits. */
  state = 'beginning';
  /** From the first freeze until the commit. */
  frozen_ms = 0;
  readonly #options: AttemptOptions;
  readonly #isByHand: boolean;
  #at: Slot | undefined;
  #id = 0;
  /** The records as the attempt found them, and who led them. */
  #sources: { readonly record: TabletRecord; readonly leader: NodeId }[] = [];
  #lastRestore: unknown;

  constructor(options: AttemptOptions, reshape: Reshape, isByHand: boolean) {
    this.#options = options;
    this.reshape = reshape;
    this.#isByHand = isByHand;
    this.#at = reshape.at;
  }

  /** Until then it has cost the sources nothing. */
  get hasBegun(): boolean {
    return this.#id !== 0;
  }

  /** Resolves with the successors. After a rejection the sources may still be marked: see `abortAll`. */
  async run(): Promise<TabletRecord[]> {
    const { clock, metadata, rpc } = this.#options;
    if (this.reshape.at === undefined) await this.#align();
    if (this.reshape.isTooLarge) await this.#findCut();
    await metadata.write((transaction, state) => this.#begin(transaction, state));
    this.state = 'preparing';
    await Promise.all(this.#sources.map(({ record, leader }) => this.#prepare(record.id, leader)));
    const began_ms = clock.monotonic_ms();
    const ends = await Promise.all(
      this.#sources.map(async ({ record: { id }, leader }): Promise<Source> => {
        const end = await rpc.call(leader, FREEZE, this.#request(id), FREEZE_TIMEOUT_MS + CALL_MARGIN_MS);
        if (end === null || ('slow' in end && end.slow.length === 0))
          throw notNow(`${this.#names([leader])} could not freeze tablet ${id} in time`);
        if ('slow' in end)
          throw this.#tooSlow(end, `a replica of tablet ${id} did not answer within ${FREEZE_TIMEOUT_MS} ms`);
        return { id, ...end };
      }),
    );
    const successors = await metadata.write((transaction, state) => this.#commit(transaction, state, ends));
    this.frozen_ms = clock.monotonic_ms() - began_ms;
    return successors;
  }

  /** Has the second tablet's replicas brought to the nodes of the first. */
  async #align(): Promise<void> {
    const { clock, metadata, balancer } = this.#options;
    this.state = 'moving replicas together';
    for (; ; await delay(clock, ALIGN_POLL_MS)) {
      const [left, right] = this.#records(metadata.state) as [TabletRecord, TabletRecord];
      if (!isAtRest(left) || !isAtRest(right)) continue;
      if (isOnSameNodes(left, right)) return;
      await balancer.grant({ type: 'align', tablet: right.id, like: left.id, isByHand: this.#isByHand });
    }
  }

  /** Without an answer, the tablet is split in the middle. */
  async #findCut(): Promise<void> {
    const { metadata, leaders, rpc } = this.#options;
    const [record] = this.#records(metadata.state) as [TabletRecord];
    const cut = await rpc.call(leaders.get(record.id)?.node ?? 0, CUT, { tablet: record.id }, CUT_TIMEOUT_MS);
    if (cut !== null) this.#at = splitSlot(record, cut);
  }

  #begin(transaction: Transaction, state: Metadata): void {
    const cluster = state.cluster as ClusterRecord;
    const records = this.#recordsAtRest(state);
    const led = records.map((record) => {
      const { node = 0, term = 0 } = this.#options.leaders.get(record.id) ?? {};
      if (node === 0) throw notNow(`tablet ${record.id} has no leader`);
      return { record, leader: node, term };
    });
    this.#checkMayDivide(transaction, records);
    this.#lastRestore = lastRestore(transaction);
    this.#id = cluster.nextTablet;
    this.#sources = led;
    for (const { record, term } of led) putTablet(transaction, { ...record, attempt: { id: this.#id, term } });
    putCluster(transaction, { ...cluster, nextTablet: this.#id + 2 });
  }

  async #prepare(tablet: TabletId, leader: NodeId): Promise<void> {
    const { clock, rpc, metadata } = this.#options;
    let lagging: Slow = { slow: [] };
    for (let since_ms = clock.monotonic_ms(); clock.monotonic_ms() - since_ms < LAG_TIMEOUT_MS;) {
      this.#recordsAtRest(metadata.state);
      const preparation = await rpc.call(leader, PREPARE, this.#request(tablet), PREPARE_TIMEOUT_MS);
      if (preparation === null) throw notNow(`the leader of tablet ${tablet} has changed`);
      if (preparation === Preparation.ready) return;
      // A division writes, so it stands still once the cluster has been demoted.
      if (preparation === Preparation.dividing && this.#options.mayDivide?.() !== false)
        since_ms = clock.monotonic_ms();
      if (typeof preparation !== 'number') lagging = preparation;
    }
    throw this.#tooSlow(lagging, `a replica of tablet ${tablet} does not catch up`);
  }

  #tooSlow({ slow }: Slow, why: string): FolkmootError {
    return notNow(
      slow.length === 0 ? why : `${this.#names(slow)} ${slow.length === 1 ? 'is' : 'are'} too slow: ${why}`,
    );
  }

  #names(nodes: readonly NodeId[]): string {
    return nodes.map((node) => this.#options.metadata.state.nodes.get(node)?.name ?? `node ${node}`).join(' and ');
  }

  #commit(transaction: Transaction, state: Metadata, ends: readonly Source[]): TabletRecord[] {
    const records = this.#recordsAtRest(state);
    const isUnchanged = ({ attempt, replicas }: TabletRecord, i: number): boolean =>
      attempt?.id === this.#id && String(replicas) === String(this.#sources[i]?.record.replicas);
    if (!records.every(isUnchanged)) throw notNow('the replicas have changed meanwhile');
    this.#checkMayDivide(transaction, records);
    // It has loaded rows past the division of their section.
    if (lastRestore(transaction) !== this.#lastRestore) throw notNow('a restore has run meanwhile');
    const successors = successorsOf(records, this.#at, {
      attempt: this.#id,
      ends,
      leader: this.#sources[0]?.leader ?? 0,
      catalogVersion: readCatalogVersion(transaction),
      now_ms: transaction.now_ms,
    });
    for (const { id } of records) deleteTablet(transaction, id);
    for (const [number, record] of successors.entries()) {
      putTablet(transaction, this.#isByHand && number > 0 ? { ...record, isSplitByHand: true } : record);
    }
    if (this.#isByHand && successors.length === 1) {
      putCluster(transaction, { ...(state.cluster as ClusterRecord), mergedByHandAt: membershipVersion(state) });
    }
    return successors;
  }

  #checkMayDivide(transaction: Transaction, [record]: readonly TabletRecord[]): void {
    const divides = this.#at !== undefined && sectionStart(record as TabletRecord, this.#at) !== this.#at;
    if (divides && isReadOnlyIn(transaction)) throw notNow('the cluster has become a standby');
  }

  #request(tablet: TabletId) {
    return { tablet, attempt: this.#id, at: this.#at ?? null, knowsSlow: true };
  }

  #recordsAtRest(state: Metadata): TabletRecord[] {
    const records = this.#records(state);
    const [first] = records as [TabletRecord];
    const moving = records.find((record) => !isAtRest(record) || !isOnSameNodes(record, first));
    if (moving !== undefined) throw notNow(`a replica of tablet ${moving.id} is being moved or rebuilt`);
    return records;
  }

  /** Throws unless the attempt can go on. */
  #records({ tablets, nodes }: Metadata): TabletRecord[] {
    const { metadata, isAlive, isFull, isStopped } = this.#options;
    if (!metadata.leading || isStopped()) throw notNow('the leader of the metadata has changed');
    return this.reshape.sources.map((id) => {
      const record = tablets.get(id);
      if (record === undefined) throw notNow(`tablet ${id} is gone`);
      for (const node of record.replicas.map(nodeOf)) {
        const trouble = isAlive(node) ? isFull(node) && 'has a full disk' : 'is down';
        if (trouble) throw notNow(`${nodes.get(node)?.name}, which has a replica of tablet ${id}, ${trouble}`);
      }
      return record;
    });
  }
}

/** Lets the sources of every attempt serve again. */
export function abortAll(transaction: Transaction, { tablets }: Metadata): void {
  for (const { attempt, ...record } of tablets.values()) if (attempt !== undefined) putTablet(transaction, record);
}

/** The number of the restore that finished last. Throws while one is open: it counts its batches by tablet. */
function lastRestore(transaction: Transaction): unknown {
  const records = new TransactionRecords(transaction, BACKUP_SECTION);
  if (records.get(RESTORE_KEY) !== undefined) throw notNow('a restore is unfinished');
  return records.get(FINISHED_KEY);
}

function notNow(why: string): FolkmootError {
  return new FolkmootError('CONFLICT', why, 'Nothing was split or merged. See "folkmoot status", and try again.');
}
