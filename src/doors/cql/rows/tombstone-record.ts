/**
 * How tombstones are stored. They stand apart from the rows, under the first slot of their tablet, so that no read meets one.
 *
 *   space 19 | slot u16 | 'd' | partition                       what holds for the whole partition
 *   space 19 | slot u16 | 'd' | key of a row's value            the row, its marker and its columns
 *   space 19 | slot u16 | 'd' | key of an element               that element
 *   space 19 | slot u16 | 'd' | partition | 02 | upper bound    a range of rows (range-tombstones.ts)
 *
 * Every value begins with the moment of its last deletion, ms u48. Behind it, except for ranges: part u32 | stamp i64, for each part.
 * A part with its highest bit set packs several of one stamp: 1 | marker, 1 bit | group, 6 bits | one bit for each of the group's 24 columns.
 *
 * Version log: first with cluster version 3; packed parts with version 4.
 */
import type { Stamp } from './commands.ts';
import { readStamp, writeStamp } from './row-value.ts';

/** Less than every stamp. */
export const NO_STAMP = Number.NEGATIVE_INFINITY;

/** Beside these, the id of a column is a part of its row. */
export const Part = {
  /** The partition, row or element itself. */
  whole: 0x1_0000,
  marker: 0x1_0001,
  /** Of a partition: the greatest stamp of all its tombstones. */
  newest: 0x1_0002,
  /** Of a partition: the greatest stamp of its ranges. */
  newestRange: 0x1_0003,
  /** Plus the id of a list: in place of a stamp, a digest of the value that was assigned to it last. */
  assigned: 0x2_0000,
} as const;

export const MOMENT_BYTES = 6;
const PART_BYTES = 12;
const PACKED = 0x8000_0000;
const PACKED_MARKER = 0x4000_0000;
const GROUP_COLUMNS = 24;
const GROUPS = 64;

export function deletedAt_ms(value: Buffer): number {
  return value.readUIntBE(0, MOMENT_BYTES);
}

export function later(a: Stamp, b: Stamp): Stamp {
  return a > b ? a : b;
}

export function earlier(a: Stamp, b: Stamp): Stamp {
  return a < b ? a : b;
}

export class TombstoneRecord {
  readonly parts = new Map<number, Stamp>();
  readonly #deleted_ms: number;

  constructor(value: Buffer | undefined) {
    this.#deleted_ms = value === undefined ? 0 : deletedAt_ms(value);
    if (value === undefined) return;
    for (let at = MOMENT_BYTES; at < value.length; at += PART_BYTES)
      this.#unpack(value.readUInt32BE(at), readStamp(value, at + 4));
  }

  #unpack(part: number, stamp: Stamp): void {
    if (part < PACKED) {
      this.parts.set(part, stamp);
      return;
    }
    if ((part & PACKED_MARKER) !== 0) this.parts.set(Part.marker, stamp);
    const first = groupOf(part) * GROUP_COLUMNS;
    for (let bit = 0; bit < GROUP_COLUMNS; bit += 1) if ((part & (1 << bit)) !== 0) this.parts.set(first + bit, stamp);
  }

  stampOf(part: number): Stamp {
    return this.parts.get(part) ?? NO_STAMP;
  }

  raise(part: number, stamp: Stamp): void {
    if (stamp > this.stampOf(part)) this.parts.set(part, stamp);
  }

  encode(now_ms: number, packs = false): Buffer {
    const parts = packs ? packed(this.parts) : this.parts;
    const value = Buffer.allocUnsafe(MOMENT_BYTES + parts.size * PART_BYTES);
    let at = value.writeUIntBE(Math.max(this.#deleted_ms, now_ms), 0, MOMENT_BYTES);
    for (const [part, stamp] of parts) {
      value.writeUInt32BE(part, at);
      writeStamp(value, at + 4, stamp);
      at += PART_BYTES;
    }
    return value;
  }
}

function groupOf(part: number): number {
  return (part >>> GROUP_COLUMNS) % GROUPS;
}

/** Joins neighbours that have the same stamp, as the cells of one INSERT do. */
function packed(parts: ReadonlyMap<number, Stamp>): Map<number, Stamp> {
  const joined: [part: number, stamp: Stamp][] = [];
  for (const [part, stamp] of parts) {
    const bits = packedPart(part);
    const last = joined.at(-1);
    if (last?.[1] === stamp && Math.min(last[0], bits) >= PACKED && groupOf(last[0]) === groupOf(bits))
      last[0] = (last[0] | bits) >>> 0;
    else joined.push([bits, stamp]);
  }
  return new Map(joined);
}

/** The part itself when it cannot be packed. */
function packedPart(part: number): number {
  if (part === Part.marker) return PACKED + PACKED_MARKER;
  const group = Math.floor(part / GROUP_COLUMNS);
  return group < GROUPS ? PACKED + (group << GROUP_COLUMNS) + (1 << (part % GROUP_COLUMNS)) : part;
}
