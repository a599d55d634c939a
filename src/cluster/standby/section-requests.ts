/** What the leader of a tablet does for one of its sections, on a standby or in a whole restore. Every request may be repeated, and may come late. */
import { count, finite, flag, listOf, optional, recordOf, type TypeOf } from '../../base/shape.ts';
import type { Transaction } from '../../tablet/operation.ts';
import type { Tablet } from '../../tablet/tablet.ts';
import type { FollowedWrites, Loader } from '../backup/loading.ts';
import { unavailable } from '../backup/messages.ts';
import type { Requests } from '../backup/requests.ts';
import { tabletSpan } from '../backup/stream.ts';
import { ledTablet, transact } from '../backup/transact.ts';
import { BaseLoading } from './base-loading.ts';
import { ChunkQueue } from './chunk-queue.ts';
import { applyChunk, cutInto } from './chunks.ts';

/** A request applies chunks for so long, and then says that there are more. */
const APPLY_MS_MAX = 1_000;

const SECTION = { span: tabletSpan, step: count };
const sectionRequest = recordOf(SECTION);
export type SectionRequest = TypeOf<typeof sectionRequest>;

/** The chunks of one round for one section, which follow each other in the request's data. */
const SHARE = { section: finite, lengths: listOf(count), needsGap: flag };
export const share = recordOf(SHARE);
export type Share = TypeOf<typeof share>;

const applyRequest = recordOf({
  ...SECTION,
  needsGap: flag,
  /** No more chunks will come. */
  isStaged: flag,
  /** This round has ended at a seal, so the bases that have begun up to it are complete. */
  sealedRound: optional(finite),
});
export type ApplyRequest = TypeOf<typeof applyRequest>;

/** Only the last part of a round has a whole number. */
const stageHereRequest = recordOf({ ...SECTION, ...SHARE, round: finite, takesFiles: optional(flag) });

export function serveSections(requests: Requests, loaders: ReadonlyMap<string, Loader>): void {
  const { node } = requests;
  const bases = new BaseLoading(requests);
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
    const { span, step, isStaged, sealedRound = 0 } = request;
    let listeners: FollowedWrites[] = [];
    const hasMore = await on(request, (queue, transaction) => {
      const base = queue.cursor.step === step ? queue.cursor.base : undefined;
      if (base !== undefined && !isStaged && base.round > sealedRound) return false;
      if (base !== undefined) queue.closeBase();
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

  requests.serve('standby-stage-here', stageHereRequest, async (request, data) => {
    const { step, round, lengths, needsGap } = request;
    requireTermAbove(ledTablet(node, request.span.id), node.metadata.tablets.get(request.span.id)?.replaced?.term ?? 0);
    const chunks = cutInto(data, lengths);
    if (request.takesFiles) await bases.stage(request, chunks);
    else await on(request, (queue) => queue.add(step, round, chunks, needsGap), false);
    return { result: null };
  });
  requests.serve('standby-apply-here', applyRequest, async (request) => {
    const end_ms = node.clock.monotonic_ms() + APPLY_MS_MAX;
    // Committed by itself: reads on the leader see chunks that are in flight, and gaps only once they are applied.
    await on(request, (queue) => (request.needsGap || queue.needsGap(request.step)) && queue.openGap(request.step));
    let hasMore = true;
    while (hasMore && node.clock.monotonic_ms() <= end_ms) hasMore = await applyOne(request);
    return { result: hasMore };
  });
  // Behind every write that was evaluated so far, and before any late one of a step.
  requests.serve('standby-close-here', sectionRequest, async (request) => {
    await on(request, (queue) => queue.begin(request.step));
    return { result: null };
  });
  // Always a new term, with which the doors forget what they have derived from the keys.
  requests.serve('standby-renew-here', recordOf({ ...SECTION, above: count }), async (request) => {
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
