/** The indexes, descriptors and blocks of the files that are read. All are bounded, and come back when they are needed again. */
import type { Disk, ReadOnlyFile } from '../../base/disk.ts';
import type { KeyRange } from '../ordered-store.ts';
import { BlockCache } from './block-cache.ts';
import type { StoredFile } from './layout.ts';
import { type FileSource, SortedFile } from './sorted-file.ts';

/** The blocks of scans take this part of the memory for indexes besides. The kernel has more of them, compressed, a system call away. */
const SCANNED_PART = 1 / 16;
const SCANNED_BYTES_MAX = 16 * 1024 * 1024;
/** Single keys have the read cache above the store. Their blocks go to memory so small that it stays in the processor's cache. */
const PROBED_BYTES = 16 * 1024;

export interface OpenFilesOptions {
  readonly disk: Pick<Disk, 'openToRead'>;
  readonly folder: string;
  readonly indexBytesMax: number;
  readonly descriptorsMax: number;
}

interface Loaded {
  readonly file: SortedFile;
  readonly bytes: number;
  isUsed: boolean;
}

export class OpenFiles implements FileSource {
  readonly scanned: BlockCache;
  readonly probed = new BlockCache(PROBED_BYTES);
  readonly #options: OpenFilesOptions;
  /** Both by name, and oldest first. */
  readonly #loaded = new Map<string, Loaded>();
  readonly #descriptors = new Map<string, ReadOnlyFile>();
  #loadedBytes = 0;

  constructor(options: OpenFilesOptions) {
    this.#options = options;
    this.scanned = new BlockCache(Math.min(SCANNED_BYTES_MAX, SCANNED_PART * options.indexBytesMax));
  }

  loaded(stored: StoredFile): SortedFile | undefined {
    const loaded = this.#loaded.get(stored.name);
    if (loaded === undefined) return undefined;
    loaded.isUsed = true;
    return loaded.file;
  }

  /** Throws `StoreDamagedError` for the `wanted` keys. */
  open(stored: StoredFile, wanted: KeyRange): SortedFile {
    return this.loaded(stored) ?? this.#load(stored, wanted);
  }

  #load(stored: StoredFile, wanted: KeyRange): SortedFile {
    const file = new SortedFile(stored, this, wanted);
    const bytes = stored.bytes - stored.indexAt;
    this.#loadedBytes += bytes;
    // One that was used since it was last here gets a second chance.
    for (const [name, oldest] of this.#loaded) {
      if (this.#loadedBytes <= this.#options.indexBytesMax) break;
      this.#loaded.delete(name);
      if (oldest.isUsed) this.#loaded.set(name, { ...oldest, isUsed: false });
      else this.#loadedBytes -= oldest.bytes;
    }
    this.#loaded.set(stored.name, { file, bytes, isUsed: false });
    return file;
  }

  pathOf({ name }: StoredFile): string {
    return `${this.#options.folder}/${name}`;
  }

  read(file: StoredFile, position: number, into: Buffer): boolean {
    try {
      return (this.#descriptors.get(file.name) ?? this.#openDescriptor(file)).readNow(position, into) === into.length;
    } catch (error) {
      if (isUnreadable(error)) return false;
      throw error;
    }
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
    this.#descriptors.get(name)?.close();
    this.#descriptors.delete(name);
  }

  /** The file is to be removed. An open descriptor would keep its space. */
  forget({ name }: StoredFile): void {
    this.#loadedBytes -= this.#loaded.get(name)?.bytes ?? 0;
    this.#loaded.delete(name);
    this.#closeDescriptor(name);
  }

  close(): void {
    for (const name of this.#descriptors.keys()) this.#closeDescriptor(name);
  }
}

/** EBADMSG and EUCLEAN, by which Linux's file systems report their own damage. Node.js has no names for them. */
const BAD_METADATA = [74, 117];

/** The error is the file's own. Others, such as a lack of memory, say nothing about what is stored. */
export function isUnreadable(error: unknown): boolean {
  const { code, errno = 0 } = error as NodeJS.ErrnoException;
  return code === 'ENOENT' || code === 'EIO' || BAD_METADATA.includes(-errno);
}
