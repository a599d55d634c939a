/** 1.5 and 1.50 are one value with two spellings: their scales differ. Keys hold the scale (key-format.ts), so equal values need one. */
import {
  fieldTypes,
  packCollection,
  packFields,
  packVector,
  splitCollection,
  splitFields,
  splitVector,
} from './composite.ts';
import type { DataType } from './data-type.ts';
import { encodeKeyPart } from './key-format.ts';
import { decodeDecimal, encodeDecimal } from './numbers.ts';

type Decimal = ReturnType<typeof decodeDecimal>;

export const SCALE_BYTES = 4;
/** 100 is plainer than 1E+2, but 1E+1000000 is not written out. */
const ZEROS_MAX = 40;
const SCALE_MIN = -(2 ** 31);

const decimalsByType = new WeakMap<DataType, boolean>();

export function hasDecimals(type: DataType): boolean {
  if (type.kind === 'native') return type.name === 'decimal';
  let found = decimalsByType.get(type);
  if (found === undefined) {
    found = partTypes(type).some(hasDecimals);
    decimalsByType.set(type, found);
  }
  return found;
}

function partTypes(type: Exclude<DataType, { kind: 'native' }>): readonly DataType[] {
  if (type.kind === 'map') return [type.key, type.value];
  return type.kind === 'tuple' || type.kind === 'udt' ? fieldTypes(type) : [type.element];
}

/** The one spelling of all values that are equal to this one. */
export function plainSpelling(type: DataType, bytes: Buffer): Buffer {
  return mapDecimals(type, bytes, ({ unscaled, scale }) => {
    if (unscaled === 0n) return { unscaled, scale: 0 };
    const digits = unscaled.toString();
    let zeros = 0;
    while (digits[digits.length - 1 - zeros] === '0') zeros += 1;
    const least = Math.max(scale - zeros, SCALE_MIN);
    const plain = least < 0 && least >= -ZEROS_MAX ? 0 : least;
    const shift = 10n ** BigInt(Math.abs(scale - plain));
    return { unscaled: plain < scale ? unscaled / shift : unscaled * shift, scale: plain };
  });
}

/** The value's part of a key, cut where its scales are and without them: what all its spellings have in common. */
export function keyBetweenScales(type: DataType, bytes: Buffer): string[] {
  const part = encodeKeyPart(type, bytes);
  // With one more zero on each decimal, the key differs in the last byte of each scale, and at most in the three before it.
  const longer = mapDecimals(type, bytes, ({ unscaled, scale }) =>
    scale === -SCALE_MIN - 1 ? { unscaled, scale } : { unscaled: unscaled * 10n, scale: scale + 1 },
  );
  const other = encodeKeyPart(type, longer);
  const pieces: string[] = [];
  let from = 0;
  for (let end = 1; end <= part.length; end += 1) {
    if (part[end - 1] === other[end - 1] || part[end] !== other[end]) continue;
    pieces.push(part.slice(from, end - SCALE_BYTES));
    from = end;
  }
  return [...pieces, part.slice(from)];
}

function mapDecimals(type: DataType, bytes: Buffer, change: (decimal: Decimal) => Decimal): Buffer {
  if (bytes.length === 0 || !hasDecimals(type)) return bytes;
  if (type.kind === 'native') return encodeDecimal(change(decodeDecimal(bytes)));
  const types = partTypes(type);
  const changed = (part: Buffer, at: number): Buffer => mapDecimals(types[at % types.length] as DataType, part, change);
  if (type.kind === 'vector') return packVector(splitVector(bytes, type).map(changed), type);
  if (type.kind === 'tuple' || type.kind === 'udt') {
    return packFields(splitFields(bytes, types.length).map((field, at) => field && changed(field, at)));
  }
  const parts = splitCollection(bytes, type.kind === 'map' ? 2 : 1);
  return packCollection(parts.length / types.length, parts.map(changed));
}
