/**
 * The one file that says what the store is: its stripes, their runs, and the records of replicas (docs/internals/store-format.md).
 * It is replaced as a whole. A file that it does not name is garbage.
 *
 * Version log: 1, first.
 */
import { assert } from '../../base/assert.ts';
import { DamagedError, StorageVersionError } from '../errors.ts';
import type { ByteKey } from '../ordered-store.ts';
import { openBlock, saltOf, sealBlock } from './block.ts';
import { FieldReader, FieldWriter } from './fields.ts';
import { filesOf, type Run, type StoredFile, type Stripe } from './layout.ts';

export const MANIFEST_NAME = 'manifest';
const VERSION = 1;
const SALT = saltOf(MANIFEST_NAME);
const NUMBER_MAX = 2 ** 32 - 1;

export interface Manifest {
  /** Above the number of every job whose files are in use. */
  readonly nextJob: number;
  readonly stripes: readonly Stripe[];
  readonly records: ReadonlyMap<ByteKey, Buffer>;
}

/** Few stripes change from one manifest to the next. Strings, since a small buffer would keep its whole pool. */
const encoded = new WeakMap<StoredFile | Stripe, string>();

export function encodeManifest({ nextJob, stripes, records }: Manifest): Buffer {
  const texts: string[] = [];
  const files = filesOf(stripes);
  const fields = (write: (out: FieldWriter) => void): string => {
    const out = new FieldWriter();
    write(out);
    return out.finish().latin1Slice();
  };
  const list = <Item extends StoredFile | Stripe>(items: Item[], write: (out: FieldWriter, item: Item) => void) => {
    texts.push(fields((out) => out.number(items.length)));
    for (const item of items) {
      let text = encoded.get(item);
      if (text === undefined) {
        text = fields((out) => write(out, item));
        encoded.set(item, text);
      }
      texts.push(text);
    }
  };
  texts.push(fields((out) => writeHead(out, nextJob)));
  list([...files.keys()], writeFile);
  list([...stripes], writeStripe);
  texts.push(fields((out) => writeRecords(out, records)));
  const contents = Buffer.allocUnsafe(texts.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const text of texts) at += contents.latin1Write(text, at);
  return Buffer.concat(sealBlock(contents, SALT, 0, false));
}

function writeHead(out: FieldWriter, nextJob: number): void {
  out.number(VERSION);
  out.text(String(nextJob));
}

function writeFile(out: FieldWriter, file: StoredFile): void {
  out.text(file.name);
  for (const number of [file.bytes, file.indexAt, file.largestBytes]) out.number(number);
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
      largestBytes: fields.number(),
      extents: fields.list(() => fields.range()),
    }),
  );
  const byName = new Map(files.map((file) => [file.name, file]));
  assert(byName.size === files.length, 'each file has a name of its own');
  const run = (): Run => ({
    ...fields.range(),
    file: byName.get(fields.text()) as StoredFile,
    bytes: fields.number(),
    rawBytes: fields.number(),
    entries: fields.number(),
    hiddenBytes: fields.number(),
  });
  const stripes = fields.list((): Stripe => ({ ...fields.range(), runs: fields.list(run), written_ms: now_ms }));
  const records = new Map(fields.list(() => [fields.text(), Buffer.from(fields.bytes())] as const));
  return { nextJob, stripes, records };
}
