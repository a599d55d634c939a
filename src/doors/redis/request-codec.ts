/**
 * A request on its way to another node:
 * version u8 (1 or 2) | flags u8 (1: RESP3) | slot u16 | arguments u32 | per argument: length u32, bytes
 */
import { isDatabaseSlot } from './databases.ts';
import { Request } from './request.ts';

const VERSION = 1;
/** The same layout, for the slot of a database above 0: a node of 0.1 cannot route that, and refuses this version. */
const VERSION_DATABASES = 2;
const FLAG_RESP3 = 1;
const HEADER_BYTES = 8;

export function encodeRequest(request: Request, slot: number, resp3: boolean): Buffer {
  const count = request.count;
  let size = HEADER_BYTES;
  for (let index = 0; index < count; index += 1) size += 4 + request.length(index);
  const bytes = Buffer.allocUnsafe(size);
  bytes[0] = isDatabaseSlot(slot) ? VERSION_DATABASES : VERSION;
  bytes[1] = resp3 ? FLAG_RESP3 : 0;
  bytes.writeUInt16BE(slot, 2);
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
export function decodeRequest(bytes: Buffer): { request: Request; slot: number; resp3: boolean } | undefined {
  if (bytes.length < HEADER_BYTES || (bytes[0] !== VERSION && bytes[0] !== VERSION_DATABASES)) return undefined;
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
  const flags = bytes[1] as number;
  return { request: new Request(bytes, offsets), slot: bytes.readUInt16BE(2), resp3: (flags & FLAG_RESP3) !== 0 };
}
