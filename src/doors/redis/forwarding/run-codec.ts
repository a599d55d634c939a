/**
 * A run of commands on its way to a leader, and their replies. Numbers are little-endian. A command's bytes
 * go as they came, with the places of its arguments, and replies keep their form: neither node parses them or cuts them out.
 *
 * Run:      4 | flags u8 | lane u32 | position u32 | ticket u32 | NOLOOP id u48 | mark | number u48 if it is numbered | command*
 * Flags:    1 following, 2 NO-TOUCH, 4 marked, 8 numbered: its leader records receipts
 * Command:  slot u16 (0x8000 RESP3) | term u48 | epoch of the database map u32 | offsets u32 | (offset u32)* | bytes up to the last offset
 * More:     5 | rest u32
 * Gone:     9 | rest u32, from cluster version 7 on: as More, but its client has gone and needs no reads
 * Left:     10 | lane u32, from cluster version 7 on: the same of all its runs that wait, and without asking for replies
 * Abandon:  6 | lane u32 | position u32
 * Replies:  rest u32 (0 when these are the last) | mark | (ending and shape u8 | nothing, a u32, or length u32 and bytes)*
 * Mark:     life u32 | count u48
 */
import { copyBytes } from '../../../base/copy-bytes.ts';
import { Ending } from '../../common/leader-operation.ts';
import type { RunPlace } from '../order/step.ts';
import type { Mark } from '../order/write-marks.ts';
import type { Requester } from '../protocol/pending-reply.ts';
import { Constant, ReplyForm, type ReplyHolder, replyBytes } from '../protocol/reply-writer.ts';
import { Request } from '../protocol/request.ts';

/** The first byte. */
export const RunAsk = { run: 4, more: 5, abandon: 6, inquire: 7, inquireWithReading: 8, gone: 9, left: 10 } as const;
const Flag = { following: 1, noTouch: 2, marked: 4, numbered: 8 } as const;
const RESP3 = 0x8000;
const RUN_HEADER_BYTES = 30;
const NUMBER_BYTES = 6;
const COMMAND_HEADER_BYTES = 16;
const REPLIES_HEADER_BYTES = 14;
const REPLY_HEADER_BYTES = 5;
/** In the upper half of a reply's first byte. From `constant` on: one of CONSTANTS. */
const Shape = { bytes: 0, bulk: 1, integer: 2, constant: 3 } as const;
const CONSTANTS: readonly Buffer[] = [Constant.ok, Constant.nullBulk2, Constant.null3];
const NO_MARK: Mark = { life: 0, count: 0 };

export type RunName = Pick<RunPlace, 'lane' | 'position'>;

export interface RunCommand {
  readonly request: Request;
  readonly keySlot: number;
  readonly resp3: boolean;
  readonly mapEpoch: number;
  readonly term: number;
}

export interface DecodedRun extends RunPlace, Requester {
  readonly commands: readonly RunCommand[];
  /** 0 if it wants no receipts. */
  readonly number: number;
}

export interface RunReply extends ReplyHolder {
  readonly ending: number;
}

export function encodeRun(
  commands: readonly RunCommand[],
  place: RunPlace,
  requester: Requester | undefined,
  number = 0,
): Buffer {
  const headerBytes = RUN_HEADER_BYTES + (number === 0 ? 0 : NUMBER_BYTES);
  let size = headerBytes;
  for (const { request } of commands) size += COMMAND_HEADER_BYTES + 8 * request.count + request.weight();
  const bytes = Buffer.allocUnsafe(size);
  bytes[0] = RunAsk.run;
  bytes[1] =
    (place.isFollowing ? Flag.following : 0) |
    (requester?.noTouch ? Flag.noTouch : 0) |
    (place.mark ? Flag.marked : 0) |
    (number === 0 ? 0 : Flag.numbered);
  put32(bytes, 2, place.lane);
  put32(bytes, 6, place.position);
  put32(bytes, 10, place.ticket);
  put48(bytes, 14, requester?.noLoopId ?? 0);
  putMark(bytes, 20, place.mark ?? NO_MARK);
  if (number !== 0) put48(bytes, RUN_HEADER_BYTES, number);
  let at = headerBytes;
  for (const { request, keySlot, resp3, term, mapEpoch } of commands) {
    const { offsets, buffer } = request;
    const start = request.start(0);
    put16(bytes, at, keySlot | (resp3 ? RESP3 : 0));
    put48(bytes, at + 2, term);
    put32(bytes, at + 8, mapEpoch);
    put32(bytes, at + 12, offsets.length);
    at += COMMAND_HEADER_BYTES;
    for (let index = 0; index < offsets.length; index += 1, at += 4)
      put32(bytes, at, (offsets[index] as number) - start);
    at = copyBytes(buffer, start, start + request.weight(), bytes, at);
  }
  return bytes;
}

/** undefined for bytes that are no run. */
export function decodeRun(bytes: Buffer): DecodedRun | undefined {
  const commands: RunCommand[] = [];
  const flags = bytes[1] ?? 0;
  const isNumbered = (flags & Flag.numbered) !== 0;
  let at = RUN_HEADER_BYTES + (isNumbered ? NUMBER_BYTES : 0);
  while (at + COMMAND_HEADER_BYTES <= bytes.length) {
    const count = get32(bytes, at + 12);
    const start = at + COMMAND_HEADER_BYTES + 4 * count;
    if (count === 0 || count % 2 !== 0 || start > bytes.length) return undefined;
    const offsets: number[] = [];
    let end = start;
    for (let from = at + COMMAND_HEADER_BYTES; from < start; from += 4) {
      const offset = start + get32(bytes, from);
      if (offset < end) return undefined;
      offsets.push(offset);
      end = offset;
    }
    const slot = get16(bytes, at);
    commands.push({
      request: new Request(bytes, offsets),
      keySlot: slot & ~RESP3,
      resp3: slot >= RESP3,
      term: get48(bytes, at + 2),
      mapEpoch: get32(bytes, at + 8),
    });
    at = end;
  }
  if (at !== bytes.length || commands.length === 0) return undefined;
  return {
    commands,
    lane: get32(bytes, 2),
    position: get32(bytes, 6),
    isFollowing: (flags & Flag.following) !== 0,
    ticket: get32(bytes, 10),
    number: isNumbered ? get48(bytes, RUN_HEADER_BYTES) : 0,
    mark: (flags & Flag.marked) === 0 ? undefined : getMark(bytes, 20),
    noTouch: (flags & Flag.noTouch) !== 0,
    noLoopId: get48(bytes, 14),
  };
}

export function encodeMore(rest: number, isGone = false): Buffer {
  const bytes = Buffer.alloc(5, isGone ? RunAsk.gone : RunAsk.more);
  put32(bytes, 1, rest);
  return bytes;
}

export function decodeMore(bytes: Buffer): number {
  return get32(bytes, 1);
}

export function encodeLeft(lane: number): Buffer {
  const bytes = Buffer.alloc(5, RunAsk.left);
  put32(bytes, 1, lane);
  return bytes;
}

export function decodeLeft(bytes: Buffer): number {
  return get32(bytes, 1);
}

export function encodeAbandon({ lane, position }: RunName): Buffer {
  const bytes = Buffer.alloc(9, RunAsk.abandon);
  put32(bytes, 1, lane);
  put32(bytes, 5, position);
  return bytes;
}

export function decodeAbandon(bytes: Buffer): RunName {
  return { lane: get32(bytes, 1), position: get32(bytes, 5) };
}

export function encodeReplies(replies: readonly RunReply[], rest: number, mark: Mark): Buffer {
  let size = REPLIES_HEADER_BYTES;
  for (const reply of replies) size += sizeOfReply(reply);
  const bytes = Buffer.allocUnsafe(size);
  put32(bytes, 0, rest);
  putMark(bytes, 4, mark);
  let at = REPLIES_HEADER_BYTES;
  for (const reply of replies) at = putReply(bytes, at, reply);
  return bytes;
}

export function sizeOfReply(reply: RunReply): number {
  const shape = shapeOf(reply);
  if (shape >= Shape.constant) return 1;
  if (shape === Shape.integer) return REPLY_HEADER_BYTES;
  return REPLY_HEADER_BYTES + (shape === Shape.bulk ? reply.replyEnd - reply.replyStart : replyBytes(reply).length);
}

/** Returns the position behind it. */
export function putReply(bytes: Buffer, at: number, reply: RunReply): number {
  const shape = shapeOf(reply);
  bytes[at] = (shape << 4) | reply.ending;
  if (shape >= Shape.constant) return at + 1;
  if (shape === Shape.bulk) return putBytes(bytes, at + 1, reply.replyBuffer, reply.replyStart, reply.replyEnd);
  if (shape === Shape.bytes) {
    const whole = replyBytes(reply);
    return putBytes(bytes, at + 1, whole, 0, whole.length);
  }
  put32(bytes, at + 1, reply.replyStart);
  return at + REPLY_HEADER_BYTES;
}

function shapeOf({ ending, replyForm, replyBuffer, replyStart }: RunReply): number {
  // For these the client's node has its own words.
  if (ending > Ending.done && ending <= Ending.unavailable) return Shape.constant;
  if (replyForm === ReplyForm.bulk) return Shape.bulk;
  if (replyForm === ReplyForm.integer) return (replyStart | 0) === replyStart ? Shape.integer : Shape.bytes;
  const index = CONSTANTS.indexOf(replyBuffer);
  return index < 0 ? Shape.bytes : Shape.constant + index;
}

export class RepliesReader {
  readonly #bytes: Buffer;
  #at: number;

  /** `at`: where the replies begin, if not behind the header of an answer. */
  constructor(bytes: Buffer, at = REPLIES_HEADER_BYTES) {
    this.#bytes = bytes;
    this.#at = at;
  }

  get endOfNext(): number {
    const shape = (this.#bytes[this.#at] as number) >> 4;
    if (shape >= Shape.constant) return this.#at + 1;
    return this.#at + REPLY_HEADER_BYTES + (shape === Shape.integer ? 0 : get32(this.#bytes, this.#at + 1));
  }

  get hasNext(): boolean {
    return this.#at < this.#bytes.length;
  }

  /** By which the leader is asked for further replies; 0 when it has none. */
  get rest(): number {
    return get32(this.#bytes, 0);
  }

  get mark(): Mark {
    return getMark(this.#bytes, 4);
  }

  /** Moves the next reply to `holder`, and returns its ending. */
  takeInto(holder: ReplyHolder): number {
    const bytes = this.#bytes;
    const first = bytes[this.#at] as number;
    const shape = first >> 4;
    const start = this.#at + REPLY_HEADER_BYTES;
    if (shape >= Shape.constant) {
      holder.replyForm = ReplyForm.bytes;
      holder.replyBuffer = CONSTANTS[shape - Shape.constant] as Buffer;
      this.#at += 1;
    } else if (shape === Shape.integer) {
      holder.replyForm = ReplyForm.integer;
      holder.replyStart = get32(bytes, start - 4) | 0;
      this.#at = start;
    } else {
      this.#at = start + get32(bytes, start - 4);
      holder.replyForm = shape === Shape.bulk ? ReplyForm.bulk : ReplyForm.bytes;
      holder.replyBuffer = shape === Shape.bulk ? bytes : bytes.subarray(start, this.#at);
      holder.replyStart = start;
      holder.replyEnd = this.#at;
    }
    return first & 0xf;
  }
}

function putBytes(bytes: Buffer, at: number, source: Buffer, start: number, end: number): number {
  put32(bytes, at, end - start);
  return copyBytes(source, start, end, bytes, at + 4);
}

function putMark(bytes: Buffer, at: number, { life, count }: Mark): void {
  put32(bytes, at, life);
  put48(bytes, at + 4, count);
}

function getMark(bytes: Buffer, at: number): Mark {
  return { life: get32(bytes, at), count: get48(bytes, at + 4) };
}

// Buffer's own methods check their arguments, which costs more than the rest of a command's encoding.

function put16(bytes: Buffer, at: number, value: number): void {
  bytes[at] = value;
  bytes[at + 1] = value >>> 8;
}

function put32(bytes: Buffer, at: number, value: number): void {
  put16(bytes, at, value);
  put16(bytes, at + 2, value >>> 16);
}

function put48(bytes: Buffer, at: number, value: number): void {
  put32(bytes, at, value);
  put16(bytes, at + 4, (value / 2 ** 32) | 0);
}

function get16(bytes: Buffer, at: number): number {
  return (bytes[at] as number) | ((bytes[at + 1] as number) << 8);
}

function get32(bytes: Buffer, at: number): number {
  return (get16(bytes, at) | (get16(bytes, at + 2) << 16)) >>> 0;
}

function get48(bytes: Buffer, at: number): number {
  const high = get16(bytes, at + 4);
  return high === 0 ? get32(bytes, at) : high * 2 ** 32 + get32(bytes, at);
}
