/**
 * A message of pub/sub or blocking on its way to another node, in the form of a request:
 * version u8 (1) | 3 bytes of 0 | arguments u32 | per argument: length u32, bytes
 */
import { Request } from '../protocol/request.ts';

const VERSION = 1;
const HEADER_BYTES = 8;

export function encodeRequest(request: Request): Buffer {
  const count = request.count;
  let size = HEADER_BYTES;
  for (let index = 0; index < count; index += 1) size += 4 + request.length(index);
  const bytes = Buffer.allocUnsafe(size);
  bytes[0] = VERSION;
  bytes.fill(0, 1, 4);
  bytes.writeUInt32BE(count, 4);
  let at = HEADER_BYTES;
  for (let index = 0; index < count; index += 1) {
    const length = request.length(index);
    bytes.writeUInt32BE(length, at);
    request.buffer.copy(bytes, at + 4, request.start(index), request.end(index));
    at += 4 + length;
  }
  return bytes;
}

/** undefined for bytes that are no such request. */
export function decodeRequest(bytes: Buffer): Request | undefined {
  if (bytes.length < HEADER_BYTES || bytes[0] !== VERSION) return undefined;
  const count = bytes.readUInt32BE(4);
  const offsets: number[] = [];
  let at = HEADER_BYTES;
  for (let index = 0; index < count; index += 1) {
    if (at + 4 > bytes.length) return undefined;
    const end = at + 4 + bytes.readUInt32BE(at);
    if (end > bytes.length) return undefined;
    offsets.push(at + 4, end);
    at = end;
  }
  if (count === 0 || at !== bytes.length) return undefined;
  return new Request(bytes, offsets);
}
