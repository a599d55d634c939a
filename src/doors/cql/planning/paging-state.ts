/**
 * Where a result goes on: what the client gives back unread. It says in which read and after which row, and how many rows the LIMIT still
 * allows. A seal over it tells bytes that were damaged; that the place is one of the statement's own is looked at apart from it
 * (`checkPosition`), since a client may send the state of another query.
 *
 *   seal 8 bytes | version u8 | rows left u32 | read u32 | partition rows i32 | row
 *
 * From cluster version 7 on, a page of merged partitions ends with one such state for each, with its length u32 before it.
 */
import { createHmac } from 'node:crypto';
import { CqlError, ErrorCode, invalidRequest } from '../errors.ts';
import { ByteWriter } from '../protocol/byte-writer.ts';
import type { PagePosition } from '../routing/paged-read.ts';
import type { RowRead } from '../rows/commands.ts';
import { HEAD_BYTES, ROW_AREA, SPACE_BYTES, STATIC_AREA, slotOfKey, spaceBytes, tokenOfKey } from '../rows/layout.ts';
import type { Table } from '../schema/model.ts';
import { KeyReader } from '../types/key-format.ts';
import { slotOfToken } from '../types/token.ts';

const VERSION = 1;
/** The same fields, of a table whose decimals have been given other keys (migrations/cql/decimal-sweep.ts). */
const VERSION_MIGRATED = 2;
const SEAL_BYTES = 8;
const STATE_HEAD_BYTES = SEAL_BYTES + 1 + 4 + 4 + 4;
const NO_ROW = -2;

export interface PagingState {
  readonly position: PagePosition;
  /** What is left of the LIMIT. */
  readonly left: number;
}

/** `key`: what all nodes of the cluster know and clients do not. */
export function encodePagingState({ position, left }: PagingState, key: string, table: Table): Buffer {
  const row = position.after?.row ?? '';
  const bytes = Buffer.allocUnsafe(STATE_HEAD_BYTES + row.length);
  bytes[SEAL_BYTES] = versionOf(table);
  bytes.writeUInt32BE(Math.min(left, 0xffffffff), SEAL_BYTES + 1);
  bytes.writeUInt32BE(position.read, SEAL_BYTES + 5);
  bytes.writeInt32BE(position.after === null ? NO_ROW : position.after.partitionRows, SEAL_BYTES + 9);
  bytes.write(row, STATE_HEAD_BYTES, 'latin1');
  sealOf(bytes, key).copy(bytes, 0);
  return bytes;
}

export function decodePagingState(bytes: Buffer, key: string, table: Table): PagingState {
  const version = bytes[SEAL_BYTES];
  if (
    bytes.length < STATE_HEAD_BYTES ||
    (version !== VERSION && version !== VERSION_MIGRATED) ||
    sealOf(bytes, key).compare(bytes, 0, SEAL_BYTES) !== 0
  ) {
    throw invalidState();
  }
  const left = bytes.readUInt32BE(SEAL_BYTES + 1);
  const read = bytes.readUInt32BE(SEAL_BYTES + 5);
  const partitionRows = bytes.readInt32BE(SEAL_BYTES + 9);
  if (partitionRows === NO_ROW) return { position: { read, after: null }, left };
  if (version !== versionOf(table)) throw migratedMeanwhile(table);
  const row = bytes.latin1Slice(STATE_HEAD_BYTES);
  return { position: { read, after: { row, partitionRows } }, left };
}

export interface MergedState {
  readonly positions: readonly PagePosition[];
  readonly left: number;
}

export function encodeMergedState({ positions, left }: MergedState, key: string, table: Table): Buffer {
  const writer = new ByteWriter();
  for (const position of positions) writer.bytes(encodePagingState({ position, left }, key, table));
  return writer.take();
}

export function decodeMergedState(bytes: Buffer, key: string, table: Table): MergedState {
  const states: PagingState[] = [];
  for (let at = 0; at < bytes.length || states.length === 0;) {
    if (at + 4 > bytes.length) throw invalidState();
    const end = at + 4 + bytes.readUInt32BE(at);
    states.push(decodePagingState(bytes.subarray(at + 4, end), key, table));
    at = end;
  }
  return { positions: states.map(({ position }) => position), left: (states[0] as PagingState).left };
}

function versionOf({ unmigrated }: Table): number {
  return unmigrated === undefined ? VERSION : VERSION_MIGRATED;
}

/** Only a node of 0.6 gives a page from before the migration. */
function migratedMeanwhile({ name }: Table): CqlError {
  return invalidRequest(
    `The decimal keys of table ${name} were migrated between two pages, which may change the order of rows; run the query again from its first page`,
  );
}

/** Throws when a statement with these reads cannot have ended a page there. */
export function checkPosition(reads: readonly RowRead[], { read, after }: PagePosition): void {
  const asked = reads[read];
  if (asked === undefined) throw invalidState();
  if (after === null) return;
  const { source, table } = asked;
  const partition = source.kind === 'tokens' ? null : source.partition;
  const isOwn =
    partition === null
      ? isRowOf(table, spaceBytes(table.space) + after.row)
      : after.row.startsWith(partition.slice(SPACE_BYTES));
  if (!isOwn) throw invalidState();
}

/** Behind a key that is cut off: ends what is read until a zero, whether its bytes are inverted or not. */
const KEY_END = '\x00\xff';

/** Whether the key begins with a partition key of the table, at the slot of its token. */
function isRowOf(table: Table, key: string): boolean {
  if (key.length <= HEAD_BYTES || slotOfToken(tokenOfKey(key)) !== slotOfKey(key)) return false;
  const reader = new KeyReader(key + KEY_END, HEAD_BYTES);
  try {
    for (const { type } of table.partitionKey) reader.value(type);
  } catch {
    // The bytes are a client's: whatever is wrong with them, they are no key of this table.
    return false;
  }
  const area = key[reader.at];
  return area === STATIC_AREA || area === ROW_AREA;
}

function invalidState(): CqlError {
  return new CqlError(ErrorCode.protocolError, 'Invalid value for the paging state');
}

function sealOf(bytes: Buffer, key: string): Buffer {
  return createHmac('sha256', key).update(bytes.subarray(SEAL_BYTES)).digest().subarray(0, SEAL_BYTES);
}
