/** The indexes, descriptors and blocks of the files that are read. All are bounded, and come back when they are needed again. */
import type { Disk, ReadOnlyFile } from '../../base/disk.ts';
import { errnoOf } from '../../base/errors.ts';
import { isSystemError } from '../failed-reads.ts';
import type { KeyRange } from '../ordered-store.ts';
import { BlockCache } from './block-cache.ts';
import { BlockTable } from './block-table.ts';
import { IndexMemory, type IndexShare } from './index-memory.ts';
import type { StoredFile } from './layout.ts';
import { type FileSource, SortedFile } from './sorted-file.ts';

/** The blocks of scans take this part of the memory for indexes besides. The kernel has more of them, compressed, a system call away. */
const SCANNED_PART = 1 / 16;
const SCANNED_BYTES_MAX = 16 * 1024 * 1024;
/** Their table has a place for so many bytes of them, about eight for a block. */
const PLACE_BYTES = 256;
/** Single keys have the read cache above the store. Their blocks go to memory so small that it stays in the processor's cache. */
const PROBED_BYTES = 16 * 1024;
const READAHEAD_BYTES_MAX = 2 * 1024 * 1024;
/** Whether more than this is in the kernel's cache is not found out by copying it. */
const probe = Buffer.allocUnsafeSlow(16 * 1024);

/** A part of a file that the kernel's cache lacks. */
export interface Miss {
  readonly file: StoredFile;
  readonly from: number;
  readonly to: number;
}

/** A scan that a miss has interrupted: what it has passed, and what it had before it. */
export interface CutScan {
  readonly passed: KeyRange;
  readonly rest: KeyRange;
  readonly reverse: boolean;
}

export interface OpenFilesOptions {
  readonly disk: Pick<Disk, 'openToRead'>;
  readonly folder: string;
  /** For the roots of indexes and their pages. */
  readonly indexBytesMax: number;
  readonly descriptorsMax: number;
}

interface Loaded {
  readonly file: SortedFile;
  readonly share: IndexShare;
  isUsed: boolean;
}

export class OpenFiles implements FileSource {
  readonly scanned: BlockCache;
  readonly scannedAt: BlockTable;
  readonly probed = new BlockCache(PROBED_BYTES);
  /** Reads that the kernel's cache could not serve, those of them for which the thread stood still, and the last one that was interrupted. */
  misses = 0;
  stalls = 0;
  lastMiss: Miss | undefined;
  /** Where that one was part of a scan. */
  cutScan: CutScan | undefined;
  failure: unknown = null;
  /** Those that a listing has lacked. That they cannot be opened is damage. */
  readonly gone = new WeakSet<StoredFile>();
  #interruption: Error | null = null;
  readonly #options: OpenFilesOptions;
  /** Both by name, and oldest first. */
  readonly #loaded = new Map<string, Loaded>();
  readonly #descriptors = new Map<string, ReadOnlyFile>();
  readonly #memory: IndexMemory;

  constructor(options: OpenFilesOptions) {
    this.#options = options;
    this.#memory = new IndexMemory(options.indexBytesMax);
    this.scanned = new BlockCache(Math.min(SCANNED_BYTES_MAX, SCANNED_PART * options.indexBytesMax));
    this.scannedAt = new BlockTable(Math.max(1, this.scanned.bytesMax / PLACE_BYTES));
  }

  get indexes(): BlockCache {
    return this.#memory.emptiestCache;
  }

  loaded(stored: StoredFile): SortedFile | undefined {
    const loaded = this.#loaded.get(stored.name);
    if (loaded === undefined) return undefined;
    loaded.isUsed = true;
    return loaded.file;
  }

  /** Throws `StoreDamagedError` or `StoreReadError` for the `wanted` keys. */
  open(stored: StoredFile, wanted: KeyRange): SortedFile {
    const file = this.loaded(stored) ?? this.#load(stored, wanted);
    file.wanted = wanted;
    return file;
  }

  #load(stored: StoredFile, wanted: KeyRange): SortedFile {
    const file = new SortedFile(stored, this, wanted);
    const { cache } = file.index.pages;
    const share = { rootBytes: file.memoryBytes, pagesBytes: stored.rootAt - stored.indexAt, cache };
    this.#memory.count(share, 1);
    // One that was used since it was last here gets a second chance.
    for (const [name, oldest] of this.#loaded) {
      if (!this.#memory.hasTooManyRoots) break;
      this.#loaded.delete(name);
      if (oldest.isUsed) this.#loaded.set(name, { ...oldest, isUsed: false });
      else this.#memory.count(oldest.share, -1);
    }
    this.#loaded.set(stored.name, { file, share, isUsed: false });
    return file;
  }

  pathOf({ name }: StoredFile): string {
    return `${this.#options.folder}/${name}`;
  }

  /** As `ColdReads.interruptWith`. */
  interruptWith(error: Error | null): Error | null {
    const before = this.#interruption;
    this.#interruption = error;
    return before;
  }

  isInterruption(error: unknown): boolean {
    return error === this.#interruption;
  }

  read(file: StoredFile, position: number, into: Buffer, readahead_bytes: number): boolean {
    this.failure = null;
    try {
      const descriptor = this.#descriptorOf(file);
      const isCached = descriptor.readCached?.(position, into);
      if (isCached === true) return true;
      if (isCached === false)
        this.#missed(descriptor, widened(file, position, position + into.length, readahead_bytes));
      if (isCached !== false || this.#interruption === null) return descriptor.readNow(position, into) === into.length;
    } catch (error) {
      if (!isSystemError(error)) throw error;
      if (errnoOf(error) !== 'ENOENT' || !this.gone.has(file)) this.failure = error;
      // A stale descriptor would fail for ever.
      this.#closeDescriptor(file.name);
      return false;
    }
    throw this.#interruption;
  }

  #missed(descriptor: ReadOnlyFile, miss: Miss): void {
    this.misses += 1;
    if (this.#interruption === null) this.stalls += 1;
    else {
      this.lastMiss = miss;
      this.cutScan = undefined;
    }
    descriptor.willNeed?.(miss.from, miss.to - miss.from);
  }

  /** True when the start of this part is in the kernel's cache. Otherwise the kernel begins to read it. */
  prefetch(part: Miss): boolean {
    const descriptor = this.#descriptorOf(part.file);
    if (descriptor.readCached?.(part.from, probe.subarray(0, part.to - part.from)) !== false) return true;
    this.#missed(descriptor, part);
    return false;
  }

  /** By its two ends, and false when in doubt. It opens nothing, since the file may be gone. */
  isCached({ file, from, to }: Miss): boolean {
    const descriptor = this.#descriptors.get(file.name);
    try {
      if (descriptor?.readCached?.(from, probe.subarray(0, to - from)) !== true) return false;
      return to - from <= probe.length || descriptor.readCached(to - 1, probe.subarray(0, 1)) === true;
    } catch (error) {
      if (isSystemError(error)) return false;
      throw error;
    }
  }

  /** Brings this part into the kernel's cache. */
  async readInBackground({ file, from, to }: Miss): Promise<void> {
    try {
      // The shared descriptor may be closed meanwhile.
      const descriptor = this.#options.disk.openToRead(this.pathOf(file));
      await descriptor.read(from, to - from).finally(() => descriptor.close());
    } catch {
      // The file has been merged away, or whoever needs the block will meet the error.
    }
  }

  #descriptorOf(file: StoredFile): ReadOnlyFile {
    return this.#descriptors.get(file.name) ?? this.#openDescriptor(file);
  }

  #openDescriptor(file: StoredFile): ReadOnlyFile {
    const { disk, descriptorsMax } = this.#options;
    const [oldest] = this.#descriptors.keys();
    if (oldest !== undefined && this.#descriptors.size >= descriptorsMax) this.#closeDescriptor(oldest);
    try {
      const descriptor = disk.openToRead(this.pathOf(file));
      this.#descriptors.set(file.name, descriptor);
      return descriptor;
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if ((code !== 'EMFILE' && code !== 'ENFILE') || this.#descriptors.size === 0) throw error;
      this.close();
      return this.#openDescriptor(file);
    }
  }

  #closeDescriptor(name: string): void {
    const descriptor = this.#descriptors.get(name);
    this.#descriptors.delete(name);
    try {
      descriptor?.close();
    } catch {
      // It is released all the same, and nothing was written through it.
    }
  }

  /** The file is to be removed. An open descriptor would keep its space. */
  forget({ name }: StoredFile): void {
    const loaded = this.#loaded.get(name);
    if (loaded !== undefined) this.#memory.count(loaded.share, -1);
    this.#loaded.delete(name);
    this.#closeDescriptor(name);
  }

  close(): void {
    for (const name of this.#descriptors.keys()) this.#closeDescriptor(name);
  }
}

function widened(file: StoredFile, from: number, to: number, readahead_bytes: number): Miss {
  const more = Math.min(Math.abs(readahead_bytes), READAHEAD_BYTES_MAX);
  if (readahead_bytes < 0) return { file, from: Math.max(0, from - more), to };
  return { file, from, to: Math.min(file.bytes, to + more) };
}
