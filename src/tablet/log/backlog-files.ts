/** Writes, reads and removes the files of a node's backlogs (backlog.ts), and holds the few that are being sent. */
import type { Disk } from '../../base/disk.ts';
import type { Logger } from '../../base/log.ts';
import type { Entry, LogPart } from '../../raft/types.ts';
import { type Chunk, decodeChunk, encodeChunk } from './backlog.ts';

/** More chunks are read when some of these have been sent. */
const LOADED_BYTES_MAX = 32 * 1024 * 1024;

interface Loaded {
  /** Null while it is read. */
  part: LogPart | 'damaged' | null;
  isUsed: boolean;
}

export class BacklogFiles {
  readonly #disk: Disk;
  readonly #folder: string;
  readonly #log: Logger;
  readonly #loaded = new Map<Chunk, Loaded>();
  #loadedBytes = 0;
  /** Who found no room for a chunk, by tablet. */
  readonly #waiting = new Map<number, () => void>();
  #count = 0;
  #hasFolder = false;
  /** Changes of the folder, one after the other. */
  #work: Promise<unknown>;

  /** Removes what an earlier process has left. */
  constructor(disk: Disk, folder: string, logger: Logger) {
    this.#disk = disk;
    this.#folder = folder;
    this.#log = logger;
    this.#work = this.#remove(folder);
  }

  /** Null when the disk does not take it. */
  write(tablet: number, part: LogPart): Promise<Chunk | null> {
    const file = encodeChunk(tablet, part);
    const first = (part.entries[0] as Entry).index;
    const path = `${this.#folder}/${tablet}-${++this.#count}.log`;
    const written = this.#work.then(async () => {
      try {
        if (!this.#hasFolder) await this.#disk.makeFolder(this.#folder);
        this.#hasFolder = true;
        await this.#disk.replaceFile(path, file);
        return { path, first, last: first + part.entries.length - 1, bytes: file.length };
      } catch (error) {
        this.#log.warn({ tablet, error: String(error) }, 'log entries could not be kept on disk for a lagging replica');
        return null;
      }
    });
    this.#work = written;
    return written;
  }

  /** Null while the chunk is not in memory; `askAgain` is called when that may have changed. */
  read(tablet: number, chunk: Chunk, askAgain: () => void): LogPart | 'damaged' | null {
    const known = this.#loaded.get(chunk);
    if (known !== undefined) {
      known.isUsed = true;
      return known.part;
    }
    if (this.#loadedBytes >= LOADED_BYTES_MAX) {
      this.#waiting.set(tablet, askAgain);
      return null;
    }
    const loaded: Loaded = { part: null, isUsed: true };
    this.#loaded.set(chunk, loaded);
    this.#loadedBytes += chunk.bytes;
    const done = (part: LogPart | null): void => {
      loaded.part = part ?? 'damaged';
      loaded.isUsed = true;
      askAgain();
    };
    this.#disk.readFile(chunk.path).then(
      (file) => done(decodeChunk(tablet, chunk, file)),
      () => done(null),
    );
    return null;
  }

  /** The chunk leaves memory, and stays on disk. */
  unload(chunk: Chunk): void {
    if (!this.#loaded.delete(chunk)) return;
    this.#loadedBytes -= chunk.bytes;
    const waiting = [...this.#waiting.values()];
    this.#waiting.clear();
    for (const askAgain of waiting) askAgain();
  }

  /** To be called now and then: what nobody has read since the last call leaves memory. */
  unloadUnused(): void {
    for (const [chunk, loaded] of this.#loaded) {
      if (loaded.part !== null && !loaded.isUsed) this.unload(chunk);
      loaded.isUsed = false;
    }
  }

  remove(chunks: readonly Chunk[]): void {
    for (const chunk of chunks) {
      this.unload(chunk);
      this.#work = this.#work.then(() => this.#remove(chunk.path));
    }
  }

  /** Resolves when all files are gone. */
  async close(): Promise<void> {
    await this.#work;
    if (this.#hasFolder) await this.#remove(this.#folder);
  }

  async #remove(path: string): Promise<void> {
    try {
      await this.#disk.remove(path);
    } catch (error) {
      this.#log.warn(
        { path, error: String(error) },
        'old log entries could not be removed; the next start tries again',
      );
    }
  }
}
