/**
 * Turns the tablets of a running cluster into one stream (cluster/backup/stream.ts). It has no clock and no I/O of its own,
 * so the simulator runs it too. Calls do not overlap; one that fails may be repeated.
 *
 * Invariants:
 *   1. A tablet's log is in the stream without a gap, from the index at which its base began. A successor that goes on with the
 *      bases of its sources has its whole log there, after all of theirs.
 *   2. A slice of a base is no older than the log before it in the stream. Where it is newer, later entries write the same again.
 *   3. At a seal every base is complete, and every log ends exactly at its cut.
 *   4. The tablets that are followed have each slot once.
 *
 * Where the log of a source is lost, the tablets that have its slots now get bases of their own, which drop what it left.
 */

import { assert } from '../base/assert.ts';
import { describeError } from '../base/errors.ts';
import type { Handover } from '../cluster/backup/handover.ts';
import type { LogClaims } from '../cluster/backup/log-keeper.ts';
import type { Asker } from '../cluster/backup/messages.ts';
import type { Cut, Moment, SealRequest } from '../cluster/backup/seal.ts';
import { baseRecord, METADATA_SPAN, type TabletSpan } from '../cluster/backup/stream.ts';
import type { BaseRequest, BaseResult, LogRequest, LogResult } from '../cluster/backup/tablet-reads.ts';
import { NEWEST_VERSION } from '../cluster/cluster-version.ts';
import type { TabletId } from '../cluster/view.ts';
import type { ByteKey } from '../storage/ordered-store.ts';
import { replaceLost } from './followed-tablets.ts';

/** How much of a tablet is in the stream. */
export interface Position {
  readonly log: Cut;
  /** Where its base goes on; null when that is complete. */
  readonly next: ByteKey | null;
}

export interface CaptureOptions {
  readonly cluster: Asker;
  /** Tells this backup from others. */
  readonly name: string;
  /** Those of `positions`, and the others that cover all slots with them. In order of slots. */
  readonly tablets: readonly TabletSpan[];
  /** The cluster's tablets now. Asked when one has to be copied and may have been split or merged. */
  readonly findTablets: () => Promise<readonly TabletSpan[]>;
  readonly positions: readonly Position[];
  /** Adds records to the stream. */
  readonly write: (records: Buffer) => Promise<void>;
  /** No replica has the log any more that the stream needs next: the tablet is copied again. */
  readonly fellBehind: (tablet: TabletId) => void;
}

export class Capture {
  readonly #options: CaptureOptions;
  #tablets: readonly TabletSpan[] = [];
  readonly #positions: Map<TabletId, Position>;
  /** Where a command that is started again would go on. The log is kept from there if there is room. */
  stored: readonly Position[];

  constructor(options: CaptureOptions) {
    this.#options = options;
    this.#positions = new Map(options.positions.map((position) => [position.log.tablet, position]));
    this.stored = options.positions;
    this.#adopt(options.tablets);
  }

  get tablets(): readonly TabletSpan[] {
    return this.#tablets;
  }

  get #spans(): TabletSpan[] {
    return [METADATA_SPAN, ...this.#tablets];
  }

  #adopt(tablets: readonly TabletSpan[]): void {
    this.#tablets = tablets;
    const ids = new Set(this.#spans.map(({ id }) => id));
    for (const id of this.#positions.keys()) if (!ids.has(id)) this.#positions.delete(id);
  }

  async #findTablets(): Promise<void> {
    const newest = await this.#options.findTablets();
    this.#adopt(replaceLost(this.#tablets, newest, (id) => !this.#positions.has(id)));
  }

  /** Goes on with the successors, and says so, if all their sources have been read to the end. */
  #handOver({ ends, successors }: Handover): boolean {
    if (!ends.every(({ tablet, index }) => (this.#positions.get(tablet)?.log.index ?? 0) >= index)) return false;
    // Bases are read in order of keys, so all keys before this one are there, whichever source had them.
    const [next = null] = ends.flatMap(({ tablet }) => this.#positions.get(tablet)?.next ?? []).sort();
    const others = this.#tablets.filter(({ id }) => ends.every(({ tablet }) => tablet !== id));
    for (const { start } of successors) this.#positions.set(start.tablet, { log: start, next });
    this.#adopt([...others, ...successors.map(({ span }) => span)].sort((a, b) => a.slotFirst - b.slotFirst));
    return true;
  }

  get positions(): Position[] {
    return [...this.#positions.values()];
  }

  /** The tablets whose base is not complete. */
  get uncopied(): TabletSpan[] {
    return this.#spans.filter(({ id }) => this.#positions.get(id)?.next !== null);
  }

  /** Copies a few slices of a base. */
  async copy(): Promise<void> {
    const { cluster, write } = this.#options;
    const [span] = this.uncopied;
    if (span === undefined) return;
    const position = this.#positions.get(span.id);
    if (position === undefined) await this.#claimLogs(span.id);
    const request: BaseRequest = {
      tablet: span.id,
      from: position?.next ?? '',
      index: position?.log.index ?? 0,
      takesSlices: true,
    };
    const answer = await cluster.ask<BaseResult>('base', request, { leaderOf: span.id }).catch((error: unknown) => {
      if (describeError(error).code !== 'NOT_FOUND') throw error;
    });
    if (answer === undefined) {
      await this.follow();
      return this.#findTablets();
    }
    const { result, data } = answer;
    await write(position === undefined ? Buffer.concat([baseRecord(span), data]) : data);
    this.#positions.set(span.id, { log: position?.log ?? result.start, next: result.next });
  }

  /** Adds what has been committed meanwhile. True when there is more. */
  async follow(): Promise<boolean> {
    return this.#readLogs(this.positions.map(({ log }) => ({ after: log })));
  }

  /** One attempt to end the stream at one moment. Null when a tablet has to be copied first, or was split or merged. */
  async seal(request: SealRequest): Promise<Moment | null> {
    const moment = await this.askMoment(request);
    return moment !== null && (await this.reach(moment)) ? moment : null;
  }

  /** Null when a tablet has to be copied first. */
  async askMoment(request: SealRequest): Promise<Moment | null> {
    if (this.uncopied.length > 0) return null;
    const { result: moment } = await this.#options.cluster.ask<Moment>(
      'seal',
      {
        ...request,
        knowsGroups: true,
        knowsVersion: NEWEST_VERSION,
      },
      { isOneAttempt: true },
    );
    return moment;
  }

  /** Ends the stream at a moment that was asked for after its last read. False where `seal` gives null. */
  async reach(moment: Moment): Promise<boolean> {
    const isOfThese =
      moment.cuts.length === this.#spans.length && moment.cuts.every(({ tablet }) => this.#positions.has(tablet));
    if (!isOfThese) {
      await this.follow();
      return false;
    }
    while (this.uncopied.length === 0) {
      const missing = moment.cuts.flatMap(({ tablet, index }) => {
        const after = this.#positions.get(tablet)?.log;
        assert(after !== undefined && after.index <= index, 'a cut is not before what was committed earlier');
        return after.index === index ? [] : [{ after, through: index }];
      });
      if (missing.length === 0) return true;
      await this.#readLogs(missing);
    }
    return false;
  }

  /** Nothing more will be added, so the nodes need keep nothing. */
  async end(): Promise<void> {
    this.#positions.clear();
    this.stored = [];
    await this.#claimLogs();
  }

  async #readLogs(wanted: readonly LogRequest[]): Promise<boolean> {
    const { cluster, write, fellBehind } = this.#options;
    await this.#claimLogs();
    const { result, data } = await cluster.ask<LogResult[]>('logs', wanted);
    await write(data);
    for (const [i, { after }] of wanted.entries()) {
      const log = result[i]?.last;
      if (log === undefined) this.#positions.delete(after.tablet);
      else this.#positions.set(after.tablet, { ...(this.#positions.get(after.tablet) as Position), log });
    }
    const gone = wanted.map(({ after }) => after.tablet).filter((tablet) => !this.#positions.has(tablet));
    const handedOver = result.filter((each) => each?.handover !== undefined && this.#handOver(each.handover));
    if (gone.length > 0) await this.#findTablets();
    for (const tablet of gone) fellBehind(tablet);
    return handedOver.length > 0 || result.some((each) => each?.hasMore);
  }

  /** `beginning`: a tablet whose base is about to begin, at an index that is not known yet. */
  async #claimLogs(beginning?: TabletId): Promise<void> {
    const { cluster, name } = this.#options;
    const indexes = (positions: readonly Position[]) => positions.map(({ log }) => [log.tablet, log.index] as const);
    const claims: LogClaims = {
      [`${name} read`]: indexes(this.positions),
      [`${name} stored`]: indexes(this.stored),
      [`${name} beginning`]: beginning === undefined ? [] : [[beginning, 0]],
    };
    await cluster.ask('keep', claims);
  }
}
