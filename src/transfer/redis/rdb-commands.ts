/** Reads an RDB file, or the RDB preamble of an AOF, as the commands that recreate it. */
import { crc64 } from '../../doors/redis/rdb/crc64.ts';
import {
  CHECKSUM_BYTES,
  FIRST_VERSION_WITH_CHECKSUM,
  type FileRecord,
  HEADER_BYTES,
  readFileVersion,
  readRecord,
} from '../../doors/redis/rdb/file.ts';
import { RdbCutOffError, RdbError } from '../../doors/redis/rdb/rdb-error.ts';
import type { FileWindow } from './file-window.ts';

/** At a time. More would outlive the young generation of the heap. */
const RECORDS_MAX = 256;

/** What the first six bytes of an RDB file match. */
export const RDB_START = /^(REDIS|VALKEY)/;

/** `expire_ms`: 0 for never. */
export function restoreCommand(key: string, expire_ms: number, dump: string): string[] {
  return ['RESTORE', key, String(expire_ms), dump, 'REPLACE', 'ABSTTL'];
}

/** In the place of a command: `[LEFT_OUT, key, reason]`. */
export const LEFT_OUT = '@LEFT-OUT';

/** In the place of a command: the file has search indexes in a form that only Redis reads. */
export const FOREIGN_INDEXES = '@FOREIGN-INDEXES';

export function unsupportedType(name: string): string {
  if (name !== 'ReJSON-RL') return `its type, ${name}, is not supported`;
  return 'it is a document of another version than RedisJSON 2; import it from the running server';
}

export const loadCommand = (code: string): string[] => ['FUNCTION', 'LOAD', 'REPLACE', code];

/** SELECT, and commands that may be repeated, some at a time. Throws as `rdbRecords` does. */
export async function* rdbCommands(window: FileWindow): AsyncGenerator<string[][]> {
  let expire_ms = 0;
  for await (const records of rdbRecords(window)) {
    const commands: string[][] = [];
    for (const record of records) {
      if (record.type === 'database') commands.push(['SELECT', String(record.number)]);
      else if (record.type === 'expiry') expire_ms = Math.max(1, Math.min(record.moment_ms, Number.MAX_SAFE_INTEGER));
      else if (record.type === 'library') commands.push(loadCommand(record.code));
      else if (record.type === 'index') commands.push(record.command ?? [FOREIGN_INDEXES]);
      else if (record.type === 'key' || record.type === 'foreign') {
        if (record.type === 'key') commands.push(restoreCommand(record.key, expire_ms, record.dump.latin1Slice()));
        else commands.push([LEFT_OUT, record.key, unsupportedType(record.typeName)]);
        expire_ms = 0;
      }
    }
    yield commands;
  }
}

/** Some at a time, since a promise for each costs as much as reading it. Throws `RdbError`, for a wrong checksum only at the end. */
export async function* rdbRecords(window: FileWindow): AsyncGenerator<FileRecord[]> {
  await need(window, HEADER_BYTES);
  const header = window.take(HEADER_BYTES);
  const version = readFileVersion(header);
  let checksum = crc64(header);
  for (;;) {
    const { records, size } = wholeRecords(window.bytes, version);
    checksum = crc64(window.take(size), checksum);
    if (records.length === 0) await need(window, window.bytes.length + 1);
    else yield records;
    if (records.at(-1)?.type === 'end') break;
  }
  if (version < FIRST_VERSION_WITH_CHECKSUM) return;
  await need(window, CHECKSUM_BYTES);
  const stated = window.take(CHECKSUM_BYTES).readBigUInt64LE();
  // 0: written with `rdbchecksum no`.
  if (stated !== 0n && stated !== checksum) throw new RdbError('its checksum is wrong');
}

/** The first records in `bytes`; none if the first one is cut off. */
function wholeRecords(bytes: Buffer, version: number): { records: FileRecord[]; size: number } {
  const records: FileRecord[] = [];
  let size = 0;
  try {
    while (records.length < RECORDS_MAX && records.at(-1)?.type !== 'end') {
      const read = readRecord(bytes.subarray(size), version);
      records.push(read.record);
      size += read.size;
    }
  } catch (error) {
    if (!(error instanceof RdbCutOffError)) throw error;
  }
  return { records, size };
}

async function need(window: FileWindow, size: number): Promise<void> {
  while (window.bytes.length < size) if (!(await window.grow())) throw new RdbError('it is cut off');
}
