/**
 * Segments of log that wait in a folder of their own. PostgreSQL reads a file in pg_wal as soon as it is there, and takes it for
 * durable, so they are moved there whole and synced. Receiving waits for no sync: the source keeps only so much log.
 */
import { mkdir, open, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { syncFolder } from './folders.ts';
import type { SystemUser } from './system-user.ts';

/** Names of segments count within 4 GiB. */
const NAME_BYTES = 0x1_0000_0000n;

export interface LogSpoolOptions {
  /** Made for it, and removed with it. */
  readonly folder: string;
  readonly user: SystemUser | null;
  readonly timeline: number;
  readonly segmentBytes: bigint;
  /** The start of a segment. */
  readonly start: bigint;
}

export class LogSpool {
  readonly #options: LogSpoolOptions;
  readonly #segment: Buffer;
  /** Where the first segment in the folder begins, and where `#segment` does. */
  #first: bigint;
  #current: bigint;
  #filled = 0;
  #delivered: bigint;

  static async open(options: LogSpoolOptions): Promise<LogSpool> {
    await mkdir(options.folder, { recursive: true, mode: 0o700 });
    return new LogSpool(options);
  }

  private constructor(options: LogSpoolOptions) {
    this.#options = options;
    this.#segment = Buffer.alloc(Number(options.segmentBytes));
    this.#first = options.start;
    this.#current = options.start;
    this.#delivered = options.start;
  }

  /** The end of what was appended. */
  get end(): bigint {
    return this.#current + BigInt(this.#filled);
  }

  /** The end of what PostgreSQL was given. */
  get delivered(): bigint {
    return this.#delivered;
  }

  get hasWholeSegment(): boolean {
    return this.#first < this.#current;
  }

  /** One call at a time. */
  async append(bytes: Buffer): Promise<void> {
    for (let at = 0; at < bytes.length;) {
      const copied = bytes.copy(this.#segment, this.#filled, at);
      at += copied;
      this.#filled += copied;
      if (this.#filled < this.#segment.length) return;
      await this.#write(this.#pathIn(this.#options.folder, this.#current), this.#segment);
      this.#current += this.#options.segmentBytes;
      this.#filled = 0;
    }
  }

  /** For a server that does not run yet: all that has come, with zeros after it. The caller makes it durable. */
  async deliverAll(logFolder: string): Promise<void> {
    const [current, end] = [this.#current, this.end];
    const last = Buffer.from(this.#segment).fill(0, this.#filled);
    while (this.#first < current) await this.#moveFirst(logFolder);
    if (end > current) await this.#write(this.#pathIn(logFolder, current), last);
    this.#delivered = end;
  }

  /** For a server that runs: the segments that are whole at the call. */
  async deliverWhole(logFolder: string, signal: AbortSignal): Promise<void> {
    if (!this.hasWholeSegment) return;
    for (const current = this.#current; this.#first < current;) {
      signal.throwIfAborted();
      const file = await open(this.#pathIn(this.#options.folder, this.#first), 'r+');
      await file.sync().finally(() => file.close());
      await this.#moveFirst(logFolder);
    }
    await syncFolder(logFolder);
  }

  /** Drops the segments that the server has received by itself. */
  async discardBefore(lsn: bigint): Promise<void> {
    const { folder, segmentBytes } = this.#options;
    for (; this.hasWholeSegment && this.#first + segmentBytes <= lsn; this.#first += segmentBytes) {
      await rm(this.#pathIn(folder, this.#first));
    }
  }

  remove(): Promise<void> {
    return rm(this.#options.folder, { recursive: true, force: true });
  }

  async #moveFirst(logFolder: string): Promise<void> {
    await rename(this.#pathIn(this.#options.folder, this.#first), this.#pathIn(logFolder, this.#first));
    this.#first += this.#options.segmentBytes;
    this.#delivered = this.#first;
  }

  async #write(path: string, bytes: Buffer): Promise<void> {
    const { user } = this.#options;
    const file = await open(path, 'w', 0o600);
    try {
      // `writeFile` takes a turn of a busy event loop for each 512 KiB.
      for (let at = 0; at < bytes.length;) at += (await file.write(bytes, at)).bytesWritten;
      if (user !== null) await file.chown(user.uid, user.gid);
    } finally {
      await file.close();
    }
  }

  #pathIn(folder: string, start: bigint): string {
    return join(folder, segmentFileName(this.#options.timeline, start, this.#options.segmentBytes));
  }
}

export function segmentFileName(timeline: number, lsn: bigint, segmentBytes: bigint): string {
  return [BigInt(timeline), lsn / NAME_BYTES, (lsn % NAME_BYTES) / segmentBytes].map(hexOf).join('');
}

function hexOf(part: bigint): string {
  return part.toString(16).toUpperCase().padStart(8, '0');
}
