/**
 * A slice is the state of some key ranges in the form in which a node has it: blocks of the store's runs as they are stored, and above
 * them the changes that no flush has written yet. Snapshots and backups move data as slices (docs/internals/slices.md has the format).
 *
 * Invariants:
 *  1. Within its ranges a slice says everything, and outside of them nothing, whatever its blocks hold.
 *  2. The blocks of a run count only for the keys that it shows. The runs of a layer ascend.
 *  3. A later layer counts before an earlier one, and the changes count before all layers.
 *
 * Version log: 1, first, with cluster version 6.
 */
import { DamagedError } from '../errors.ts';
import { checkedBody, saltOf, sealBlock } from '../lsm/block.ts';
import { FieldReader, FieldWriter } from '../lsm/fields.ts';
import { clipped } from '../lsm/key-ranges.ts';
import type { BlockPlace, KeyRange, RunBlocks } from '../ordered-store.ts';

const VERSION = 1;
const SALT = saltOf('slice');
/** The lengths of the ranges, the layers and the changes, each of which is a plain block. */
const HEADER_BYTES = 1 + 3 * 4;

export interface Slice {
  /** They ascend. */
  readonly ranges: readonly KeyRange[];
  /** Oldest first. */
  readonly layers: readonly (readonly RunBlocks[])[];
  /** A write batch without ranges, whose keys ascend. */
  readonly changes: Buffer;
}

export function encodeSlice({ ranges, layers, changes }: Slice): Buffer {
  const out = new FieldWriter();
  out.list(layers, (runs) => out.list(runs, (run) => writeRun(out, run)));
  const sections = [rangesSection(ranges), sealed(out.finish(), 1), sealed(changes, 2)];
  return joined(
    sections,
    layers.flat().map(({ stored }) => stored),
  );
}

/** Its parts are views of `bytes`, and its blocks are not checked yet. Throws `DamagedError`. */
export function decodeSlice(bytes: Buffer): Slice {
  const { sections, stored } = sectionsOf(bytes);
  const fields = new FieldReader(opened(sections, 1));
  let at = 0;
  const take = (length: number): Buffer => {
    at += length;
    return stored.subarray(at - length, at);
  };
  const layers = fields.list(() => fields.list(() => readRun(fields, take)));
  if (at !== stored.length) throw notASlice('its blocks have another length than it says');
  return { ranges: rangesOfSlice(bytes), layers, changes: opened(sections, 2) };
}

/** Throws `DamagedError`. */
export function rangesOfSlice(bytes: Buffer): KeyRange[] {
  const fields = new FieldReader(opened(sectionsOf(bytes).sections, 0));
  return fields.list(() => fields.range());
}

/** What it says of these ranges, which ascend; null for nothing. It keeps all its blocks. Throws `DamagedError`. */
export function narrowSlice(bytes: Buffer, within: readonly KeyRange[]): Buffer | null {
  const before = rangesOfSlice(bytes);
  const ranges = before.flatMap((range) => clipped(within, range));
  if (ranges.length === 0) return null;
  const isSame = ({ lo, hi }: KeyRange, at: number): boolean => lo === before[at]?.lo && hi === before[at]?.hi;
  if (ranges.length === before.length && ranges.every(isSame)) return bytes;
  const { sections, stored } = sectionsOf(bytes);
  return joined([rangesSection(ranges), ...sections.slice(1).map((section) => [section])], [stored]);
}

function writeRun(out: FieldWriter, { shown, salt, blocks }: RunBlocks): void {
  out.list(shown, (range) => out.range(range));
  out.number(salt);
  let end = 0;
  out.list(blocks, ({ position, bytes, key }) => {
    out.number(position - end);
    out.number(2 * bytes + Number(key !== null));
    if (key !== null) out.text(key);
    end = position + bytes;
  });
}

function readRun(fields: FieldReader, take: (length: number) => Buffer): RunBlocks {
  const shown = fields.list(() => fields.range());
  const salt = fields.number();
  let [end, length] = [0, 0];
  const blocks = fields.list((): BlockPlace => {
    const position = end + fields.number();
    const marked = fields.number();
    const bytes = marked >>> 1;
    end = position + bytes;
    length += bytes;
    return { position, bytes, key: (marked & 1) === 1 ? fields.text() : null };
  });
  return { shown, salt, blocks, stored: take(length) };
}

function rangesSection(ranges: readonly KeyRange[]): Buffer[] {
  const out = new FieldWriter();
  out.list(ranges, (range) => out.range(range));
  return sealed(out.finish(), 0);
}

/** The number of a section stands for its position in the checksum. */
function sealed(contents: Buffer, section: number): Buffer[] {
  return sealBlock(contents, SALT, section, false);
}

function opened(sections: readonly Buffer[], section: number): Buffer {
  const contents = checkedBody(sections[section] as Buffer, SALT, section);
  if (contents === null) throw notASlice('a checksum is wrong');
  return contents;
}

function joined(sections: readonly (readonly Buffer[])[], stored: readonly Buffer[]): Buffer {
  const header = Buffer.alloc(HEADER_BYTES, VERSION);
  for (const [at, pieces] of sections.entries()) {
    const bytes = pieces.reduce((sum, { length }) => sum + length, 0);
    header.writeUInt32LE(bytes, 1 + 4 * at);
  }
  return Buffer.concat([header, ...sections.flat(), ...stored]);
}

function sectionsOf(bytes: Buffer): { sections: Buffer[]; stored: Buffer } {
  if (bytes.length < HEADER_BYTES || bytes[0] !== VERSION) throw notASlice('it has an unknown version');
  const sections: Buffer[] = [];
  let at = HEADER_BYTES;
  for (let field = 1; field < HEADER_BYTES; field += 4) {
    const end = at + bytes.readUInt32LE(field);
    if (end > bytes.length) throw notASlice('it is cut off');
    sections.push(bytes.subarray(at, end));
    at = end;
  }
  return { sections, stored: bytes.subarray(at) };
}

export function notASlice(detail: string): DamagedError {
  return new DamagedError(`a slice of stored data is damaged: ${detail}`);
}
