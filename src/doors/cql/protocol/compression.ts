/** Compression of message bodies (versions 3 and 4) and of segments (version 5): blocks of LZ4, and snappy. */
import { lazyPackage } from '../../../base/lazy-package.ts';
import { ProtocolError } from './byte-reader.ts';

export type Compression = 'lz4' | 'snappy';

const lz4 = lazyPackage<typeof import('lz4-napi')>('lz4-napi');
const snappy = lazyPackage<typeof import('snappy')>('snappy');

const LENGTH_BYTES = 4;
/** How many times longer than itself a byte of a packed message can get; a message that promises more is not unpacked at all. */
const LZ4_RATIO_MAX = 255;
const SNAPPY_RATIO_MAX = 64;

/** A block of LZ4 without its length. The library writes the length first, little-endian. */
export function packBlock(bytes: Buffer): Buffer {
  return lz4().compressSync(bytes).subarray(LENGTH_BYTES);
}

/** `length_max`: a block that says that it is longer when unpacked is refused before it is. */
export function unpackBlock(block: Buffer, length: number, length_max = Number.POSITIVE_INFINITY): Buffer {
  checkLength(length, Math.min(length_max, block.length * LZ4_RATIO_MAX));
  const prefixed = Buffer.allocUnsafe(LENGTH_BYTES + block.length);
  prefixed.writeUInt32LE(length, 0);
  block.copy(prefixed, LENGTH_BYTES);
  const unpacked = attempt(() => lz4().uncompressSync(prefixed));
  if (unpacked.length !== length) throw new ProtocolError('Could not decompress a message: it has another length');
  return unpacked;
}

/** The body of a message as it is sent. LZ4: the length, big-endian, then the block. */
export function packBody(bytes: Buffer, compression: Compression): Buffer {
  if (compression === 'snappy') return snappy().compressSync(bytes);
  const packed = lz4().compressSync(bytes);
  packed.writeUInt32BE(bytes.length, 0);
  return packed;
}

/** `length_max`: as of `unpackBlock`. */
export function unpackBody(bytes: Buffer, compression: Compression, length_max: number): Buffer {
  if (compression === 'snappy') {
    checkLength(snappyLength(bytes), Math.min(length_max, bytes.length * SNAPPY_RATIO_MAX));
    const unpacked = attempt(() => snappy().uncompressSync(bytes, { asBuffer: true }));
    return typeof unpacked === 'string' ? Buffer.from(unpacked) : unpacked;
  }
  if (bytes.length < LENGTH_BYTES) throw new ProtocolError('Could not decompress a message: it is too short');
  return unpackBlock(bytes.subarray(LENGTH_BYTES), bytes.readUInt32BE(0), length_max);
}

/** The length that a snappy message promises: little-endian groups of seven bits. */
function snappyLength(bytes: Buffer): number {
  let length = 0;
  for (let i = 0; i < 5; i += 1) {
    const byte = bytes[i] ?? 0;
    length += (byte & 0x7f) * 2 ** (7 * i);
    if (byte < 0x80) break;
  }
  return length;
}

function checkLength(length: number, length_max: number): void {
  if (length < 0 || length > length_max) throw new ProtocolError(`Invalid length of a compressed message: ${length}`);
}

function attempt<T>(unpack: () => T): T {
  try {
    return unpack();
  } catch (error) {
    throw new ProtocolError(
      `Could not decompress a message: ${error instanceof Error ? error.message : String(error)}`,
    );
  }
}
