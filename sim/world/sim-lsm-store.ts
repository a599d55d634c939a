/**
 * The real store of sorted files on a simulated machine. Its files are on a disk of their own that shares the machine's space, so that
 * faults can aim at the store or at the log.
 */
import type { Clock } from '../../src/base/clock.ts';
import type { Prng } from '../../src/base/prng.ts';
import { LocalRunner } from '../../src/storage/lsm/local-runner.ts';
import { LsmStore } from '../../src/storage/lsm/lsm-store.ts';
import { decodeManifest, MANIFEST_NAME, type Manifest } from '../../src/storage/lsm/manifest.ts';
import type { StoreSizes } from '../../src/storage/lsm/merger.ts';
import { OpenFiles } from '../../src/storage/lsm/open-files.ts';
import { StoreReader } from '../../src/storage/lsm/store-reader.ts';
import type { ByteKey, OrderedStore } from '../../src/storage/ordered-store.ts';
import { withColdReads } from '../../src/storage/page-cache.test-support.ts';
import { addColdKeys } from './cold-keys.ts';
import type { Lane, Scheduler } from './scheduler.ts';
import { type DiskShape, type ReadFault, SimDisk } from './sim-disk.ts';

const COLD_READS_MS = [0, 0, 0.2, 1, 5];
const FOLDER = '/store';
const MANIFEST = `${FOLDER}/${MANIFEST_NAME}`;

/** The part of a swarm that concerns the store. */
interface StoreShape extends DiskShape {
  readonly storeSizes: StoreSizes;
  readonly storeDescriptors: number;
  readonly storeSync_ms: number;
  readonly storeSyncJitter_ms: number;
  readonly coldShare: number;
}

export class SimLsmStore {
  /** Told of each record that may outlast a crash from now on. */
  onPut: (key: ByteKey, value: Buffer) => void = () => undefined;
  /** Told of slices before the store takes them. */
  onIngest: (slices: readonly Buffer[]) => void = () => undefined;
  readonly #prng: Prng;
  readonly #shape: StoreShape;
  readonly #disk: SimDisk;
  /** A key of each block whose bits were flipped, for as long as its owner has not met that. */
  #rotten: ByteKey[] = [];

  constructor(scheduler: Scheduler, prng: Prng, shape: StoreShape, volume: SimDisk) {
    this.#prng = prng;
    this.#shape = shape;
    const timing = { sync_ms: shape.storeSync_ms, syncJitter_ms: shape.storeSyncJitter_ms };
    this.#disk = new SimDisk(scheduler, prng.fork(), { ...shape, ...timing }, volume);
    this.#disk.onReplaced = () => {
      for (const [key, value] of this.#manifest().records) this.onPut(key, value);
    };
  }

  get fileBytes(): number {
    return this.#disk.usedBytes;
  }

  /** Called before each change of the store's files, so that a fault can crash the machine there. */
  get onChange(): (() => void) | null {
    return this.#disk.onChange;
  }

  set onChange(listener: (() => void) | null) {
    this.#disk.onChange = listener;
  }

  set stalledUntil_ms(until_ms: number) {
    this.#disk.stalledUntil_ms = until_ms;
  }

  set readFault(fault: ReadFault | null) {
    this.#disk.readFault = fault;
  }

  get isRotten(): boolean {
    if (this.#rotten.length === 0) return false;
    const { reader } = this.#durable();
    this.#rotten = this.#rotten.filter((key) => isUnreadable(reader, key));
    return this.#rotten.length > 0;
  }

  /** Flips a bit in up to `count` blocks. */
  rot(count: number): void {
    for (let left = count; left > 0 && this.#disk.files.has(MANIFEST); left -= 1) {
      const { stripes, files } = this.#durable();
      const runs = stripes.flatMap((stripe) => stripe.runs).filter(({ entries }) => entries > 0);
      if (runs.length === 0) return;
      const run = this.#prng.pick(runs);
      const { index } = files.open(run.file, run);
      const [first, end] = index.blocksOf(run);
      if (first === end) continue;
      const block = first + this.#prng.below(end - first);
      const { data } = this.#disk.files.get(files.pathOf(run.file)) as { data: Buffer };
      const { lo, hi } = index.rangeOf(block);
      data.writeUInt8(data.readUInt8(index.positionOf(block)) ^ (1 << left), index.positionOf(block));
      this.#rotten.push(lo, hi.slice(0, -1));
    }
  }

  /** Flips a bit wherever the sorted files have this value of the key as plain bytes. */
  rotValue(key: ByteKey, value: string): void {
    for (const [path, { data }] of this.#disk.files) {
      const at = path.endsWith('.run') ? data.indexOf(value) : -1;
      if (at >= 0) data.writeUInt8(data.readUInt8(at) ^ 1, at);
    }
    this.#rotten.push(key);
  }

  /** As a process would find it that started now. */
  #durable() {
    const manifest = this.#manifest();
    const disk = { openToRead: (path: string) => this.#disk.reader(null, path) };
    const files = new OpenFiles({ disk, folder: FOLDER, indexBytesMax: Infinity, descriptorsMax: Infinity });
    return { stripes: manifest.stripes, files, reader: new StoreReader(manifest, files, () => undefined) };
  }

  #manifest(): Manifest {
    const read = (name: string): Buffer | undefined => this.#disk.files.get(`${FOLDER}/${name}`)?.data;
    return decodeManifest(read(MANIFEST_NAME) as Buffer, 0, read);
  }

  lose(): void {
    this.restore(new Map());
  }

  snapshot(): Map<string, Buffer> {
    return this.#disk.snapshot();
  }

  restore(snapshot: ReadonlyMap<string, Buffer>): void {
    this.#rotten = [];
    this.#disk.restore(snapshot);
  }

  crash(): void {
    this.#disk.crash(false);
  }

  async open(lane: Lane, clock: Clock): Promise<OrderedStore> {
    const { storeSizes, storeDescriptors, coldShare } = this.#shape;
    const own = this.#disk.forProcess(lane);
    const prng = this.#prng.fork();
    let store: LsmStore | undefined;
    // Not those of the check at the start, which would take many seconds.
    const delay = (): Promise<void> =>
      new Promise((resolve) => (store === undefined ? resolve() : clock.after(prng.pick(COLD_READS_MS), resolve)));
    const openToRead = (path: string) => withColdReads(own.openToRead(path), prng, coldShare, delay);
    const disk = coldShare === 0 ? own : { ...own, openToRead };
    store = await LsmStore.open({
      disk,
      folder: FOLDER,
      clock,
      runner: new LocalRunner(disk, () => new Promise<void>((resolve) => clock.after(0, resolve))),
      sizes: storeSizes,
      freeBytes: () => Promise.resolve(this.#disk.freeBytes),
      indexBytesMax: storeSizes.fileBytes,
      descriptorsMax: storeDescriptors,
      checkedBytesMax: Number.POSITIVE_INFINITY,
    });
    const ingest = store.ingest.bind(store);
    store.ingest = (slices, ...rest) => {
      this.onIngest(slices);
      return ingest(slices, ...rest);
    };
    if (coldShare > 0)
      addColdKeys(
        store.coldReads,
        () => prng.chance(coldShare / 2),
        (resume) => clock.after(prng.pick(COLD_READS_MS), resume),
      );
    return store;
  }
}

function isUnreadable(reader: StoreReader, key: ByteKey): boolean {
  try {
    reader.walk(key, `${key}\0`, false, (_, entry) => entry.value(false).length < 0);
    return false;
  } catch {
    return true;
  }
}
