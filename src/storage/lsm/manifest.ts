/**
 * What says what the store is: its stripes, their runs, and the records of replicas (docs/internals/store-format.md). The file `manifest`
 * has all of that, or it counts files of edits (manifest-files.ts). It is replaced as a whole. A file that is not named so is garbage.
 *
 * Version log: 1, first. 2, release 0.5. 3, edits; from cluster version 6 on, and only for a large manifest.
 */
import { crc32 } from 'node:zlib';
import { unpooled } from '../../base/slab.ts';
import { threshold } from '../../base/thresholds.ts';
import { DamagedError, StorageVersionError } from '../errors.ts';
import { openBlock, saltOf, sealBlock, TRAILER_BYTES } from './block.ts';
import { FieldReader, FieldWriter } from './fields.ts';
import { type Run, type StoredFile, type Stripe, stripeOf } from './layout.ts';
import {
  type Contents,
  EditReader,
  readFiles,
  readRecords,
  readRunBody,
  writeFile,
  writeRecord,
  writeRunBody,
} from './manifest-edits.ts';

export const MANIFEST_NAME = 'manifest';
const Version = { whole: 2, edits: 3 } as const;
const SALT = saltOf(MANIFEST_NAME);
const STRETCH_ITEMS = threshold('storage.manifest-stretch-items', 32);

export interface Manifest extends Contents {
  /** Above the number of every job whose files are in use. */
  readonly nextJob: number;
}

/** The edits of a manifest: those in its parts, and then those of `tail`. */
export interface EditLog {
  /** The job that has written the list. The parts are named after it. */
  readonly generation: number;
  readonly parts: number;
  readonly partsBytes: number;
  /** Of the parts' own checksums. A part that no commit has counted leaves its name to another, and must not pass for that. */
  readonly checksum: number;
  readonly tail: Buffer;
}

/** For a whole manifest. Little changes from one manifest to the next, so it keeps the bytes of what it has encoded. */
export class ManifestEncoder {
  readonly #files = new ListEncoder(writeFile);
  readonly #stripes = new ListEncoder(writeStripe);

  /** `files` are those of the runs, in any order. */
  encode({ nextJob, stripes, records }: Manifest, files: readonly StoredFile[]): Buffer {
    const stored = Buffer.concat([
      bytesOf((out) => writeHead(out, Version.whole, nextJob)),
      ...this.#files.encode(files),
      ...this.#stripes.encode(stripes),
      bytesOf((out) => out.list([...records], (record) => writeRecord(out, record))),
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
    for (let at = 0; at < items.length;) {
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

function writeHead(out: FieldWriter, version: number, nextJob: number): void {
  out.number(version);
  out.text(String(nextJob));
}

function writeStripe(out: FieldWriter, stripe: Stripe): void {
  out.range(stripe);
  out.list(stripe.runs, (run) => {
    out.range(run);
    writeRunBody(out, run);
  });
}

export function emptyLog(generation: number): EditLog {
  return { generation, parts: 0, partsBytes: 0, checksum: 0, tail: Buffer.alloc(0) };
}

/** The next part. `edits` begin with the tail. */
export function withPart(before: EditLog, edits: Buffer): { log: EditLog; name: string; pieces: Buffer[] } {
  const { generation, parts, partsBytes, checksum } = before;
  const name = partName(generation, parts);
  const pieces = sealBlock(edits, saltOf(name), 0, false);
  const counted = { parts: parts + 1, partsBytes: partsBytes + edits.length + TRAILER_BYTES };
  return { log: { ...emptyLog(generation), ...counted, checksum: crc32(pieces[1], checksum) }, name, pieces };
}

/** Its edits; null when it is damaged. */
export function openPart(name: string, stored: Buffer): Buffer | null {
  return openBlock(stored, saltOf(name), 0);
}

export function partNamesOf(log: EditLog | null): string[] {
  return log === null ? [] : Array.from({ length: log.parts }, (_, part) => partName(log.generation, part));
}

function partName(generation: number, part: number): string {
  return `${generation}-${part}.edits`;
}

/** The file `manifest` of one with edits. */
export function encodeLog(nextJob: number, log: EditLog): Buffer {
  const contents = bytesOf((out) => {
    writeHead(out, Version.edits, nextJob);
    out.text(String(log.generation));
    for (const number of [log.parts, log.partsBytes, log.checksum]) out.number(number);
    out.bytes(log.tail);
  });
  return Buffer.concat(sealBlock(contents, SALT, 0, false));
}

/** Null for a whole manifest. */
export function logOf(head: Buffer): EditLog | null {
  return openHead(head).log;
}

function openHead(head: Buffer): { fields: FieldReader; nextJob: number; log: EditLog | null } {
  const contents = openBlock(head, SALT, 0);
  if (contents === null) throw new DamagedError('its manifest has a wrong checksum');
  const fields = new FieldReader(contents);
  const version = fields.number();
  if (version !== Version.whole && version !== Version.edits)
    throw new StorageVersionError('the manifest of the store', version, Version.edits);
  const nextJob = Number(fields.text());
  if (version === Version.whole) return { fields, nextJob, log: null };
  const generation = Number(fields.text());
  const counted = { parts: fields.number(), partsBytes: fields.number(), checksum: fields.number() };
  return { fields, nextJob, log: { generation, ...counted, tail: fields.bytes() } };
}

/** Its stripes count as written at `now_ms`. `partOf` gives the contents of a file beside it, if that is there. */
export function decodeManifest(head: Buffer, now_ms: number, partOf: (name: string) => Buffer | undefined): Manifest {
  const { fields, nextJob, log } = openHead(head);
  const { stripes, records } = log === null ? readWhole(fields, now_ms) : readEdits(log, now_ms, partOf);
  return { nextJob, stripes, records };
}

function readWhole(fields: FieldReader, now_ms: number): Contents {
  const byName = new Map<string, StoredFile>();
  readFiles(fields, byName);
  const stripes = fields.list(() => {
    const { lo, hi } = fields.range();
    // Most runs have the bounds of their stripe, and need no strings of their own.
    const shared = (key: string): string => (key === lo ? lo : key === hi ? hi : key);
    const run = (): Run => readRunBody(fields, shared(fields.text()), shared(fields.text()), byName);
    return stripeOf({ lo, hi }, { runs: fields.list(run), written_ms: now_ms });
  });
  return { stripes, records: new Map(readRecords(fields)) };
}

function readEdits(log: EditLog, now_ms: number, partOf: (name: string) => Buffer | undefined): Contents {
  let checksum = 0;
  const parts = partNamesOf(log).map((name) => {
    const stored = partOf(name);
    if (stored === undefined) throw new DamagedError(`its manifest lacks the part ${name}`);
    const edits = openPart(name, stored);
    if (edits === null) throw new DamagedError(`its manifest has a wrong checksum in the part ${name}`);
    checksum = crc32(stored.subarray(-TRAILER_BYTES), checksum);
    return edits;
  });
  if (checksum !== log.checksum) throw new DamagedError('its manifest has a part that belongs to another');
  const reader = new EditReader(now_ms);
  for (const edits of [...parts, log.tail]) reader.apply(edits);
  return reader;
}
