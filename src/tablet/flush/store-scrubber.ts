/**
 * Has the store checked in the background, at a pace: after a start that did not check it, and once a day. A replica with a damaged
 * value is given up, and so rebuilt from its peers. That waits until they are all there: until then it is a vote that may be needed,
 * and a read of that value is refused anyway.
 */

import type { Timer } from '../../base/clock.ts';
import { FolkmootError } from '../../base/errors.ts';
import type { Logger } from '../../base/log.ts';
import type { Job, Scheduler } from '../../base/scheduler.ts';
import { DamagedError } from '../../storage/errors.ts';
import {
  type ByteKey,
  commonKey,
  type KeyRange,
  type OrderedStore,
  type ScrubbedPart,
} from '../../storage/ordered-store.ts';
import type { SupportSource } from '../peers/peer-link.ts';
import { nodeOf } from '../replica-id.ts';
import type { Tablet } from '../tablet.ts';
import type { HostCounters, TabletHostEvents } from '../tablet-host-options.ts';

const PART_BYTES = 256 * 1024;
const BYTES_PER_SECOND = 8 * 1024 * 1024;
const PASS_INTERVAL_MS = 24 * 60 * 60 * 1_000;
const RETRY_MS = 1_000;

export interface StoreScrubberOptions {
  readonly scheduler: Scheduler;
  readonly logger: Logger;
  readonly store: OrderedStore;
  readonly support: SupportSource;
  readonly tablets: ReadonlyMap<number, Tablet>;
  readonly counters: HostCounters;
  readonly events: Pick<TabletHostEvents, 'failed'>;
  readonly damaged: (tablet: Tablet, error: DamagedError) => void;
}

export class StoreScrubber {
  readonly #options: StoreScrubberOptions;
  /** A damaged key of each replica that has not been given up yet. */
  readonly #found = new Map<Tablet, ByteKey>();
  readonly #next: Job = { name: 'scrub', run: () => void this.#scrub(this.#from) };
  readonly #repair: Job = { name: 'scrub', run: () => this.#giveUpReplicas() };
  #from: ByteKey = '';
  #isStopped = false;

  constructor(options: StoreScrubberOptions) {
    this.#options = options;
  }

  start(): Timer {
    if (this.#options.store.scrub !== undefined) this.#plan(this.#options.store.isUnchecked ? 0 : PASS_INTERVAL_MS, '');
    return {
      cancel: () => {
        this.#isStopped = true;
        this.#options.scheduler.cancel(this.#next);
        this.#options.scheduler.cancel(this.#repair);
      },
    };
  }

  #plan(delay_ms: number, from: ByteKey): void {
    const { scheduler } = this.#options;
    this.#from = from;
    scheduler.setBehind(this.#next, delay_ms !== PASS_INTERVAL_MS);
    scheduler.plan(this.#next, delay_ms);
  }

  async #scrub(from: ByteKey): Promise<void> {
    const { counters, logger, events } = this.#options;
    const part = await this.#checkPart(from).catch((error: unknown) => error as Error);
    if (this.#isStopped || part === undefined) return;
    if (part instanceof DamagedError) {
      const cure = 'Start the node again: it puts the store aside and is rebuilt from its peers.';
      events.failed(new FolkmootError('DATA_DAMAGED', `the store is damaged: ${part.message}`, cure, { cause: part }));
    } else if (part instanceof Error) {
      logger.warn({ error: String(part) }, 'the store could not be scrubbed; trying again');
      this.#plan(RETRY_MS, from);
    } else {
      counters.scrubbedBytes += part.bytes;
      this.#giveUpReplicas();
      if (part.next === null) counters.scrubs += 1;
      this.#plan(part.next === null ? PASS_INTERVAL_MS : (part.bytes * 1_000) / BYTES_PER_SECOND, part.next ?? '');
    }
  }

  /** Finding the owner of a damaged key reads the store, too. */
  async #checkPart(from: ByteKey): Promise<ScrubbedPart | undefined> {
    const part = await this.#options.store.scrub?.(from, PART_BYTES);
    if (!this.#isStopped) for (const range of part?.damaged ?? []) this.#note(range);
    return part;
  }

  #note(range: KeyRange): void {
    const { store, tablets, counters, logger } = this.#options;
    counters.damagedValues += 1;
    const report = (key: ByteKey, tablet?: Tablet): void =>
      logger.error(
        { key: Buffer.from(key, 'latin1').toString('hex'), tablet: tablet?.id },
        'a stored value is damaged',
      );
    let hasOwner = false;
    for (const tablet of tablets.values()) {
      const key = commonKey([range], tablet.ranges(store) ?? []);
      hasOwner ||= key !== undefined;
      if (key === undefined || this.#found.has(tablet)) continue;
      report(key, tablet);
      this.#found.set(tablet, key);
    }
    if (!hasOwner) report(range.lo);
  }

  #giveUpReplicas(): void {
    const { scheduler, tablets, damaged } = this.#options;
    for (const [tablet, key] of this.#found) {
      const isHere = tablets.get(tablet.id) === tablet && !tablet.installing;
      if (isHere && !this.#hasAllPeers(tablet)) continue;
      this.#found.delete(tablet);
      if (isHere)
        damaged(tablet, new DamagedError(`the value of key ${Buffer.from(key, 'latin1').toString('hex')} is damaged`));
    }
    if (this.#found.size > 0) scheduler.plan(this.#repair, RETRY_MS);
  }

  /** The others are a majority without this replica, and all there. */
  #hasAllPeers({ confState, replica }: Tablet): boolean {
    const others = confState.voters.filter((voter) => voter !== replica);
    const isThere = (voter: number): boolean => this.#options.support.supportFrom(nodeOf(voter)) !== 0;
    return others.length * 2 > confState.voters.length && others.every(isThere);
  }
}
