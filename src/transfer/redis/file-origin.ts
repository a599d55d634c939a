/** What RDB and AOF files show of whether the server that wrote them was a cluster. */
import type { FileHandle } from 'node:fs/promises';
import type { Request } from '../../doors/redis/protocol/request.ts';
import { slotOfString } from '../../doors/redis/protocol/slot.ts';
import { HEADER_BYTES, readFileVersion, readRecord } from '../../doors/redis/rdb/file.ts';
import { RdbError } from '../../doors/redis/rdb/rdb-error.ts';
import { RdbReader } from '../../doors/redis/rdb/rdb-reader.ts';
import { headOf } from '../input-file.ts';

/** From Redis 7.4 and Valkey 9 on, the file of a cluster's node tells the size of each slot before its keys. */
const FIRST_VERSION_WITH_SLOTS = 12;
const SLOT_MARK = 244;
const SLOT_FIELD = 'slot-info';
/** Of a file. Functions come before the first key. */
const HEAD_BYTES = 1_048_576;

/** Commands that an AOF logs with several keys: the first is argument 1, and the second is here. */
const SECOND_KEYS = new Map([
  ...['MSET', 'MSETNX'].map((name) => [name, 3] as const),
  ...'RENAME RENAMENX COPY RPOPLPUSH LMOVE SMOVE SUNIONSTORE SINTERSTORE SDIFFSTORE ZRANGESTORE PFMERGE GEOSEARCHSTORE'
    .split(' ')
    .map((name) => [name, 2] as const),
  ...['ZUNIONSTORE', 'ZINTERSTORE', 'ZDIFFSTORE'].map((name) => [name, 3] as const),
]);

/** No cluster has run such a command. */
export function spansSlots(request: Request): boolean {
  const second = SECOND_KEYS.get(request.word(0));
  if (second === undefined || second >= request.count) return false;
  return slotOfString(request.string(1)) !== slotOfString(request.string(second));
}

/** True when the file begins as the RDB file of a server that is no cluster; false also when it does not tell. */
export async function isOfStandalone(file: FileHandle): Promise<boolean> {
  try {
    return lacksSlots(await headOf(file, HEAD_BYTES));
  } catch (error) {
    if (error instanceof RdbError) return false;
    throw error;
  }
}

function lacksSlots(head: Buffer): boolean {
  const version = readFileVersion(head.subarray(0, HEADER_BYTES));
  if (version < FIRST_VERSION_WITH_SLOTS) return false;
  const reader = new RdbReader(head, head.length);
  reader.bytes(HEADER_BYTES);
  for (let start = reader.position; head[start] !== SLOT_MARK; start = reader.position) {
    const { type } = readRecord(reader, version);
    if (type === 'key' || type === 'foreign') return true;
    if (type === 'end' || (type === 'hint' && reader.since(start).includes(SLOT_FIELD))) break;
  }
  return false;
}
