/**
 * What has changed in the source and is not copied yet. When changes have gone unreported, the source may have been emptied, and
 * copying that would destroy the only other copy of its keys. So `catchUp` fails when most of a database has vanished.
 */
import { FolkmootError } from '../../base/errors.ts';
import { ChangeFeed, type ChangeListener, CURE_OF_LOSS, type Flush } from './change-feed.ts';
import type { CopiedKeys } from './copied-keys.ts';
import { TTL_TOLERANCE_MS } from './key-copier.ts';
import type { Primary, Source } from './source.ts';

const SAMPLE_KEYS = 1_000;
/** Where most keys have expired or are known to have changed, the sample stays smaller. */
const SAMPLE_PAGES_MAX = 100;

type KeyFilter = (key: string) => boolean;

export class Changes implements ChangeListener {
  /** Why all keys have to be compared again. */
  gap: string | undefined;
  readonly #source: Source;
  readonly #copied: CopiedKeys;
  readonly #feeds = new Map<Primary, ChangeFeed>();
  #reported = new Set<string>();
  /** Handed out by `take`, and being copied. */
  #taken = new Set<string>();
  #doubts = 0;
  #doubtsCleared = 0;
  #isFlushLikely = false;

  constructor(source: Source, copied: CopiedKeys) {
    this.#source = source;
    this.#copied = copied;
  }

  /** Whether `catchUp` is sure to bring everything. */
  get isExact(): boolean {
    return [...this.#feeds.values()].every(({ isExact }) => isExact);
  }

  changed(key: string): void {
    this.#reported.add(key);
  }

  missed(why: string, flush: Flush = 'none'): void {
    this.gap ??= why;
    if (flush !== 'none') this.#doubts += 1;
    this.#isFlushLikely ||= flush === 'likely';
  }

  /** Resolves when all changes before this call are known, and what was read before it may be written to the target. */
  async catchUp(): Promise<void> {
    await this.#hearAll();
    const doubts = this.#doubts;
    if (doubts === this.#doubtsCleared) return;
    for (const database of this.#copied.databases) {
      // A key that was reported may have been deleted by name, or written again after a flush: it shows nothing.
      await this.#requireKeys(database, (key) => !this.#reported.has(key) && !this.#taken.has(key));
      // But a flush also takes a database whose keys are all busy.
      if (this.#isFlushLikely) await this.#requireKeys(database, () => true);
    }
    this.#doubtsCleared = doubts;
    if (doubts === this.#doubts) this.#isFlushLikely = false;
  }

  /** The changed keys. They are handed out again unless `copied` follows. */
  take(): string[] {
    for (const key of this.#taken) this.#reported.add(key);
    [this.#taken, this.#reported] = [this.#reported, new Set()];
    return [...this.#taken];
  }

  copied(): void {
    this.#taken.clear();
  }

  close(): void {
    for (const feed of this.#feeds.values()) feed.close();
  }

  async #hearAll(): Promise<void> {
    const { primaries } = this.#source;
    for (const [primary, feed] of this.#feeds) {
      if (primaries.includes(primary)) continue;
      feed.close();
      this.#feeds.delete(primary);
    }
    for (const primary of primaries) {
      const feed = this.#feeds.get(primary) ?? new ChangeFeed(primary.server.address, this);
      this.#feeds.set(primary, feed);
      await feed.catchUp();
    }
  }

  /** Of each primary, since one of many may have been emptied. */
  async #requireKeys(database: number, counts: KeyFilter): Promise<void> {
    for (const [{ server }, sample] of this.#source.divide(this.#sample(database, counts))) {
      const lacking = await this.#source.lacking(database, sample);
      if (lacking.length === 0) continue;
      await this.#hearAll();
      const vanished = lacking.filter(counts).length;
      if (vanished <= sample.length - lacking.length) continue;
      throw new FolkmootError(
        'UNAVAILABLE',
        `Most keys of database ${database} have vanished from the source, ${server.name}, as by a flush. The target keeps them.`,
        CURE_OF_LOSS,
      );
    }
  }

  /** Of the keys that have not expired. */
  #sample(database: number, counts: KeyFilter): string[] {
    const soon_ms = performance.now() + TTL_TOLERANCE_MS;
    const sample: string[] = [];
    let pages = 0;
    for (const page of this.#copied.pages(database)) {
      for (const { key, expire_ms } of page) if (expire_ms > soon_ms && counts(key)) sample.push(key);
      if (sample.length >= SAMPLE_KEYS || ++pages === SAMPLE_PAGES_MAX) break;
    }
    return sample;
  }
}
