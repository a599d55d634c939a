/** Splits and merges tablets, one change at a time, on the leader of the metadata group: as operators ask, or by `policy.ts`. */
import { describeError, FolkmootError } from '../../base/errors.ts';
import type { Logger } from '../../base/log.ts';
import { count, listOf, orNull, recordOf, text } from '../../base/shape.ts';
import { delay } from '../metadata/group.ts';
import { METADATA_TABLET, type Metadata, TABLETS_MAX, type TabletRecord } from '../metadata/metadata.ts';
import type { Balancer } from '../placement/balancer.ts';
import type { Slot, TabletId } from '../view.ts';
import { Attempt, type AttemptOptions, abortAll } from './attempt.ts';
import { successorsAsWished, type Wish } from './outcome.ts';
import { planReshape } from './policy.ts';
import { middleBoundary, type Reshape, splitSlot } from './records.ts';

/** How long one request of an operator is waited for; it may be repeated. */
const REQUEST_WAIT_MS = 3_000;
const POLL_MS = 10;
const RETRY_MS = 200;
/** After a failed attempt a tablet is left alone for so long, and twice as long after each further one. */
const REST_MS = 2_000;
const REST_MS_MAX = 600_000;
/** An operator who has removed the cause waits no longer. */
const REST_BY_HAND_MS_MAX = 30_000;

/** Begins it unless another one is under way. The result says what it waits for; empty when it is done. */
const RESHAPE = {
  name: 'reshape.request',
  argument: recordOf({ sources: listOf(count), at: orNull(count) }),
  result: text,
};

/** The tablets that have taken its place; or none yet, and what that waits for. */
export interface ReshapeProgress {
  readonly tablets: readonly TabletId[];
  readonly waitsFor?: string;
}

export interface ReshaperOptions extends AttemptOptions {
  readonly logger: Logger;
  readonly balancer: Pick<Balancer, 'sizes' | 'isCalm' | 'isFit' | 'isDrained' | 'grant'>;
  /** 0: only operators split and merge. */
  readonly splitBytes: number;
  readonly mergeAfter_ms: number;
}

interface Failure {
  readonly why: string;
  readonly at_ms: number;
  readonly rest_ms: number;
  /** Otherwise an obstacle was seen beforehand, and to look again costs nothing. */
  readonly hasBegun: boolean;
}

export class Reshaper {
  /** Of the attempts that this node has carried out. */
  readonly counters = { splits: 0, merges: 0, aborted: 0 };
  readonly #options: ReshaperOptions;
  readonly #failures = new Map<TabletId, Failure>();
  #attempt: Attempt | null = null;
  #isAborting = false;
  /** What was last found to need no change. */
  #settled: readonly unknown[] = [];
  /** Operators go first. */
  #askedAt_ms = Number.NEGATIVE_INFINITY;

  constructor(options: ReshaperOptions) {
    this.#options = options;
    options.rpc.serve(RESHAPE, ({ sources, at }) => this.#answer({ sources, at: at ?? undefined } as Reshape));
  }

  /** Its replicas are to stay where they are. */
  isChanging(tablet: TabletId): boolean {
    return this.#attempt?.reshape.sources.includes(tablet) === true;
  }

  /** On any node. Without `at` it is split in the middle. */
  split(tablet: TabletId, at?: Slot): Promise<ReshapeProgress> {
    return this.#request({ change: 'split', tablet, at }, (record, { tablets }) => {
      const { slotFirst, slotLast } = record;
      if (slotFirst === slotLast) throw refusal(`tablet ${tablet} is one slot`, 'Spread its keys over more slots.');
      if (at !== undefined && !(Number.isInteger(at) && slotFirst < at && at <= slotLast)) {
        throw refusal(`tablet ${tablet} cannot be split at ${at}`, `Name a slot from ${slotFirst + 1} to ${slotLast}.`);
      }
      if (tablets.size >= TABLETS_MAX) throw refusal(`the cluster has ${TABLETS_MAX} tablets`, 'Merge others first.');
      if (this.#options.mayDivide?.() !== false) return { sources: [tablet], at: splitSlot(record, at) };
      const boundary = at ?? middleBoundary(record);
      if (boundary !== undefined && record.sections?.includes(boundary)) return { sources: [tablet], at: boundary };
      throw refusal('a standby splits a tablet only where its primary has split one', 'Split it on the primary first.');
    });
  }

  /** On any node: merges the tablet with the one that has the next slots. */
  merge(tablet: TabletId): Promise<ReshapeProgress> {
    return this.#request({ change: 'merge', tablet }, (record, { tablets }) => {
      const next = [...tablets.values()].find(({ slotFirst }) => slotFirst === record.slotLast + 1);
      if (next === undefined) throw refusal(`no tablet follows tablet ${tablet}`, 'Name the first of two neighbours.');
      return { sources: [tablet, next.id] };
    });
  }

  /** To be called a few times a second. */
  step(): void {
    const { clock, metadata, balancer, splitBytes, mergeAfter_ms } = this.#options;
    if (!this.#isFree() || splitBytes === 0 || !balancer.isCalm) return;
    const { state } = metadata;
    const now_ms = clock.monotonic_ms();
    if (now_ms - this.#askedAt_ms < REQUEST_WAIT_MS) return;
    const isFit = (node: number): boolean => balancer.isFit(node);
    const isDrained = (node: number): boolean => balancer.isDrained(node);
    // Sizes are new every few seconds, so what waits for a time is looked at again.
    const inputs = [state, balancer.sizes, String([...state.nodes.keys()].map(isFit))];
    if (inputs.every((input, at) => input === this.#settled[at])) return;
    const reshape = planReshape(state, {
      sizes: balancer.sizes,
      splitBytes,
      mergeAfter_ms,
      now_ms: clock.wall_ms(),
      mayDivide: this.#options.mayDivide?.(),
      isFit,
      isDrained,
      isResting: (tablet) => {
        const failure = this.#failures.get(tablet);
        return failure !== undefined && now_ms < failure.at_ms + failure.rest_ms;
      },
    });
    if (reshape === null) this.#settled = inputs;
    else void this.#run(reshape, false);
  }

  /** Whether an attempt can begin here. What an earlier one has left, of this node or of another, is aborted first. */
  #isFree(): boolean {
    const { metadata, logger } = this.#options;
    if (!metadata.leading || this.#attempt !== null || this.#isAborting) return false;
    if (![...metadata.state.tablets.values()].some(({ attempt }) => attempt !== undefined)) return true;
    this.#isAborting = true;
    void metadata
      .write(abortAll)
      .catch((error: unknown) => logger.warn({ error: String(error) }, 'a split or merge is not aborted yet'))
      .finally(() => {
        this.#isAborting = false;
      });
    return false;
  }

  async #run(reshape: Reshape, isByHand: boolean): Promise<void> {
    const { clock, logger } = this.#options;
    const { sources } = reshape;
    const attempt = new Attempt(this.#options, reshape, isByHand);
    this.#attempt = attempt;
    try {
      const into = (await attempt.run()).map(({ id }) => id);
      const isSplit = sources.length === 1;
      this.counters[isSplit ? 'splits' : 'merges'] += 1;
      for (const id of sources) this.#failures.delete(id);
      const frozen_ms = Math.round(attempt.frozen_ms);
      logger.info({ tablets: sources, into, frozen_ms }, isSplit ? 'a tablet was split' : 'tablets were merged');
    } catch (error) {
      const why = describeError(error).text;
      this.counters.aborted += 1;
      const at_ms = clock.monotonic_ms();
      for (const id of sources) {
        const last_ms = this.#failures.get(id)?.rest_ms;
        // An operator's request meets the same obstacle several times a second.
        const factor = isByHand && !attempt.hasBegun ? 1 : 2;
        const rest_ms = last_ms === undefined ? REST_MS : Math.min(REST_MS_MAX, factor * last_ms);
        this.#failures.set(id, { why, at_ms, rest_ms, hasBegun: attempt.hasBegun });
      }
      logger.info({ tablets: sources, why }, 'a split or merge was aborted');
    } finally {
      this.#attempt = null;
    }
    this.#isFree();
  }

  async #request(wish: Wish, reshapeOf: (record: TabletRecord, state: Metadata) => Reshape): Promise<ReshapeProgress> {
    const { clock, metadata, leaders, rpc } = this.#options;
    const end_ms = clock.monotonic_ms() + REQUEST_WAIT_MS;
    for (let waitsFor = ''; ; await delay(clock, waitsFor === '' ? POLL_MS : RETRY_MS)) {
      const record = metadata.state.tablets.get(wish.tablet);
      if (record === undefined) return { tablets: successorsAsWished(metadata.state, wish) };
      const reshape = reshapeOf(record, metadata.state);
      if (clock.monotonic_ms() >= end_ms) return { tablets: [], waitsFor };
      const request = { sources: reshape.sources, at: reshape.at ?? null };
      const answer = await rpc.call(leaders.get(METADATA_TABLET)?.node ?? 0, RESHAPE, request, REQUEST_WAIT_MS);
      waitsFor = answer ?? 'the metadata has no leader';
    }
  }

  async #answer(reshape: Reshape): Promise<string | null> {
    const { clock, metadata } = this.#options;
    const [tablet] = reshape.sources;
    const now_ms = clock.monotonic_ms();
    const isDone = (): boolean => reshape.sources.some((id) => !metadata.state.tablets.has(id));
    const resting = reshape.sources
      .flatMap((id) => this.#failures.get(id) ?? [])
      .find(({ hasBegun, at_ms, rest_ms }) => hasBegun && now_ms < at_ms + Math.min(rest_ms, REST_BY_HAND_MS_MAX));
    if (resting === undefined) this.#askedAt_ms = now_ms;
    if (resting === undefined && !isDone() && this.#isFree()) {
      await Promise.race([this.#run(reshape, true), delay(clock, REQUEST_WAIT_MS / 2)]);
    }
    if (!metadata.leading) return null;
    if (isDone()) return '';
    if (resting !== undefined) return resting.why;
    if (this.#attempt === null) return this.#failures.get(tablet)?.why ?? 'beginning';
    return this.isChanging(tablet) ? this.#attempt.state : 'another split or merge';
  }
}

function refusal(text: string, cure: string): FolkmootError {
  return new FolkmootError('BAD_REQUEST', text, cure);
}
