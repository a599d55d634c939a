/** How large and busy the tablets are and how much room the nodes have: each leader estimates its own, and tells whoever asks. */

import type { Clock } from '../../base/clock.ts';
import { count, listOf, recordOf } from '../../base/shape.ts';
import type { OrderedStore } from '../../storage/ordered-store.ts';
import { storedBytes } from '../../tablet/room/stored-bytes.ts';
import type { Tablet } from '../../tablet/tablet.ts';
import type { TabletHost } from '../../tablet/tablet-host.ts';
import { METADATA_TABLET, type Metadata } from '../metadata/metadata.ts';
import type { Sizes } from '../placement/loads.ts';
import { slotRanges } from '../routing/key-spaces.ts';
import type { SlotLoad } from '../routing/slot-load.ts';
import type { Rpc } from '../transport/rpc.ts';
import { LOAD_WINDOW_MS, type NodeId, type Slot, type SlotSpan, type TabletId } from '../view.ts';
import { cutByBytes } from './cut-by-bytes.ts';

const TIMEOUT_MS = 2_000;
/** An answer waits so long for estimates, and none is begun later. The others are for a later survey. */
const MEASURING_MS = 300;
/** A tablet that is written to is estimated again after so long. */
const AGE_MS_MAX = 5_000;

const SIZES = {
  name: 'sizes',
  argument: recordOf({}),
  result: recordOf({
    free: count,
    tablets: listOf(recordOf({ id: count, bytes: count, sent: count })),
    loads: listOf(recordOf({ id: count, rate: count, medianSlot: count })),
  }),
};

/** The slot before which a tablet is best split for its size. */
export const CUT = {
  name: 'sizes.cut',
  argument: recordOf({ tablet: count }),
  result: count,
};

export interface Survey extends Sizes {
  /** Bytes of the snapshots that are on their way, by tablet. */
  readonly sent: ReadonlyMap<TabletId, number>;
}

export interface SizeSurveyOptions {
  readonly clock: Clock;
  readonly rpc: Rpc;
  readonly host: () => TabletHost | null;
  readonly store: () => OrderedStore | undefined;
  readonly metadata: () => Metadata;
  readonly load: SlotLoad;
  readonly livingNodes: () => readonly NodeId[];
}

export class SizeSurvey {
  readonly #options: SizeSurveyOptions;
  readonly #estimates = new WeakMap<Tablet, { bytes: number; index: number; at_ms: number }>();
  readonly #ledSince = new WeakMap<Tablet, { term: number; at_ms: number }>();
  /** Surveys that come meanwhile share it. */
  #measuring: Promise<void> | null = null;

  constructor(options: SizeSurveyOptions) {
    this.#options = options;
    options.rpc.serve(SIZES, () => this.#answer());
    options.rpc.serve(CUT, ({ tablet }) => this.#cut(tablet));
  }

  /** Leaves out what nodes that do not answer know. */
  async ask(): Promise<Survey> {
    const { rpc, livingNodes } = this.#options;
    const survey = {
      tablets: new Map<TabletId, number>(),
      free: new Map<NodeId, number>(),
      sent: new Map<TabletId, number>(),
      loads: new Map<TabletId, { rate: number; medianSlot: number }>(),
    };
    const askNode = async (node: NodeId): Promise<void> => {
      const answer = await rpc.call(node, SIZES, {}, TIMEOUT_MS);
      if (answer === null) return;
      survey.free.set(node, answer.free);
      for (const { id, ...load } of answer.loads) survey.loads.set(id, load);
      for (const { id, bytes, sent } of answer.tablets) {
        survey.tablets.set(id, bytes);
        survey.sent.set(id, sent);
      }
    };
    await Promise.all(livingNodes().map(askNode));
    return survey;
  }

  /** About what this node has of a tablet, which the metadata may have dropped. 0 when the store cannot say. */
  async bytesHere({ id, slotFirst, slotLast }: SlotSpan & { readonly id: TabletId }): Promise<number> {
    const store = this.#options.store();
    const unflushed = this.#options.host()?.get(id)?.overlay.bytes ?? 0;
    try {
      const ranges = await store?.findRanges((content) => slotRanges(slotFirst, slotLast, content));
      return store && ranges ? unflushed + (await store.estimateBytes(ranges)) : 0;
    } catch {
      // Others deal with a store that is damaged or closed.
      return 0;
    }
  }

  async #answer() {
    const host = this.#options.host();
    const store = this.#options.store();
    if (host === null || store === undefined) return null;
    const led = [...host.all()].filter(({ id, raft }) => id !== METADATA_TABLET && raft.isLeader);
    await this.#measureAWhile(led, store);
    const tablets = led.flatMap((tablet) => {
      const stored = this.#estimates.get(tablet)?.bytes;
      return stored === undefined ? [] : [{ id: tablet.id, bytes: stored, sent: host.snapshotBytesSent(tablet.id) }];
    });
    const loads = led.flatMap((tablet) => this.#loadOf(tablet));
    return { free: Math.floor(Math.min(host.roomBytes, Number.MAX_SAFE_INTEGER)), tablets, loads };
  }

  async #cut(id: TabletId): Promise<Slot | null> {
    const { host, metadata } = this.#options;
    const store = this.#options.store();
    const record = metadata().tablets.get(id);
    if (store === undefined || record === undefined || host()?.get(id)?.isLeading !== true) return null;
    // Others deal with a store that is damaged or closed.
    return cutByBytes(record, store).catch(() => null);
  }

  /** Nothing, unless this node has counted its requests for two whole windows, which `SlotLoad.of` compares. */
  #loadOf(tablet: Tablet) {
    const { clock, metadata, load } = this.#options;
    const { id, raft } = tablet;
    const now_ms = clock.monotonic_ms();
    const known = this.#ledSince.get(tablet);
    const since = known?.term === raft.term ? known : { term: raft.term, at_ms: now_ms };
    this.#ledSince.set(tablet, since);
    const record = metadata().tablets.get(id);
    return record === undefined || now_ms - since.at_ms < 3 * LOAD_WINDOW_MS ? [] : [{ id, ...load.of(record) }];
  }

  /** A node whose answer comes too late counts as silent, so a long estimate goes on behind the answer. */
  #measureAWhile(tablets: readonly Tablet[], store: OrderedStore): Promise<void> {
    this.#measuring ??= this.#measure(tablets, store).finally(() => {
      this.#measuring = null;
    });
    const measuring = this.#measuring;
    return new Promise((resolve, reject) => {
      const timer = this.#options.clock.after(MEASURING_MS, resolve);
      measuring.finally(() => timer.cancel()).then(resolve, reject);
    });
  }

  /** The oldest estimates first. */
  async #measure(tablets: readonly Tablet[], store: OrderedStore): Promise<void> {
    const { clock } = this.#options;
    const begin_ms = clock.monotonic_ms();
    const measuredAt = (tablet: Tablet): number => this.#estimates.get(tablet)?.at_ms ?? Number.MIN_SAFE_INTEGER;
    const isStale = (tablet: Tablet): boolean =>
      this.#estimates.get(tablet)?.index !== tablet.overlay.flushedIndex && begin_ms - measuredAt(tablet) >= AGE_MS_MAX;
    for (const tablet of tablets.filter(isStale).sort((a, b) => measuredAt(a) - measuredAt(b))) {
      const index = tablet.overlay.flushedIndex;
      const bytes = await storedBytes(tablet, store);
      if (bytes !== null) this.#estimates.set(tablet, { bytes, index, at_ms: clock.monotonic_ms() });
      if (clock.monotonic_ms() - begin_ms > MEASURING_MS) return;
    }
  }
}
