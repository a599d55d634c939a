/**
 * The one file that says what the store is: its stripes, their runs, and the records of replicas (docs/internals/store-format.md).
 * It is replaced as a whole. A file that it does not name is garbage.
 *
 * Version log: 1, first.
 */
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

export function encodeManifest({ nextJob, stripes, records }: Manifest): Buffer {
  const out = new FieldWriter();
  const places = new Map([...filesOf(stripes).keys()].map((file, place) => [file, place]));
  out.number(VERSION);
  out.text(String(nextJob));
  out.list([...places.keys()], (file) => {
    out.text(file.name);
    for (const number of [file.bytes, file.indexAt, file.largestBytes]) out.number(number);
    out.list(file.extents, (extent) => out.range(extent));
  });
  out.list(stripes, (stripe) => {
    out.range(stripe);
    out.list(stripe.runs, (run) => {
      out.range(run);
      out.number(places.get(run.file) as number);
      for (const amount of [run.bytes, run.rawBytes, run.entries, run.hiddenBytes])
        out.number(Math.min(amount, NUMBER_MAX));
    });
  });
  out.list([...records], ([key, value]) => {
    out.text(key);
    out.bytes(value);
  });
  return Buffer.concat(sealBlock(out.finish(), SALT, 0, false));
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
  const run = (): Run => ({
    ...fields.range(),
    file: files[fields.number()] as StoredFile,
    bytes: fields.number(),
    rawBytes: fields.number(),
    entries: fields.number(),
    hiddenBytes: fields.number(),
  });
  const stripes = fields.list((): Stripe => ({ ...fields.range(), runs: fields.list(run), written_ms: now_ms }));
  const records = new Map(fields.list(() => [fields.text(), Buffer.from(fields.bytes())] as const));
  return { nextJob, stripes, records };
}
