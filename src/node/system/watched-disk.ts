/** A disk that tells liveness how long its durable writes take: a node whose disk hangs must not look alive. */
import type { Disk, DiskFile, ReadOnlyFile } from '../../base/disk.ts';

export interface SyncWatcher {
  syncStarted(): void;
  syncFinished(): void;
}

export class WatchedDisk implements Disk {
  readonly #disk: Disk;
  readonly #watcher: SyncWatcher;
  readonly #delay_ms: () => number;

  /** `delay_ms` is for fault injection: so much longer each durable write takes. */
  constructor(disk: Disk, watcher: SyncWatcher, delay_ms = (): number => 0) {
    this.#delay_ms = delay_ms;
    this.#disk = disk;
    this.#watcher = watcher;
  }

  list(folder: string): Promise<string[]> {
    return this.#disk.list(folder);
  }

  makeFolder(folder: string): Promise<void> {
    return this.#disk.makeFolder(folder);
  }

  async open(path: string): Promise<DiskFile> {
    return new WatchedFile(await this.#disk.open(path), this.#watcher, this.#delay_ms);
  }

  async create(path: string, size: number, mayRest?: (filledBytes: number) => boolean): Promise<DiskFile> {
    return new WatchedFile(await this.#disk.create(path, size, mayRest), this.#watcher, this.#delay_ms);
  }

  writeFile(path: string, pieces: readonly Uint8Array[]): Promise<void> {
    return this.#disk.writeFile(path, pieces);
  }

  openToRead(path: string): ReadOnlyFile {
    return this.#disk.openToRead(path);
  }

  readFile(path: string): Promise<Buffer> {
    return this.#disk.readFile(path);
  }

  replaceFile(path: string, contents: Uint8Array): Promise<void> {
    return this.#disk.replaceFile(path, contents);
  }

  rename(from: string, to: string): Promise<void> {
    return this.#disk.rename(from, to);
  }

  remove(path: string, isDurable?: boolean): Promise<void> {
    return this.#disk.remove(path, isDurable);
  }
}

class WatchedFile implements DiskFile {
  readonly #file: DiskFile;
  readonly #watcher: SyncWatcher;
  readonly #delay_ms: () => number;
  #done: (error: Error | null) => void = () => undefined;
  // One write at a time per file: one function serves them all.
  readonly #finished = (error: Error | null): void => {
    this.#watcher.syncFinished();
    this.#done(error);
  };

  constructor(file: DiskFile, watcher: SyncWatcher, delay_ms: () => number) {
    this.#delay_ms = delay_ms;
    this.#file = file;
    this.#watcher = watcher;
  }

  get size(): number {
    return this.#file.size;
  }

  read(position: number, length: number): Promise<Buffer> {
    return this.#file.read(position, length);
  }

  writeDurably(position: number, pieces: readonly Uint8Array[], done: (error: Error | null) => void): void {
    this.#done = done;
    this.#watcher.syncStarted();
    const delay_ms = this.#delay_ms();
    const finished =
      delay_ms === 0 ? this.#finished : (error: Error | null) => setTimeout(this.#finished, delay_ms, error);
    this.#file.writeDurably(position, pieces, finished);
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}
