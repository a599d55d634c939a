/**
 * A section takes the slices of a base as files, on every replica and past the log (docs/internals/backup.md#bases-as-files). It is for
 * tablets that nobody reads: those of a standby's first copy, and of a whole restore.
 *
 * Invariants:
 *   1. The cursor passes a slice only when every replica that can ever follow this log has it, or when the log has its keys.
 *   2. A replica takes slices only while its own cursor has not passed their round, so a late request overwrites nothing.
 *   3. While a base is open, no chunk is applied. The chunks have all changes since the base began, and put right what is too new.
 *
 * For 1, the leader takes the slices first and then commits an entry. A follower takes them when it has applied that entry, and so refuses
 * every snapshot that was read earlier. All of it happens in one term, so there is no other sender. A replica that joins later begins
 * with a snapshot.
 */

import { FolkmootError } from '../../base/errors.ts';
import { count, finite, listOf, recordOf, type TypeOf } from '../../base/shape.ts';
import { DamagedError } from '../../storage/errors.ts';
import { membersOf } from '../../tablet/conf-state-codec.ts';
import type { Transaction } from '../../tablet/operation.ts';
import { nodeOf } from '../../tablet/replica-id.ts';
import type { Tablet } from '../../tablet/tablet.ts';
import { isRetriable, unavailable } from '../backup/messages.ts';
import { inTime, type Requests } from '../backup/requests.ts';
import { type TabletSpan, tabletSpan } from '../backup/stream.ts';
import { ledTablet, transact } from '../backup/transact.ts';
import { delay } from '../metadata/group.ts';
import { METADATA_TABLET, readMetadata } from '../metadata/metadata.ts';
import { isOwnKeyOfTablet, slotRanges } from '../routing/key-spaces.ts';
import { beginsBase, chunksOfSlice, endOf, newSlices, splitShare } from './base-parts.ts';
import { ChunkQueue } from './chunk-queue.ts';
import { applyChunk, cutInto, keysOf } from './chunks.ts';

/** A follower that needs longer gets the keys through the log, with all others. */
const PATIENCE_MS = { applying: 3_000, taking: 20_000 };
const LOOK_MS = 5;

export interface RoundRequest {
  readonly span: TabletSpan;
  readonly step: number;
  readonly round: number;
}

const takeRequest = recordOf({
  span: tabletSpan,
  step: count,
  round: finite,
  replica: count,
  term: count,
  /** The leader had the slices before this entry. */
  index: count,
  /** Of the slices, which follow each other in the request's data. */
  lengths: listOf(count),
});
type TakeRequest = TypeOf<typeof takeRequest>;

export class BaseLoading {
  readonly #requests: Requests;
  /** A request that is repeated because it takes long waits for the first. */
  readonly #running = new Map<string, Promise<void>>();

  constructor(requests: Requests) {
    this.#requests = requests;
    requests.serve('base-replicas', count, async (id) => ({
      result: await transact(ledTablet(requests.node, METADATA_TABLET), (transaction) => {
        const record = readMetadata(transaction).tablets.get(id);
        if (record === undefined) throw unavailable(`tablet ${id} has been split or merged`);
        return [...record.replicas, ...record.confirmed];
      }),
    }));
    requests.serve('base-take', takeRequest, async (request, data) => ({
      result: await this.#takeAsFollower(request, cutInto(data, request.lengths)),
    }));
  }

  /** On the leader: takes a section's share of a round. */
  stage(request: RoundRequest, share: readonly Buffer[]): Promise<void> {
    const { span, step, round } = request;
    const name = [span.id, span.slotFirst, step, round].join();
    const work =
      this.#running.get(name) ??
      this.#stage(request, share)
        .catch(asDamagedBackup)
        .finally(() => this.#running.delete(name));
    this.#running.set(name, work);
    return work;
  }

  async #stage(request: RoundRequest, share: readonly Buffer[]): Promise<void> {
    const { span, step, round } = request;
    const tablet = ledTablet(this.#requests.node, span.id);
    const isBase = beginsBase(share, span);
    const begun = await transact(tablet, (transaction) => {
      const queue = new ChunkQueue(transaction, span.slotFirst);
      if (!queue.begin(step) || round <= queue.cursor.round) return null;
      if (isBase && queue.openBase(round)) dropKeys(transaction, span);
      return { base: queue.cursor.base, term: transaction.term };
    });
    if (begun === null) return;
    const { base, term } = begun;
    const inTerm: InTerm = (work) =>
      transact(tablet, (transaction) => {
        const queue = new ChunkQueue(transaction, span.slotFirst);
        const { cursor } = queue;
        const isSame = cursor.step === step && cursor.round < round && cursor.base?.round === base?.round;
        if (transaction.term !== term || !isSame) throw unavailable(`tablet ${span.id} has changed meanwhile`);
        work(queue, transaction);
      });
    const parts = splitShare(share, span, base !== undefined);
    const slices = newSlices(parts.slices, span, base?.next ?? '');
    const last = slices.at(-1);
    if (last !== undefined && !(await this.#giveToAll(tablet, request, term, slices, inTerm)))
      await writeThroughLog(slices, inTerm);
    await inTerm((queue, transaction) => {
      if (last !== undefined) queue.advanceBase(endOf(last));
      if (!parts.isOpen) queue.closeBase();
      queue.add(step, round, parts.chunks, false);
      transaction.bypassedDoors?.();
    });
  }

  /** False unless every replica has the slices. */
  async #giveToAll(
    tablet: Tablet,
    request: RoundRequest,
    term: number,
    slices: readonly Buffer[],
    inTerm: InTerm,
  ): Promise<boolean> {
    const requests = this.#requests;
    const { node } = requests;
    const isThere = (replica: number): boolean => replica === tablet.replica || node.isAlive(nodeOf(replica));
    if (![...membersOf(tablet.confState)].every(isThere) || !(await this.#take(tablet, request, slices))) return false;
    await inTerm((queue) => queue.touch());
    const index = tablet.raft.appliedIndex;
    const replicas = membersOf(tablet.confState);
    // One that has left the group may be taken back with its log, as long as the metadata names it.
    const named = await requests.ask<number[]>('base-replicas', tablet.id, { leaderOf: METADATA_TABLET });
    if (named.result.some((replica) => !replicas.has(replica))) return false;
    replicas.delete(tablet.replica);
    if (replicas.size === 0) return true;
    const { span, step, round } = request;
    const data = Buffer.concat(slices);
    const lengths = slices.map(({ length }) => length);
    const give = async (replica: number): Promise<boolean> => {
      const take: TakeRequest = { span, step, round, replica, term, index, lengths };
      const asked = requests.ask<boolean>('base-take', take, { node: nodeOf(replica), data });
      return (await inTime(node.clock, PATIENCE_MS.taking, 'taking files in', asked)).result;
    };
    const answers = await Promise.all([...replicas].map((replica) => give(replica).catch(asRefusal)));
    return answers.every((isTaken) => isTaken);
  }

  async #takeAsFollower(request: TakeRequest, slices: readonly Buffer[]): Promise<boolean> {
    const { node } = this.#requests;
    const end_ms = node.clock.monotonic_ms() + PATIENCE_MS.applying;
    while (!node.isStopped && node.clock.monotonic_ms() < end_ms) {
      const tablet = node.host?.get(request.span.id);
      if (tablet?.installing) return false;
      if (tablet?.replica === request.replica && tablet.raft.appliedIndex >= request.index)
        return (await this.#take(tablet, request, slices)) && tablet.raft.term === request.term;
      await delay(node.clock, LOOK_MS);
    }
    return false;
  }

  async #take(tablet: Tablet, { span, step, round }: RoundRequest, slices: readonly Buffer[]): Promise<boolean> {
    const isWanted = (state: Transaction): boolean => {
      const { cursor } = new ChunkQueue(state, span.slotFirst);
      return cursor.step === step && cursor.round < round && cursor.base !== undefined;
    };
    return (await this.#requests.node.host?.files.take(tablet, slices, isWanted)) === true;
  }
}

/** One transaction, unless the leader or the section's cursor is another than when the round began. */
type InTerm = (work: (queue: ChunkQueue, transaction: Transaction) => void) => Promise<void>;

/** It only puts what the slices have, which does no harm to a replica that has taken them. */
async function writeThroughLog(slices: readonly Buffer[], inTerm: InTerm): Promise<void> {
  for (const slice of slices) {
    const chunks = chunksOfSlice(slice);
    for (const [at, chunk] of chunks.entries()) {
      await inTerm((queue, transaction) => {
        applyChunk(transaction, chunk, []);
        if (at === chunks.length - 1) queue.advanceBase(endOf(slice));
      });
    }
  }
}

function dropKeys(transaction: Transaction, { slotFirst, slotLast }: TabletSpan): void {
  const keys = keysOf(transaction);
  for (const { lo, hi } of slotRanges(slotFirst, slotLast, keys))
    if (!isOwnKeyOfTablet(lo) && keys.firstKey(lo, hi) !== undefined) transaction.deleteRange(lo, hi);
}

function asRefusal(error: unknown): false {
  if (!isRetriable(error)) throw error;
  return false;
}

/** Slices are decoded outside of transactions, in which this error would be the replica's. */
function asDamagedBackup(cause: unknown): never {
  if (!(cause instanceof DamagedError)) throw cause;
  throw new FolkmootError(
    'BACKUP_DAMAGED',
    `the backup has data that cannot be read: ${cause.message}`,
    'Take a new full backup, or use an earlier one.',
    { cause },
  );
}
