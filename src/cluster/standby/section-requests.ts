/** What the leader of a standby's tablet does for one of its sections. Every request may be repeated, and may come late. */
import type { ByteKey, KeyFinder } from '../../storage/ordered-store.ts';
import { decodeWriteBatch } from '../../storage/write-batch.ts';
import type { Transaction } from '../../tablet/operation.ts';
import type { Tablet } from '../../tablet/tablet.ts';
import type { FollowedWrites, Loader } from '../backup/loading.ts';
import { malformed, unavailable } from '../backup/messages.ts';
import type { Requests } from '../backup/requests.ts';
import { type TabletSpan, writeBatchesOf } from '../backup/stream.ts';
import { ledTablet, transact } from '../backup/transact.ts';
import { isOwnKeyOfTablet } from '../routing/key-spaces.ts';
import { ChunkQueue } from './chunk-queue.ts';

/** A request applies chunks for so long, and then says that there are more. */
const APPLY_MS_MAX = 1_000;

export interface SectionRequest {
  readonly span: TabletSpan;
  readonly step: number;
}

/** The chunks of one round for one section, which follow each other in the request's data. */
export interface Share {
  readonly section: number;
  readonly lengths: readonly number[];
  readonly needsGap: boolean;
}

export interface ApplyRequest extends SectionRequest {
  readonly needsGap: boolean;
  /** No more chunks will come. */
  readonly isStaged: boolean;
}

export function serveSections(requests: Requests, loaders: ReadonlyMap<string, Loader>): void {
  const { node } = requests;
  // All but staging frees space, or is needed for that: a standby that a copy has filled can still be promoted.
  const on = <T>(
    { span }: SectionRequest,
    work: (queue: ChunkQueue, transaction: Transaction) => T,
    usesReserve = true,
  ): Promise<T> =>
    transact(
      ledTablet(node, span.id),
      (transaction) => work(new ChunkQueue(transaction, span.slotFirst), transaction),
      usesReserve,
    );

  /** True when there is more to do. */
  const applyOne = async (request: ApplyRequest): Promise<boolean> => {
    const { span, step, isStaged } = request;
    let listeners: FollowedWrites[] = [];
    const hasMore = await on(request, (queue, transaction) => {
      if (queue.has(step)) {
        listeners = [...loaders.values()].flatMap((loader) => loader.follow?.(transaction, span) ?? []);
        applyChunk(transaction, queue.take(), listeners);
      }
      if (isStaged && !queue.has(step)) queue.closeGap(step);
      return queue.has(step);
    });
    for (const listener of listeners) listener.committed();
    return hasMore;
  };

  requests.serve('standby-stage-here', async (request: SectionRequest & Share & { round: number }, data) => {
    const { step, round, lengths, needsGap } = request;
    requireTermAbove(ledTablet(node, request.span.id), node.metadata.tablets.get(request.span.id)?.replaced?.term ?? 0);
    await on(request, (queue) => queue.add(step, round, cutInto(data, lengths), needsGap), false);
    return { result: null };
  });
  requests.serve('standby-apply-here', async (request: ApplyRequest) => {
    const end_ms = node.clock.monotonic_ms() + APPLY_MS_MAX;
    // Committed by itself: reads on the leader see chunks that are in flight, and gaps only once they are applied.
    await on(request, (queue) => (request.needsGap || queue.needsGap(request.step)) && queue.openGap(request.step));
    let hasMore = true;
    while (hasMore && node.clock.monotonic_ms() <= end_ms) hasMore = await applyOne(request);
    return { result: hasMore };
  });
  // Behind every write that was evaluated so far, and before any late one of a step.
  requests.serve('standby-close-here', async (request: SectionRequest) => {
    await on(request, (queue) => queue.begin(request.step));
    return { result: null };
  });
  // Always a new term, with which the doors forget what they have derived from the keys.
  requests.serve('standby-renew-here', async (request: SectionRequest & { above: number }) => {
    const cursor = await on(request, (queue) => queue.cursor);
    if (cursor.step === request.step)
      requireTermAbove(ledTablet(node, request.span.id), Math.max(request.above, cursor.term));
    // The term counts only once it has a leader that serves.
    return { result: await on(request, () => null) };
  });
}

function requireTermAbove(tablet: Tablet, term: number): void {
  if (tablet.raft.isLeader && tablet.raft.term > term) return;
  tablet.renewAbove(term);
  throw unavailable(`tablet ${tablet.id} is beginning a new term`);
}

export function cutInto(data: Buffer, lengths: readonly number[]): Buffer[] {
  let end = 0;
  const parts = lengths.map((length) => {
    end += length;
    return data.subarray(end - length, end);
  });
  if (end !== data.length) throw malformed('the chunks do not have their lengths');
  return parts;
}

function applyChunk(transaction: Transaction, chunk: Buffer, listeners: readonly FollowedWrites[]): void {
  const admits = (key: ByteKey): boolean => {
    if (isOwnKeyOfTablet(key)) return false;
    for (const listener of listeners) listener.written(key);
    return true;
  };
  for (const batch of writeBatchesOf(chunk, keysOf(transaction))) {
    decodeWriteBatch(batch, {
      range(lo, hi) {
        if (isOwnKeyOfTablet(lo)) return;
        for (const listener of listeners) listener.rangeDeleted(lo, hi);
        transaction.deleteRange(lo, hi);
      },
      put: (key, data, from, to) => admits(key) && transaction.put(key, data.subarray(from, to)),
      delete: (key) => admits(key) && transaction.delete(key),
    });
  }
  transaction.bypassedDoors?.();
}

export function keysOf(transaction: Transaction): KeyFinder {
  return {
    firstKey(lo, hi) {
      let first: ByteKey | undefined;
      transaction.scan(lo, hi, false, (key) => {
        first = key;
        return false;
      });
      return first;
    },
  };
}
