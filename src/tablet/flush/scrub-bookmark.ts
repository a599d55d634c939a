/**
 * Where the scrub's pass stands, in a small file of its own that holds nothing but that key. Older releases pass the file over. A wrong or
 * missing one costs only time, so it has no checksum, and no failure of the disk is reported from here.
 */
import type { Clock } from '../../base/clock.ts';
import type { Disk } from '../../base/disk.ts';
import type { ByteKey } from '../../storage/ordered-store.ts';
import { META_LO } from '../tablet-meta.ts';

/** The interval doubles from the start of the node on, so that a short life keeps half of its progress, and a long one seldom writes. */
const INTERVAL_MS = { first: 1_000, max: 60_000 };

export interface BookmarkFile {
  readonly disk: Pick<Disk, 'readFile' | 'replaceFile'>;
  readonly path: string;
}

export class ScrubBookmark {
  readonly #file: BookmarkFile;
  readonly #clock: Pick<Clock, 'monotonic_ms'>;
  #stored: ByteKey = '';
  #interval_ms = INTERVAL_MS.first;
  #due_ms = Number.POSITIVE_INFINITY;

  constructor(file: BookmarkFile, clock: Pick<Clock, 'monotonic_ms'>) {
    this.#file = file;
    this.#clock = clock;
  }

  async read(): Promise<ByteKey> {
    const contents = await this.#file.disk.readFile(this.#file.path).catch(() => null);
    this.#stored = contents?.toString('latin1') ?? '';
    return this.#stored < META_LO ? this.#stored : '';
  }

  /** The pass goes on at `key`, or has ended if that is ''. Calls do not overlap. */
  async move(key: ByteKey): Promise<void> {
    const now_ms = this.#clock.monotonic_ms();
    this.#due_ms = Math.min(this.#due_ms, now_ms + this.#interval_ms);
    if (key !== '' && now_ms < this.#due_ms) return;
    this.#due_ms = Number.POSITIVE_INFINITY;
    if (key === this.#stored) return;
    this.#stored = key;
    this.#interval_ms = Math.min(2 * this.#interval_ms, INTERVAL_MS.max);
    await this.#file.disk.replaceFile(this.#file.path, Buffer.from(key, 'latin1')).catch(() => undefined);
  }
}
