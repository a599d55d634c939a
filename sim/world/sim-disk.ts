/**
 * The disk of a simulated machine. What a call does to the platter happens at one moment of simulated time, whatever has become of
 * the process by then; its answer goes to the process when that runs. A crash leaves each 512-byte sector of a write under way
 * as it was, as it should be, or (without power) garbled, and each other call done or not done. The kernel writes whole blocks, so
 * the other sectors of a write's first block may be garbled, too.
 */
import type { Disk, DiskFile, ReadOnlyFile } from '../../src/base/disk.ts';
import type { Prng } from '../../src/base/prng.ts';
import { EventKind, type Lane, type Scheduler, type SimEvent } from './scheduler.ts';

const SECTOR_BYTES = 512;

export interface DiskShape {
  /** What a durable write takes: from, and up to so much more. */
  readonly sync_ms: number;
  readonly syncJitter_ms: number;
  readonly block_bytes: number;
  readonly copiesOnWrite: boolean;
}

/** Told what has become durable, for oracles. */
export interface DiskObserver {
  written(path: string, position: number, data: Buffer): void;
  /** The process was cut off in a write; `contents` is what the whole file holds now. */
  torn(path: string, position: number, length: number, contents: Buffer): void;
}

/** The code with which a read of this file fails now, or null. */
export type ReadFault = (path: string) => string | null;

interface SimFile {
  data: Buffer;
  writing: { readonly position: number; readonly data: Buffer; readonly event: SimEvent } | null;
}

interface PendingCall {
  readonly apply: () => unknown;
  readonly event: SimEvent;
}

export class SimDisk {
  readonly files = new Map<string, SimFile>();
  observer: DiskObserver | null = null;
  /** Called before each call that changes something: crash points. */
  onChange: (() => void) | null = null;
  onReplaced: ((path: string, contents: Buffer) => void) | null = null;
  /** Another program has taken all that is free. */
  isFull = false;
  /** An operator may enlarge it. */
  size_bytes = Number.POSITIVE_INFINITY;
  /** What the store's file takes of it. */
  storeBytes = (): number => 0;
  /** Durable writes that are to fail with EIO. */
  failWrites = 0;
  /** A fault of this disk was met by a process; the process may end by it. */
  failed = false;
  readFault: ReadFault | null = null;
  stalledUntil_ms = 0;
  slowness = 1;
  /** A call that has met a stall waits to its end, also when the fault is undone before. */
  heldUntil_ms = 0;
  readonly #folders = new Set<string>();
  readonly #scheduler: Scheduler;
  readonly #prng: Prng;
  readonly #shape: DiskShape;
  #pending = new Set<PendingCall>();
  /** A write that has failed can be read all the same, from the cache. This takes it away again. */
  #dropCache: (() => void) | null = null;

  readonly #volume: SimDisk | null;

  /** `volume`: the disk whose space it uses, and which counts it in `storeBytes`. */
  constructor(scheduler: Scheduler, prng: Prng, shape: DiskShape, volume: SimDisk | null = null) {
    this.#volume = volume;
    this.#scheduler = scheduler;
    this.#prng = prng;
    this.#shape = shape;
  }

  get usedBytes(): number {
    let used = this.storeBytes();
    for (const { data } of this.files.values()) used += data.length;
    return used;
  }

  get freeBytes(): number {
    if (this.#volume !== null) return this.#volume.freeBytes;
    return this.isFull ? 0 : Math.max(0, this.size_bytes - this.usedBytes);
  }

  forProcess(lane: Lane): Disk {
    return {
      list: (folder) => this.#read(lane, () => this.#list(folder)),
      makeFolder: (folder) =>
        this.#change(lane, () => {
          this.#folders.add(folder);
        }),
      open: (path) => this.#read(lane, () => this.#handle(lane, path)),
      create: async (path, size) => {
        await this.#change(lane, () => this.#create(path, size));
        return this.#handle(lane, path);
      },
      writeFile: async (path, pieces) => {
        const data = Buffer.concat(pieces);
        // In two steps, between which a crash leaves a file of zeros.
        await this.#change(lane, () => this.#create(path, data.length));
        await this.#change(lane, () => data.copy(this.#file(path).data));
        this.#scheduler.hash.bytes(data);
      },
      openToRead: (path) => this.reader(lane, path),
      readFile: (path) => this.#read(lane, () => Buffer.from(this.#file(path).data)),
      replaceFile: (path, contents) => {
        const copy = Buffer.from(contents);
        return this.#change(lane, () => {
          if (this.#volume?.isFull) throw failure('ENOSPC');
          this.files.set(path, { data: copy, writing: null });
          this.onReplaced?.(path, copy);
        });
      },
      rename: (from, to) =>
        this.#change(lane, () => {
          this.files.set(to, this.#file(from));
          if (from !== to) this.files.delete(from);
        }),
      remove: (path) =>
        this.#change(lane, () => {
          for (const name of [...this.files.keys()]) if (`${name}/`.startsWith(`${path}/`)) this.files.delete(name);
        }),
    };
  }

  /** What is durable now. */
  snapshot(): Map<string, Buffer> {
    return new Map([...this.files].map(([path, { data }]) => [path, Buffer.from(data)]));
  }

  /** While no process runs. */
  restore(snapshot: ReadonlyMap<string, Buffer>): void {
    this.files.clear();
    for (const [path, data] of snapshot) this.files.set(path, { data: Buffer.from(data), writing: null });
  }

  /** The process that uses the disk is gone; without `power` what it was writing may be garbled. */
  crash(power: boolean): void {
    if (power) this.#dropCache?.();
    this.heldUntil_ms = 0;
    const pending = this.#pending;
    this.#pending = new Set();
    for (const call of pending) {
      call.event.cancel();
      if (!this.#prng.chance(0.5)) continue;
      try {
        call.apply();
      } catch {
        // It would have failed: nothing was changed.
      }
    }
    for (const [path, file] of this.files) {
      const { writing } = file;
      if (writing === null) continue;
      file.writing = null;
      writing.event.cancel();
      this.#tear(path, file, writing.position, writing.data, power);
    }
  }

  /** `done` hears of it when the process runs. */
  write(
    lane: Lane,
    path: string,
    file: SimFile,
    position: number,
    pieces: readonly Uint8Array[],
    done: (error: Error | null) => void,
  ): void {
    const copy = Buffer.concat(pieces);
    if (file.writing !== null) throw new Error('two durable writes at once on one file');
    if (position + copy.length > file.data.length) throw new Error('a durable write beyond the end of the file');
    this.onChange?.();
    this.#dropCache?.();
    const event = this.#scheduler.plan(this.#latency_ms(), EventKind.disk, null, () => {
      file.writing = null;
      if (this.isFull && this.#shape.copiesOnWrite) {
        this.#scheduler.enter(EventKind.disk, lane, () => done(failure('ENOSPC')));
        return;
      }
      // A process that is killed before it hears of the failure cannot erase what the cache keeps (docs/evidence.md).
      if (this.failWrites > 0 && !lane.frozen) {
        this.failWrites -= 1;
        this.failed = true;
        this.#cacheOnly(file, position, copy);
        this.#scheduler.enter(EventKind.disk, lane, () => done(failure('EIO')));
        return;
      }
      copy.copy(file.data, position);
      this.#scheduler.hash.bytes(copy);
      this.observer?.written(path, position, copy);
      this.#scheduler.enter(EventKind.disk, lane, () => done(null));
    });
    file.writing = { position, data: copy, event };
  }

  #cacheOnly(file: SimFile, position: number, data: Buffer): void {
    const before = Buffer.from(file.data.subarray(position, position + data.length));
    data.copy(file.data, position);
    this.#dropCache = () => {
      this.#dropCache = null;
      before.copy(file.data, position);
    };
  }

  #tear(path: string, file: SimFile, position: number, data: Buffer, power: boolean): void {
    const prng = this.#prng;
    // Whole, not at all, the beginning, or any sectors.
    const manner = prng.below(4);
    const cut = prng.below(data.length / SECTOR_BYTES + 1);
    for (let at = 0, sector = 0; at < data.length; at += SECTOR_BYTES, sector += 1) {
      const keep = manner === 0 || (manner === 2 && sector < cut) || (manner === 3 && prng.chance(0.5));
      const part = data.subarray(at, at + SECTOR_BYTES);
      if (keep) part.copy(file.data, position + at);
      else if (power && manner !== 1 && prng.chance(0.1)) {
        for (let i = 0; i < part.length; i += 1) file.data[position + at + i] = prng.below(256);
      }
    }
    for (let at = position - (position % this.#shape.block_bytes); power && at < position; at += SECTOR_BYTES) {
      if (prng.chance(0.3)) file.data.fill(prng.below(256), at, at + SECTOR_BYTES);
    }
    this.observer?.torn(path, position, data.length, file.data);
  }

  #latency_ms(): number {
    this.heldUntil_ms = Math.max(this.heldUntil_ms, this.stalledUntil_ms);
    const { sync_ms, syncJitter_ms } = this.#shape;
    const latency_ms = (sync_ms + this.#prng.fraction() * syncJitter_ms) * this.slowness;
    return Math.max(0, this.stalledUntil_ms - this.#scheduler.now_ms) + latency_ms;
  }

  #change<T>(lane: Lane, apply: () => T): Promise<T> {
    this.onChange?.();
    return new Promise<T>((resolve, reject) => {
      const event = this.#scheduler.plan(this.#latency_ms(), EventKind.disk, null, () => {
        this.#pending.delete(call);
        let result: T;
        try {
          result = apply();
        } catch (error) {
          this.#scheduler.enter(EventKind.disk, lane, () => reject(error));
          return;
        }
        this.#scheduler.enter(EventKind.disk, lane, () => resolve(result));
      });
      const call = { apply, event };
      this.#pending.add(call);
    });
  }

  #read<T>(lane: Lane, read: () => T): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      const delay_ms = Math.max(0, this.stalledUntil_ms - this.#scheduler.now_ms) + 0.05;
      this.#scheduler.plan(delay_ms, EventKind.disk, lane, () => {
        try {
          resolve(read());
        } catch (error) {
          reject(error);
        }
      });
    });
  }

  #list(folder: string): string[] {
    if (!this.#folders.has(folder)) throw failure('ENOENT');
    const prefix = `${folder}/`;
    return [...this.files.keys()]
      .filter((path) => path.startsWith(prefix))
      .map((path) => path.slice(prefix.length))
      .sort();
  }

  #file(path: string): SimFile {
    const file = this.files.get(path);
    if (file === undefined) throw failure('ENOENT');
    return file;
  }

  #create(path: string, size: number): void {
    if (this.files.has(path)) throw failure('EEXIST');
    if (this.isFull || size > this.freeBytes) throw failure('ENOSPC');
    this.files.set(path, { data: Buffer.alloc(size), writing: null });
  }

  /** Without a lane it is for oracles, which only read at once. */
  reader(lane: Lane | null, path: string): ReadOnlyFile {
    if (lane !== null) this.#mayFail(path);
    const file = this.#file(path);
    const read = (position: number, length: number): Buffer => {
      if (lane !== null) this.#mayFail(path);
      return Buffer.from(file.data.subarray(position, position + length));
    };
    return {
      readNow: (position, into) => read(position, into.length).copy(into),
      read: (position, length) => this.#read(lane as Lane, () => read(position, length)),
      close: () => undefined,
    };
  }

  #mayFail(path: string): void {
    const code = this.readFault?.(path) ?? null;
    if (code !== null) throw failure(code);
  }

  #handle(lane: Lane, path: string): DiskFile {
    const file = this.#file(path);
    return {
      size: file.data.length,
      read: (position, length) =>
        this.#read(lane, () => {
          this.#mayFail(path);
          return Buffer.from(file.data.subarray(position, position + length));
        }),
      writeDurably: (position, pieces, done) => this.write(lane, path, file, position, pieces, done),
      close: () => Promise.resolve(),
    };
  }
}

function failure(code: string): Error {
  return Object.assign(new Error(`${code}: simulated`), { code });
}
