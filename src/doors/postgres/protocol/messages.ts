/** Messages that the gateway itself makes. What is always the same is made once. */
import type { Failure } from '../errors.ts';
import { Client, Server, StartupCode, Status } from './codes.ts';

const HEADER_BYTES = 5;

export const SYNC = Buffer.from([Client.sync, 0, 0, 0, 4]);
export const READY_IDLE = readyForQuery(Status.idle);
export const AUTHENTICATION_OK = message(Server.authentication, int32(0));
export const AUTHENTICATION_SCRAM = message(Server.authentication, int32(10), Buffer.from('SCRAM-SHA-256\0\0'));
/** The one byte that answers SSLRequest and GSSENCRequest. */
export const ANSWER_TLS = Buffer.from('S');
export const ANSWER_PLAIN = Buffer.from('N');
export const FLUSH = message(Client.flush);
/** Closes a statement that nobody has. */
export const CLOSE_NOTHING = closeMessage('S_folkmoot_nothing');
const EXECUTE_UNNAMED = message(Client.execute, Buffer.alloc(5));
const NO_FORMATS = Buffer.alloc(2);

export function message(type: number, ...parts: readonly Buffer[]): Buffer {
  let length = HEADER_BYTES;
  for (const part of parts) length += part.length;
  const bytes = Buffer.allocUnsafe(length);
  bytes[0] = type;
  bytes.writeUInt32BE(length - 1, 1);
  let position = HEADER_BYTES;
  for (const part of parts) position += part.copy(bytes, position);
  return bytes;
}

export function readyForQuery(status: number): Buffer {
  return Buffer.from([Server.readyForQuery, 0, 0, 0, 5, status]);
}

export function authenticationMd5(salt: Buffer): Buffer {
  return message(Server.authentication, int32(5), salt);
}

export function saslContinue(step: string): Buffer {
  return message(Server.authentication, int32(11), Buffer.from(step));
}

export function saslFinal(step: string): Buffer {
  return message(Server.authentication, int32(12), Buffer.from(step));
}

/** `value`: a character for each byte, since it is in the client's encoding. */
export function parameterStatus(name: string, value: string): Buffer {
  return message(Server.parameterStatus, text(name), Buffer.from(`${value}\0`, 'latin1'));
}

export function backendKeyData(processId: number, key: Buffer): Buffer {
  return message(Server.backendKeyData, int32(processId), key);
}

/** The newest minor version that is spoken here, and the options of the protocol that are not known. */
export function negotiateVersion(version: number, unknown: readonly string[]): Buffer {
  return message(Server.negotiateVersion, int32(version), int32(unknown.length), ...unknown.map(text));
}

/** ErrorResponse; for a warning, NoticeResponse. */
export function errorResponse(failure: Failure): Buffer {
  const { severity, code, message: words, detail, hint, routine } = failure;
  let fields = `S${severity}\0V${severity}\0C${code}\0M${words}\0`;
  if (detail !== '') fields += `D${detail}\0`;
  if (hint !== '') fields += `H${hint}\0`;
  if (routine !== undefined) fields += `R${routine}\0`;
  return message(
    severity === 'WARNING' || severity === 'NOTICE' ? Server.notice : Server.error,
    Buffer.from(`${fields}\0`),
  );
}

/** In a Parse: the end of the text, and no types of parameters. */
export const NO_TEXT = Buffer.alloc(3);

/** `body`: the text and the types of its parameters. */
export function parseMessage(name: string, body: Buffer): Buffer {
  return message(Client.parse, text(name), body);
}

/** Bind and Execute of a prepared statement in the portal without a name, with values and rows as text. */
export function runMessages(name: string, values: readonly string[] = []): Buffer {
  // As in `functionCall`.
  const bind = message(Client.bind, text(`\0${name}`), int32(values.length), ...values.flatMap(sized), NO_FORMATS);
  return Buffer.concat([bind, EXECUTE_UNNAMED]);
}

/** Closes a prepared statement. */
export function closeMessage(name: string): Buffer {
  return message(Client.close, text(`S${name}`));
}

export function query(sql: string): Buffer {
  return message(Client.query, text(sql));
}

/** A call of a function, with arguments and result as text. */
export function functionCall(id: number, ...values: readonly string[]): Buffer {
  // Two numbers of 16 bits: no format codes, and so many arguments.
  return message(Client.functionCall, int32(id), int32(values.length), ...values.flatMap(sized), NO_FORMATS);
}

export function startup(parameters: Readonly<Record<string, string>>): Buffer {
  let fields = '';
  for (const [name, value] of Object.entries(parameters)) fields += `${name}\0${value}\0`;
  const body = Buffer.from(`${fields}\0`);
  return Buffer.concat([int32(body.length + 8), int32(StartupCode.protocol3 << 16), body]);
}

export function cancelRequest(processId: number, key: Buffer): Buffer {
  return Buffer.concat([int32(12 + key.length), int32(StartupCode.cancel), int32(processId), key]);
}

/** A field of ErrorResponse or NoticeResponse; undefined when it has none. `end`: of the message. */
export function fieldOf(bytes: Buffer, start: number, end: number, field: string): string | undefined {
  const wanted = field.charCodeAt(0);
  let position = start + HEADER_BYTES;
  while (position < end && bytes[position] !== 0) {
    const close = bytes.indexOf(0, position + 1);
    if (close < 0 || close >= end) return undefined;
    if (bytes[position] === wanted) return bytes.toString('utf8', position + 1, close);
    position = close + 1;
  }
  return undefined;
}

/** The text that begins there. Undefined when it does not end before `end`. */
export function textAt(bytes: Buffer, start: number, end: number): string | undefined {
  const close = bytes.indexOf(0, start);
  return close < 0 || close >= end ? undefined : bytes.toString('utf8', start, close);
}

/** Names and types of the columns that a RowDescription tells; not from which table they are, which may be made anew. */
export function shapeOf(bytes: Buffer, start: number): Buffer {
  const parts: Buffer[] = [];
  let position = start + HEADER_BYTES + 2;
  for (let left = bytes.readInt16BE(start + HEADER_BYTES); left > 0; left -= 1) {
    const nameEnd = bytes.indexOf(0, position) + 1;
    // Behind the name: table (4 bytes), column (2), type (4), its size (2) and modifier (4), format (2).
    parts.push(bytes.subarray(position, nameEnd), bytes.subarray(nameEnd + 6, nameEnd + 16));
    position = nameEnd + 18;
  }
  return Buffer.concat(parts);
}

/** Columns of a DataRow as text. */
export function rowOf(bytes: Buffer, start: number): (string | null)[] {
  const row: (string | null)[] = [];
  let position = start + HEADER_BYTES + 2;
  for (let left = bytes.readInt16BE(start + HEADER_BYTES); left > 0; left -= 1) {
    const length = bytes.readInt32BE(position);
    position += 4;
    row.push(length < 0 ? null : bytes.toString('utf8', position, position + length));
    position += Math.max(0, length);
  }
  return row;
}

function text(value: string): Buffer {
  return Buffer.from(`${value}\0`);
}

function sized(value: string): Buffer[] {
  return [int32(Buffer.byteLength(value)), Buffer.from(value)];
}

function int32(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(4);
  bytes.writeInt32BE(value | 0, 0);
  return bytes;
}

/** In a NotificationResponse: behind type, length and process id. */
const CHANNEL_AT = 9;

export function channelOf(notification: Buffer): string {
  return textAt(notification, CHANNEL_AT, notification.length) ?? '';
}

export function senderOf(notification: Buffer): number {
  return notification.readInt32BE(HEADER_BYTES);
}

export function setSender(notification: Buffer, processId: number): void {
  notification.writeInt32BE(processId, HEADER_BYTES);
}

/** Channel and payload, a character for each byte. */
export function contentOf(notification: Buffer): string {
  return notification.latin1Slice(CHANNEL_AT);
}

/** The size of a DataRow with one boolean. */
export const BOOLEAN_ROW_BYTES = 12;

/** Overwrites such a row, which may be text or binary, with true. */
export function makeTrue(row: Buffer): void {
  const last = BOOLEAN_ROW_BYTES - 1;
  if (row.readInt32BE(1) === last) row[last] = (row[last] as number) > 1 ? 0x74 : 1;
}
