/**
 * The one file that says what the store is: its stripes, their runs, and the records of replicas (docs/internals/store-format.md).
 * It is replaced as a whole. A file that it does not name is garbage.
 *
 * Version log: 1, first.
 */
import { assert } from '../../base/assert.ts';
import { unpooled } from '../../base/slab.ts';
import { threshold } from '../../base/thresholds.ts';
import { DamagedError, StorageVersionError } from '../errors.ts';
import type { ByteKey } from '../ordered-store.ts';
import { openBlock, saltOf, sealBlock, TRAILER_BYTES } from './block.ts';
import { FieldReader, FieldWriter } from './fields.ts';
import { type Run, runOf, type StoredFile, type Stripe, stripeOf } from './layout.ts';

export const MANIFEST_NAME = 'manifest';
const VERSION = 2;
const SALT = saltOf(MANIFEST_NAME);
const NUMBER_MAX = 2 ** 32 - 1;
const STRETCH_ITEMS = threshold('storage.manifest-stretch-items', 32);

export interface Manifest {
  /** Above the number of every job whose files are in use. */
  readonly nextJob: number;
  readonly stripes: readonly Stripe[];
  readonly records: ReadonlyMap<ByteKey, Buffer>;
}

/** Little changes from one manifest to the next, so it keeps the bytes of what it has encoded. */
export class ManifestEncoder {
  readonly #files = new ListEncoder(writeFile);
  readonly #stripes = new ListEncoder(writeStripe);

  /** `files` are those of the runs, in any order. */
  encode({ nextJob, stripes, records }: Manifest, files: readonly StoredFile[]): Buffer {
    const stored = Buffer.concat([
      bytesOf((out) => writeHead(out, nextJob)),
      ...this.#files.encode(files),
      ...this.#stripes.encode(stripes),
      bytesOf((out) => writeRecords(out, records)),
      Buffer.alloc(TRAILER_BYTES),
    ]);
    const [contents, trailer] = sealBlock(stored.subarray(0, -TRAILER_BYTES), SALT, 0, false);
    stored.set(trailer, contents.length);
    return stored;
  }
}

interface Stretch<Item> {
  readonly items: readonly Item[];
  readonly bytes: Buffer;
}

/** Encodes only those stretches of a list that the last one did not have. Items never change. */
class ListEncoder<Item> {
  readonly #write: (out: FieldWriter, item: Item) => void;
  /** By their first items. */
  #known = new Map<Item, Stretch<Item>>();

  constructor(write: (out: FieldWriter, item: Item) => void) {
    this.#write = write;
  }

  encode(items: readonly Item[]): Buffer[] {
    const stretches: Stretch<Item>[] = [];
    let from = 0;
    for (let at = 0; at < items.length; ) {
      const known = this.#known.get(items[at] as Item);
      // A few new items take their neighbours along, or the stretches would become ever shorter.
      const mayKeep = at === from || isLong(at - from);
      if (known === undefined || !mayKeep || !isAt(known.items, items, at)) at += 1;
      else {
        this.#addNew(stretches, items.slice(from, at));
        stretches.push(known);
        at += known.items.length;
        from = at;
      }
    }
    this.#addNew(stretches, items.slice(from));
    this.#known = new Map();
    for (const stretch of stretches)
      if (isLong(stretch.items.length)) this.#known.set(stretch.items[0] as Item, stretch);
    return [bytesOf((out) => out.number(items.length)), ...stretches.map(({ bytes }) => bytes)];
  }

  #addNew(stretches: Stretch<Item>[], all: readonly Item[]): void {
    const count = Math.ceil(all.length / STRETCH_ITEMS.value);
    for (let at = 0; at < count; at += 1) {
      const items = all.slice(Math.floor((at * all.length) / count), Math.floor(((at + 1) * all.length) / count));
      const bytes = bytesOf((out) => {
        for (const item of items) this.#write(out, item);
      });
      stretches.push({ items, bytes: unpooled(bytes) });
    }
  }
}

function isLong(items: number): boolean {
  return 2 * items >= STRETCH_ITEMS.value;
}

function isAt<Item>(part: readonly Item[], all: readonly Item[], from: number): boolean {
  for (let at = 0; at < part.length; at += 1) if (part[at] !== all[from + at]) return false;
  return true;
}

function bytesOf(write: (out: FieldWriter) => void): Buffer {
  const out = new FieldWriter();
  write(out);
  return out.finish();
}

function writeHead(out: FieldWriter, nextJob: number): void {
  out.number(VERSION);
  out.text(String(nextJob));
}

function writeFile(out: FieldWriter, file: StoredFile): void {
  out.text(file.name);
  for (const number of [file.bytes, file.indexAt, file.rootAt, file.largestBytes]) out.number(number);
  out.list(file.extents, (extent) => out.range(extent));
}

function writeStripe(out: FieldWriter, stripe: Stripe): void {
  out.range(stripe);
  out.list(stripe.runs, (run) => {
    out.range(run);
    out.text(run.file.name);
    for (const amount of [run.bytes, run.rawBytes, run.entries, run.hiddenBytes])
      out.number(Math.min(amount, NUMBER_MAX));
  });
}

function writeRecords(out: FieldWriter, records: Manifest['records']): void {
  out.list([...records], ([key, value]) => {
    out.text(key);
    out.bytes(value);
  });
}

/** Its stripes count as written at `now_ms`. */
export function decodeManifest(stored: Buffer, now_ms: number): Manifest {
  const contents = openBlock(stored, SALT, 0);
  if (contents === null) throw new DamagedError('its manifest has a wrong checksum');
  const fields = new FieldReader(contents);
  const version = fields.number();
  if (version !== VERSION) throw new StorageVersionError('the manifest of the store', version, VERSION);
  const nextJob = Number(fields.text());
  const files = fields.list(
    (): StoredFile => ({
      name: fields.text(),
      bytes: fields.number(),
      indexAt: fields.number(),
      rootAt: fields.number(),
      largestBytes: fields.number(),
      extents: fields.list(() => fields.range()),
    }),
  );
  const byName = new Map(files.map((file) => [file.name, file]));
  assert(byName.size === files.length, 'each file has a name of its own');
  const amount = () => ({ bytes: fields.number(), rawBytes: fields.number(), entries: fields.number() });
  const run = (): Run => runOf(fields.range(), byName.get(fields.text()) as StoredFile, amount(), fields.number());
  const stripes = fields.list(() => stripeOf(fields.range(), { runs: fields.list(run), written_ms: now_ms }));
  const records = new Map(fields.list(() => [fields.text(), Buffer.from(fields.bytes())] as const));
  return { nextJob, stripes, records };
}
