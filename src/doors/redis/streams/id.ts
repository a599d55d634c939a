/** Ids of stream entries: milliseconds and a sequence number, 64 bits each, held as one number of 128 bits. */
import { copyBytes, copyText } from '../../../base/copy-bytes.ts';
import { replyError } from '../protocol/errors.ts';

export type StreamId = bigint;

export const ID_BYTES = 16;
const PART_BYTES = 8;
const PART_MAX = 2n ** 64n - 1n;
export const ID_MAX = 2n ** 128n - 1n;
const INVALID = 'ERR Invalid stream ID specified as stream command argument';
const TEXT_LENGTH_MAX = 127;
/** Redis reads the parts with `strtoull`, which takes leading blanks and a plus sign. */
const ID_TEXT = /^[ \t-\r]*\+?(\d+)(?:-[ \t-\r]*\+?(\d+))?$/;

export const makeId = (time_ms: bigint, sequence: bigint): StreamId => (time_ms << 64n) | sequence;
export const timeOf = (id: StreamId): bigint => id >> 64n;
export const sequenceOf = (id: StreamId): bigint => id & PART_MAX;
export const formatId = (id: StreamId): string => `${timeOf(id)}-${sequenceOf(id)}`;

export function tryParseId(text: string, missingSequence = 0n): StreamId | undefined {
  const match = text.length > TEXT_LENGTH_MAX ? null : ID_TEXT.exec(text);
  if (match === null) return undefined;
  const time_ms = BigInt(match[1] as string);
  const sequence = match[2] === undefined ? missingSequence : BigInt(match[2]);
  return time_ms > PART_MAX || sequence > PART_MAX ? undefined : makeId(time_ms, sequence);
}

export function parseId(text: string, missingSequence = 0n): StreamId {
  const id = tryParseId(text, missingSequence);
  if (id === undefined) throw replyError(INVALID);
  return id;
}

/** Also takes `-` and `+`. */
export function parseBound(text: string, missingSequence = 0n): StreamId {
  if (text === '-') return 0n;
  return text === '+' ? ID_MAX : parseId(text, missingSequence);
}

/** The first id of an interval; `(` excludes the one that is named. */
export function parseStart(text: string): StreamId {
  if (!text.startsWith('(')) return parseBound(text);
  const id = parseId(text.slice(1));
  if (id === ID_MAX) throw replyError('ERR invalid start ID for the interval');
  return id + 1n;
}

export function parseEnd(text: string): StreamId {
  if (!text.startsWith('(')) return parseBound(text, PART_MAX);
  const id = parseId(text.slice(1), PART_MAX);
  if (id === 0n) throw replyError('ERR invalid end ID for the interval');
  return id - 1n;
}

/** Ids pass through a DataView, since Buffer's methods for 64 bits make several bigints each. */
const scratch = Buffer.alloc(ID_BYTES);
const view = new DataView(scratch.buffer, scratch.byteOffset, ID_BYTES);
const fromScratch = (): StreamId => makeId(view.getBigUint64(0), view.getBigUint64(8));

function toScratch(id: StreamId): Buffer {
  view.setBigUint64(0, timeOf(id));
  view.setBigUint64(8, id);
  return scratch;
}

export function readId(bytes: Buffer, at: number): StreamId {
  copyBytes(bytes, at, at + ID_BYTES, scratch, 0);
  return fromScratch();
}

/** Returns the position behind it. */
export function writeId(bytes: Buffer, at: number, id: StreamId): number {
  return copyBytes(toScratch(id), 0, ID_BYTES, bytes, at);
}

/** A number of 64 bits. */
export function readPart(bytes: Buffer, at: number): bigint {
  copyBytes(bytes, at, at + PART_BYTES, scratch, 0);
  return view.getBigUint64(0);
}

export function writePart(bytes: Buffer, at: number, part: bigint): number {
  view.setBigUint64(0, part);
  return copyBytes(scratch, 0, PART_BYTES, bytes, at);
}

/** Sixteen chars whose order is that of the ids. */
export function idKey(id: StreamId): string {
  return toScratch(id).latin1Slice();
}

/** The id that a key ends with. */
export function idOfKey(key: string): StreamId {
  copyText(key.slice(-ID_BYTES), scratch, 0);
  return fromScratch();
}
