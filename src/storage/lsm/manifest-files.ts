/**
 * The manifest on the disk. A small one is written whole. A large one is a list and edits, most of them in *parts*: files that never change.
 *
 *   manifest      generation 7, three parts, their checksum | the newest edits
 *   7-0.edits     the first piece of the list
 *   7-1.edits     the second
 *   7-2.edits     edits that have outgrown the file `manifest`
 *
 * Invariants:
 *  1. Only the replacement of the file `manifest` commits. No file is appended to, so there is no torn end that a lost one could pass for.
 *  2. A part is durable before that file counts it, and is removed only after a durable one has ceased to.
 *  3. A write that rejects has changed nothing, or has called `fail`.
 */
import { assert } from '../../base/assert.ts';
import type { Disk } from '../../base/disk.ts';
import { threshold } from '../../base/thresholds.ts';
import { isDiskFull, StoreReadError } from '../errors.ts';
import { filesOf, type LayoutChange, type Stripe } from './layout.ts';
import {
  type EditLog,
  emptyLog,
  encodeLog,
  MANIFEST_NAME,
  type Manifest,
  ManifestEncoder,
  openPart,
  partNamesOf,
  withPart,
} from './manifest.ts';
import { editBetween, editsOfList, listedBytesOf, listedBytesOfFile, listedBytesOfRecords } from './manifest-edits.ts';
import type { Retry } from './retry.ts';

/** About the most that the file `manifest` holds. Each commit writes all of it, and each part costs two more syncs. */
const HEAD_BYTES = threshold('storage.manifest-head-bytes', 16 * 1024, 128);
/** A piece of the list is so many times that, and is encoded in a few milliseconds. */
const PIECE_FACTOR = 16;
/** The list is written anew when it takes so many times its size together with the edits. */
const GROWTH_MAX = 2;
/** Without its bounds. */
const RUN_BYTES = 32;

export interface ManifestFilesOptions {
  readonly disk: Disk;
  readonly folder: string;
  readonly retry: Retry;
  readonly headBytesMax: number | undefined;
  /** It is unknown what the disk has. Returns the error to reject with. */
  readonly fail: (cause: unknown) => Error;
}

/** As it was read. */
export interface StoredManifest {
  readonly manifest: Manifest;
  readonly head: Buffer;
  readonly log: EditLog | null;
}

export class ManifestFiles {
  readonly #options: ManifestFilesOptions;
  #stored: StoredManifest;
  #encoder: ManifestEncoder | null = null;
  /** About what files and stripes take of the list. */
  #layoutBytes: number;
  #recordsBytes: number;
  /** While the list is written anew, the edits that it lacks. */
  #since: Buffer[] | null = null;
  /** About what the stripes will take that were cut since the last commit. */
  #cutBytes = 0;
  /** One of whose parts could not be read as it was written. */
  #spoiltGeneration: number | null = null;
  #isWriting = false;

  /** `change` leads from no runs to those of the manifest. */
  constructor(options: ManifestFilesOptions, stored: StoredManifest, change: LayoutChange) {
    this.#options = options;
    this.#stored = stored;
    this.#layoutBytes = growthBy(change);
    this.#recordsBytes = listedBytesOfRecords(stored.manifest.records);
  }

  get bytes(): number {
    return this.headBytes + (this.#stored.log?.partsBytes ?? 0);
  }

  /** What any commit writes beside the old one. */
  get headBytes(): number {
    return this.#stored.head.length;
  }

  get listBytes(): number {
    return this.#layoutBytes + this.#recordsBytes;
  }

  /** What it may come to take besides while the list keeps its size: for edits, and then for the new list beside the old one. */
  get roomBytes(): number {
    if (this.#stored.log === null) return this.headBytes + this.#cutBytes;
    return this.headBytes + this.listBytes + Math.max(0, this.#bytesMax - this.bytes);
  }

  get #headBytesMax(): number {
    return this.#options.headBytesMax ?? HEAD_BYTES.value;
  }

  get #bytesMax(): number {
    return GROWTH_MAX * this.listBytes + this.#headBytesMax;
  }

  /** About what one more run takes of `bytes` and `roomBytes` together. */
  roomOfRunIn({ lo, hi }: Stripe): number {
    return (GROWTH_MAX + 1) * (RUN_BYTES + lo.length + hi.length);
  }

  get isListDue(): boolean {
    const { log } = this.#stored;
    if (log !== null) return this.bytes > this.#bytesMax || log.generation === this.#spoiltGeneration;
    return this.listBytes > this.#headBytesMax;
  }

  get partNames(): string[] {
    return partNamesOf(this.#stored.log);
  }

  /** Parts may lie for months, and only a start needs them. While memory has what they say, a new list mends one that is damaged. */
  async checkParts(): Promise<void> {
    const { disk, folder } = this.#options;
    const { log } = this.#stored;
    for (const name of partNamesOf(log)) {
      const stored = await readFromDevice(disk, `${folder}/${name}`).catch(() => null);
      if (stored !== null && openPart(name, stored) !== null) continue;
      this.#spoiltGeneration = (log as EditLog).generation;
      return;
    }
  }

  /** Bounds have moved. The next edit says so. */
  moved(change: LayoutChange): void {
    this.#layoutBytes += growthBy(change);
    for (const { come } of change.splices)
      for (const stripe of come.slice(1)) this.#cutBytes += this.roomOfRunIn(stripe);
  }

  /** `change` leads from the stripes `before` to those of `manifest`. Resolves with the parts that are to be removed. */
  async write(manifest: Manifest, before: Manifest['stripes'], change: LayoutChange): Promise<string[]> {
    const { log, manifest: last } = this.#stored;
    const layoutBytes = this.#layoutBytes + growthBy(change);
    const recordsBytes =
      manifest.records === last.records ? this.#recordsBytes : listedBytesOfRecords(manifest.records);
    const isWhole = log === null || layoutBytes + recordsBytes <= this.#headBytesMax / 2;
    const edit = isWhole ? null : editBetween(last, manifest, change.added);
    if (log !== null && edit !== null) await this.#append(manifest, log, [edit]);
    else await this.#replaceHead({ manifest, head: this.#whole(manifest, before, change), log: null });
    this.#since?.push(edit ?? editBetween(last, manifest, change.added));
    this.#layoutBytes = layoutBytes;
    this.#recordsBytes = recordsBytes;
    this.#cutBytes = 0;
    return isWhole ? partNamesOf(log) : [];
  }

  #whole(manifest: Manifest, before: Manifest['stripes'], { added, dropped }: LayoutChange): Buffer {
    const gone = new Set(dropped);
    const kept = [...filesOf(before).keys()].filter((file) => !gone.has(file));
    this.#encoder ??= new ManifestEncoder();
    return this.#encoder.encode(manifest, kept.concat(added));
  }

  /**
   * Writes the list anew, piece by piece and beside commits, as a generation that no manifest has had. `inTurn` runs a step
   * between two commits, and gives it the next job. Resolves with the parts that are to be removed.
   */
  async writeList(
    generation: number,
    inTurn: <T>(step: (nextJob: number) => Promise<T>) => Promise<T>,
  ): Promise<string[]> {
    assert(this.#since === null, 'one list is written at a time');
    const since: Buffer[] = [];
    let log = emptyLog(generation);
    try {
      const listed = await inTurn(async () => {
        this.#since = since;
        return this.#stored.manifest;
      });
      for (const piece of editsOfList(listed, PIECE_FACTOR * this.#headBytesMax))
        log = await this.#writePart(log, piece);
      return await inTurn(async (nextJob) => {
        const old = this.partNames;
        await this.#append({ ...this.#stored.manifest, nextJob }, log, since);
        this.#encoder = null;
        return old;
      });
    } finally {
      this.#since = null;
    }
  }

  async #append(manifest: Manifest, before: EditLog, edits: readonly Buffer[]): Promise<void> {
    const tail = Buffer.concat([before.tail, ...edits]);
    const log = tail.length > this.#headBytesMax ? await this.#writePart(before, tail) : { ...before, tail };
    try {
      await this.#replaceHead({ manifest, head: encodeLog(manifest.nextJob, log), log });
    } catch (error) {
      if (isDiskFull(error) && log.parts > before.parts) await this.#removeUncounted(partNamesOf(log).at(-1) as string);
      throw error;
    }
  }

  async #writePart(before: EditLog, edits: Buffer): Promise<EditLog> {
    const { disk, folder, retry } = this.#options;
    const { log, name, pieces } = withPart(before, edits);
    await retry(() =>
      disk.writeFile(`${folder}/${name}`, pieces).catch(async (error) => {
        await this.#removeUncounted(name);
        throw error;
      }),
    );
    return log;
  }

  /** The next part will have its name. */
  async #removeUncounted(name: string): Promise<void> {
    const { disk, folder, retry, fail } = this.#options;
    await retry(() => disk.remove(`${folder}/${name}`)).catch((error) => Promise.reject(fail(error)));
  }

  /** Rejects with the disk's own error only when that is full, and has the old manifest. */
  async #replaceHead(stored: StoredManifest): Promise<void> {
    assert(!this.#isWriting, 'one manifest is written at a time');
    const { disk, folder, retry, fail } = this.#options;
    const path = `${folder}/${MANIFEST_NAME}`;
    const read = (): Promise<Buffer> =>
      disk.readFile(path).catch((cause) => Promise.reject(new StoreReadError(folder, '', '', cause)));
    this.#isWriting = true;
    try {
      await retry(() => disk.replaceFile(path, stored.head));
    } catch (error) {
      const found = isDiskFull(error) ? await retry(read).catch(() => null) : null;
      throw found?.equals(this.#stored.head) ? error : fail(error);
    } finally {
      this.#isWriting = false;
    }
    this.#stored = stored;
  }
}

/** Only the device tells what the next start will find. */
async function readFromDevice(disk: Disk, path: string): Promise<Buffer> {
  const cached = await disk.readFile(path);
  return (await disk.readDirect?.(path, 0, cached.length)) ?? cached;
}

function growthBy({ splices, added, dropped }: LayoutChange): number {
  let bytes = 0;
  for (const { gone, come } of splices) {
    for (const stripe of come) bytes += listedBytesOf(stripe);
    for (const stripe of gone) bytes -= listedBytesOf(stripe);
  }
  for (const file of added) bytes += listedBytesOfFile(file);
  for (const file of dropped) bytes -= listedBytesOfFile(file);
  return bytes;
}
