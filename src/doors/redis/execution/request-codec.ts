/**
 * A request on its way to another node:
 * version u8 (1, or 3 with a place) | flags u8 | slot u16 | arguments u32 | per argument: length u32, bytes | origin | place
 *
 * Flags: 1 RESP3, 2 NO-TOUCH, 4 the origin is there: epoch of the database map u32 | NOLOOP id u48;
 * 8 it follows another command of its lane; 16 it ends its claim. The place: lane u32 | position u32 | term u48 | ticket u32
 */
import type { RunPlace } from '../order/step.ts';
import type { Requester } from '../protocol/pending-reply.ts';
import { Request } from '../protocol/request.ts';

const VERSION = 1;
/** Of a forwarded command. */
const VERSION_PLACE = 3;
const FLAG_RESP3 = 1;
const FLAG_NO_TOUCH = 2;
const FLAG_ORIGIN = 4;
const FLAG_FOLLOWING = 8;
const FLAG_ENDS_CLAIM = 16;
const PLACE_BYTES = 18;
const HEADER_BYTES = 8;
const ORIGIN_BYTES = 10;

/** Where a command stands that is forwarded by itself. */
export interface Place extends Omit<RunPlace, 'mark'> {
  readonly term: number;
  readonly endsClaim: boolean;
}

export interface DecodedRequest extends Requester {
  readonly request: Request;
  readonly slot: number;
  readonly resp3: boolean;
  readonly mapEpoch: number;
  readonly place: Place | undefined;
}

export function encodeRequest(
  request: Request,
  slot: number,
  resp3: boolean,
  mapEpoch = 0,
  requester?: Requester,
  place?: Place,
): Buffer {
  const noLoopId = requester?.noLoopId ?? 0;
  const hasOrigin = mapEpoch !== 0 || noLoopId !== 0;
  const count = request.count;
  let size = HEADER_BYTES + (hasOrigin ? ORIGIN_BYTES : 0) + (place === undefined ? 0 : PLACE_BYTES);
  for (let index = 0; index < count; index += 1) size += 4 + request.length(index);
  const bytes = Buffer.allocUnsafe(size);
  bytes[0] = VERSION;
  bytes[1] = (resp3 ? FLAG_RESP3 : 0) | (requester?.noTouch ? FLAG_NO_TOUCH : 0) | (hasOrigin ? FLAG_ORIGIN : 0);
  bytes.writeUInt16BE(slot, 2);
  bytes.writeUInt32BE(count, 4);
  let at = HEADER_BYTES;
  for (let index = 0; index < count; index += 1) {
    const length = request.length(index);
    bytes.writeUInt32BE(length, at);
    request.buffer.copy(bytes, at + 4, request.start(index), request.end(index));
    at += 4 + length;
  }
  if (hasOrigin) bytes.writeUIntBE(noLoopId, bytes.writeUInt32BE(mapEpoch, at), 6);
  if (place !== undefined) {
    bytes[0] = VERSION_PLACE;
    if (place.isFollowing) bytes[1] |= FLAG_FOLLOWING;
    if (place.endsClaim) bytes[1] |= FLAG_ENDS_CLAIM;
    at = bytes.writeUInt32BE(place.lane, size - PLACE_BYTES);
    at = bytes.writeUIntBE(place.term, bytes.writeUInt32BE(place.position, at), 6);
    bytes.writeUInt32BE(place.ticket, at);
  }
  return bytes;
}

/** undefined for bytes that are no such request. */
export function decodeRequest(bytes: Buffer): DecodedRequest | undefined {
  const version = bytes[0] ?? 0;
  if (bytes.length < HEADER_BYTES || version < VERSION || version > VERSION_PLACE) return undefined;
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
  const flags = bytes[1] as number;
  const hasOrigin = (flags & FLAG_ORIGIN) !== 0;
  const placeAt = at + (hasOrigin ? ORIGIN_BYTES : 0);
  if (count === 0 || placeAt + (version === VERSION_PLACE ? PLACE_BYTES : 0) !== bytes.length) return undefined;
  return {
    request: new Request(bytes, offsets),
    slot: bytes.readUInt16BE(2),
    resp3: (flags & FLAG_RESP3) !== 0,
    noTouch: (flags & FLAG_NO_TOUCH) !== 0,
    mapEpoch: hasOrigin ? bytes.readUInt32BE(at) : 0,
    noLoopId: hasOrigin ? bytes.readUIntBE(at + 4, 6) : 0,
    place: version === VERSION_PLACE ? readPlace(bytes, placeAt, flags) : undefined,
  };
}

function readPlace(bytes: Buffer, at: number, flags: number): Place {
  return {
    lane: bytes.readUInt32BE(at),
    position: bytes.readUInt32BE(at + 4),
    term: bytes.readUIntBE(at + 8, 6),
    ticket: bytes.readUInt32BE(at + 14),
    endsClaim: (flags & FLAG_ENDS_CLAIM) !== 0,
    isFollowing: (flags & FLAG_FOLLOWING) !== 0,
  };
}
