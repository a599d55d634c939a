/**
 * The files that a node writes itself. The real disk is `node/system/real-disk.ts`; the simulated one loses,
 * tears and damages what was not synced. Errors are Node's `ErrnoException` (ENOSPC, EIO, ENOENT ...).
 */
export interface Disk {
  /** Names (not paths) in a folder, sorted. Rejects with ENOENT when it does not exist. */
  list(folder: string): Promise<string[]>;
  /** Makes a folder and its parents. */
  makeFolder(folder: string): Promise<void>;
  /** Opens an existing file for reading and writing. What can be read of it is durable when this resolves. */
  open(path: string): Promise<DiskFile>;
  /**
   * Creates a file (it must not exist) with `size` zero bytes that are allocated and durable when this resolves. For as long as `mayRest`
   * allows it, that is spread in time, so that other writes do not wait behind it.
   */
  create(path: string, size: number, mayRest?: (filledBytes: number) => boolean): Promise<DiskFile>;
  /** Creates a file (it must not exist) with these contents, durable when this resolves. Until then a crash may leave any part of it. */
  writeFile(path: string, pieces: readonly Uint8Array[]): Promise<void>;
  /** Opens a file that nobody changes any more, without waiting for a turn of the event loop. */
  openToRead(path: string): ReadOnlyFile;
  /** Reads a part of such a file from the device, past the kernel's cache. Fewer bytes at its end, and null where that cannot be done. */
  readDirect?(path: string, position: number, length: number): Promise<Buffer | null>;
  /** Whole contents of a small file. */
  readFile(path: string): Promise<Buffer>;
  /** Replaces a small file atomically and durably (write aside, sync, rename, sync the folder). */
  replaceFile(path: string, contents: Uint8Array): Promise<void>;
  /** Renames durably. */
  rename(from: string, to: string): Promise<void>;
  /** Removes a file or a whole folder; a missing one is fine. With `isDurable` false, a crash may bring it back. */
  remove(path: string, isDurable?: boolean): Promise<void>;
}

/** Both reads give fewer bytes at the end of the file. */
export interface ReadOnlyFile {
  /** Fills `into`, and returns how many bytes that were. It stops the caller's thread for as long as the disk takes. */
  readNow(position: number, into: Buffer): number;
  /**
   * Fills `into` if the kernel's cache has all of it, and returns false if the disk would have to be asked. Undefined when that cannot be
   * told. From the first call on, the kernel reads ahead only as `willNeed` says.
   */
  readCached?(position: number, into: Buffer): boolean | undefined;
  /** The kernel begins to read these bytes into its cache. */
  willNeed?(position: number, length: number): void;
  read(position: number, length: number): Promise<Buffer>;
  /** Not during a `read`. */
  close(): void;
}

export interface DiskFile {
  readonly size: number;
  /** Reads up to `length` bytes at `position`; shorter at the end of the file. */
  read(position: number, length: number): Promise<Buffer>;
  /**
   * Writes `pieces`, one after the other, at `position` and makes them durable (fdatasync). One call at a time per file. Callback
   * style because it runs once per commit: `done(null)` when durable. The pieces belong to the disk until then.
   */
  writeDurably(position: number, pieces: readonly Uint8Array[], done: (error: Error | null) => void): void;
  close(): Promise<void>;
}
