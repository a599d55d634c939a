/**
 * What one commit changes in the manifest, as bytes (docs/internals/store-format.md). An edit names stripes and the runs that stay by
 * their places, so it means something only after all edits before it. The whole list is edits too, of a manifest without stripes.
 */
import { assert } from '../../base/assert.ts';
import type { ByteKey } from '../ordered-store.ts';
import { FieldReader, FieldWriter } from './fields.ts';
import { type Run, runOf, type Splice, type StoredFile, type Stripe, splicesOf, stripeOf } from './layout.ts';

const NUMBER_MAX = 2 ** 32 - 1;
/** In the place of a count of runs that stay. */
const NEW_RUN = 0;
/** What the numbers and lengths of an item take, rather more than less. */
const FIELDS_BYTES = { file: 20, stripe: 3, run: 20, record: 4 };

export interface Contents {
  readonly stripes: readonly Stripe[];
  readonly records: ReadonlyMap<ByteKey, Buffer>;
}

interface Edit {
  /** Those that no earlier edit has. */
  readonly files: readonly StoredFile[];
  readonly splices: readonly Splice[];
  readonly records: readonly (readonly [ByteKey, Buffer])[];
  readonly removed: readonly ByteKey[];
}

/** `files` are those that only `after` uses. */
export function editBetween(before: Contents, after: Contents, files: readonly StoredFile[]): Buffer {
  const records: [ByteKey, Buffer][] = [];
  const removed: ByteKey[] = [];
  if (before.records !== after.records) {
    for (const [key, value] of after.records) if (before.records.get(key) !== value) records.push([key, value]);
    for (const key of before.records.keys()) if (!after.records.has(key)) removed.push(key);
  }
  return encode({ files, splices: splicesOf(before.stripes, after.stripes), records, removed });
}

/** The whole list, as edits of about `bytes` each. */
export function* editsOfList({ stripes, records }: Contents, bytes: number): Generator<Buffer> {
  const known = new Set<StoredFile>();
  for (let at = 0, end = 0; at < stripes.length; at = end) {
    const files: StoredFile[] = [];
    for (let left = bytes; left > 0 && end < stripes.length; end += 1) {
      const stripe = stripes[end] as Stripe;
      left -= listedBytesOf(stripe);
      for (const { file } of stripe.runs) {
        if (known.has(file)) continue;
        known.add(file);
        files.push(file);
        left -= listedBytesOfFile(file);
      }
    }
    const splices = [{ at, gone: [], come: stripes.slice(at, end) }];
    yield encode({ files, splices, records: at === 0 ? [...records] : [], removed: [] });
  }
}

/** About what it takes of the list, without its files. */
export function listedBytesOf({ lo, hi, runs }: Stripe): number {
  let bytes = FIELDS_BYTES.stripe + hi.length;
  for (const run of runs) {
    const boundsBytes = (run.lo === lo ? 0 : run.lo.length) + (run.hi === hi ? 0 : run.hi.length);
    bytes += FIELDS_BYTES.run + run.file.name.length + boundsBytes;
  }
  return bytes;
}

export function listedBytesOfFile({ name, extents }: StoredFile): number {
  return extents.reduce((sum, { lo, hi }) => sum + lo.length + hi.length + 2, FIELDS_BYTES.file + name.length);
}

export function listedBytesOfRecords(records: Contents['records']): number {
  let bytes = 0;
  for (const [key, value] of records) bytes += FIELDS_BYTES.record + key.length + value.length;
  return bytes;
}

function encode({ files, splices, records, removed }: Edit): Buffer {
  const out = new FieldWriter();
  out.list(files, (file) => writeFile(out, file));
  let end = 0;
  out.list(splices, ({ at, gone, come }) => {
    out.number(at - end);
    out.number(gone.length);
    end = at + gone.length;
    const old = runsOf(gone);
    out.list(come, (stripe) => {
      out.text(stripe.hi === gone.at(-1)?.hi ? '' : stripe.hi);
      writeRuns(out, stripe, old);
    });
  });
  out.list(records, (record) => writeRecord(out, record));
  out.list(removed, (key) => out.text(key));
  return out.finish();
}

function runsOf(stripes: readonly Stripe[]): readonly Run[] {
  return stripes.length === 1 ? (stripes[0] as Stripe).runs : stripes.flatMap(({ runs }) => runs);
}

function writeRuns(out: FieldWriter, { lo, hi, runs }: Stripe, old: readonly Run[]): void {
  out.number(runs.length);
  for (let at = 0; at < runs.length;) {
    const run = runs[at] as Run;
    const from = old.indexOf(run);
    let kept = 0;
    while (from >= 0 && at + kept < runs.length && runs[at + kept] === old[from + kept]) kept += 1;
    out.number(kept);
    if (kept === NEW_RUN) {
      out.range({ lo: run.lo === lo ? '' : run.lo, hi: run.hi === hi ? '' : run.hi });
      writeRunBody(out, run);
    } else out.number(from);
    at += Math.max(1, kept);
  }
}

/** Makes a manifest of edits. Its stripes count as written at `now_ms`. */
export class EditReader implements Contents {
  readonly stripes: Stripe[] = [];
  readonly records = new Map<ByteKey, Buffer>();
  readonly #files = new Map<string, StoredFile>();
  readonly #now_ms: number;

  constructor(now_ms: number) {
    this.#now_ms = now_ms;
  }

  /** Of edits that follow each other. */
  apply(edits: Buffer): void {
    const fields = new FieldReader(edits);
    while (fields.at < edits.length) {
      readFiles(fields, this.#files);
      for (let left = fields.number(), at = 0; left > 0; left -= 1) at = this.#splice(fields, at + fields.number());
      for (const [key, value] of readRecords(fields)) this.records.set(key, value);
      for (const key of fields.list(() => fields.text())) this.records.delete(key);
    }
  }

  /** Returns where the new stripes end. */
  #splice(fields: FieldReader, at: number): number {
    const { stripes } = this;
    const end = at + fields.number();
    assert(end <= stripes.length, 'an edit replaces stripes that are there');
    const gone = stripes.slice(at, end);
    const old = runsOf(gone);
    let lo = stripes[at - 1]?.hi ?? '';
    const come = fields.list(() => {
      const bounds = { lo, hi: fields.text() || (gone.at(-1) as Stripe).hi };
      lo = bounds.hi;
      return stripeOf(bounds, { runs: this.#runs(fields, bounds.lo, bounds.hi, old), written_ms: this.#now_ms });
    });
    stripes.splice(at, gone.length, ...come);
    return at + come.length;
  }

  #runs(fields: FieldReader, lo: ByteKey, hi: ByteKey, old: readonly Run[]): Run[] {
    const runs = new Array<Run>(fields.number());
    for (let at = 0; at < runs.length;) {
      const kept = fields.number();
      if (kept === NEW_RUN) runs[at++] = readRunBody(fields, fields.text() || lo, fields.text() || hi, this.#files);
      else {
        const from = fields.number();
        assert(from + kept <= old.length, 'an edit keeps runs that are there');
        for (let each = from; each < from + kept; each += 1) runs[at++] = old[each] as Run;
      }
    }
    return runs;
  }
}

export function writeFile(out: FieldWriter, file: StoredFile): void {
  out.text(file.name);
  for (const number of [file.bytes, file.indexAt, file.rootAt, file.largestBytes]) out.number(number);
  out.list(file.extents, (extent) => out.range(extent));
}

export function readFiles(fields: FieldReader, byName: Map<string, StoredFile>): void {
  for (let left = fields.number(); left > 0; left -= 1) {
    const file: StoredFile = {
      name: fields.text(),
      bytes: fields.number(),
      indexAt: fields.number(),
      rootAt: fields.number(),
      largestBytes: fields.number(),
      extents: fields.list(() => fields.range()),
    };
    assert(!byName.has(file.name), 'each file has a name of its own');
    byName.set(file.name, file);
  }
}

/** All but its bounds. */
export function writeRunBody(out: FieldWriter, run: Run): void {
  out.text(run.file.name);
  for (const amount of [run.bytes, run.rawBytes, run.entries, run.hiddenBytes])
    out.number(Math.min(amount, NUMBER_MAX));
}

export function readRunBody(fields: FieldReader, lo: ByteKey, hi: ByteKey, byName: Map<string, StoredFile>): Run {
  const file = byName.get(fields.text());
  assert(file !== undefined, 'a manifest lists the files of its runs');
  const amount = { bytes: fields.number(), rawBytes: fields.number(), entries: fields.number() };
  return runOf({ lo, hi }, file, amount, fields.number());
}

export function writeRecord(out: FieldWriter, [key, value]: readonly [ByteKey, Buffer]): void {
  out.text(key);
  out.bytes(value);
}

export function readRecords(fields: FieldReader): [ByteKey, Buffer][] {
  return fields.list(() => [fields.text(), Buffer.from(fields.bytes())]);
}
