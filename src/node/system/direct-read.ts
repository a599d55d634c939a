/** Reads that go to the device whatever the kernel's cache holds, and neither add to that cache nor take from it: O_DIRECT. */
import fs from 'node:fs';
import { promisify } from 'node:util';
import { errnoOf } from '../../base/errors.ts';

/** Of the position, the length and the memory. Devices with larger sectors refuse the read. */
const ALIGNMENT_BYTES = 4_096;
const PIECE_BYTES = 1024 * 1024;

const readLater = promisify(fs.read);
/** The memory of the last read, while no other has it. */
let spare: Uint8Array | undefined;

/** Fewer bytes at the end of the file. Null where the system or the file system has no such reads. */
export async function readDirect(path: string, position: number, length: number): Promise<Buffer | null> {
  if (fs.constants.O_DIRECT === undefined) return null;
  try {
    const descriptor = fs.openSync(path, fs.constants.O_RDONLY | fs.constants.O_DIRECT);
    return await readPieces(descriptor, position, length).finally(() => fs.closeSync(descriptor));
  } catch (error) {
    if (['EINVAL', 'ENOTSUP', 'ENOSYS'].includes(errnoOf(error) ?? '')) return null;
    throw error;
  }
}

async function readPieces(descriptor: number, position: number, length: number): Promise<Buffer> {
  const piece = spare ?? alignedPiece();
  spare = undefined;
  const bytes = Buffer.allocUnsafe(length);
  let filled = 0;
  for (let isAtEnd = false; filled < length && !isAtEnd;) {
    const before = (position + filled) % ALIGNMENT_BYTES;
    const end = Math.min(PIECE_BYTES, before + length - filled);
    const asked = Math.ceil(end / ALIGNMENT_BYTES) * ALIGNMENT_BYTES;
    const { bytesRead } = await readLater(descriptor, piece, 0, asked, position + filled - before);
    const part = piece.subarray(before, Math.min(end, bytesRead));
    bytes.set(part, filled);
    filled += part.length;
    // A read that stops short of the file's end, before a bad sector, goes on and meets the error.
    isAtEnd = part.length === 0;
  }
  spare = piece;
  return bytes.subarray(0, filled);
}

/** V8 maps whole pages for a buffer that may grow, and takes any other from `malloc`. */
function alignedPiece(): Uint8Array {
  return new Uint8Array(Reflect.construct(ArrayBuffer, [PIECE_BYTES, { maxByteLength: PIECE_BYTES }]) as ArrayBuffer);
}
