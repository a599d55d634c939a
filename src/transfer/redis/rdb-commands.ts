/** Reads an RDB file, or the RDB preamble of an AOF, as the commands that recreate it. */
import { crc64 } from '../../doors/redis/rdb/crc64.ts';
import { DumpWriter, TRAILER_BYTES } from '../../doors/redis/rdb/dump-writer.ts';
import {
  CHECKSUM_BYTES,
  FIRST_VERSION_WITH_CHECKSUM,
  type FileRecord,
  HEADER_BYTES,
  type RawValue,
  readFileVersion,
  readRecord,
} from '../../doors/redis/rdb/file.ts';
import { RdbCutOffError, RdbError } from '../../doors/redis/rdb/rdb-error.ts';
import { RdbReader } from '../../doors/redis/rdb/rdb-reader.ts';
import { STRING_FORM } from '../../doors/redis/rdb/value.ts';
import type { FileWindow } from './file-window.ts';

/** At a time. More would outlive the young generation of the heap. */
const RECORDS_MAX = 256;
/** Of a value that is sent together with others. */
export const SMALL_VALUE_BYTES_MAX = 4_096;

/** What the first six bytes of an RDB file match. */
export const RDB_START = /^(REDIS|VALKEY)/;

/** `expire_ms`: 0 for never. */
export function restoreCommand(key: string, expire_ms: number, dump: string): string[] {
  return ['RESTORE', key, String(expire_ms), dump, 'REPLACE', 'ABSTTL'];
}

/** SET for a small string without a lifetime, which needs no dump; otherwise RESTORE. `writer` is empty, and is left so. */
function keyCommand(key: string, expire_ms: number, { form, bytes, version }: RawValue, writer: DumpWriter): string[] {
  if (form === STRING_FORM && expire_ms === 0 && bytes.length <= SMALL_VALUE_BYTES_MAX) {
    const value = new RdbReader(bytes, bytes.length).string();
    if (value.length <= SMALL_VALUE_BYTES_MAX) return ['SET', key, value];
  }
  writer.byte(form);
  writer.raw(bytes);
  return restoreCommand(key, expire_ms, writer.takeText(version));
}

/** The command that `rdbCommands` would give for a key with this dump. */
export function commandOfDump(key: string, expire_ms: number, dump: string): string[] {
  if (dump.charCodeAt(0) !== STRING_FORM || dump.length > SMALL_VALUE_BYTES_MAX)
    return restoreCommand(key, expire_ms, dump);
  const whole = Buffer.from(dump, 'latin1');
  const end = whole.length - TRAILER_BYTES;
  const value = { form: STRING_FORM, bytes: whole.subarray(1, end), version: whole.readUInt16LE(end) };
  return keyCommand(key, expire_ms, value, new DumpWriter());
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

/** SELECT, and commands that may be repeated, some at a time. Throws as `rdbRecords` does. `isChecked`: as for `readRecord`. */
export async function* rdbCommands(window: FileWindow, isChecked = false): AsyncGenerator<string[][]> {
  let expire_ms = 0;
  for await (const records of rdbRecords(window, isChecked)) {
    const writer = new DumpWriter();
    const commands: string[][] = [];
    for (const record of records) {
      if (record.type === 'database') commands.push(['SELECT', String(record.number)]);
      else if (record.type === 'expiry') expire_ms = Math.max(1, Math.min(record.moment_ms, Number.MAX_SAFE_INTEGER));
      else if (record.type === 'library') commands.push(loadCommand(record.code));
      else if (record.type === 'index') commands.push(record.command ?? [FOREIGN_INDEXES]);
      else if (record.type === 'key' || record.type === 'foreign') {
        if (record.type === 'key') commands.push(keyCommand(record.key, expire_ms, record, writer));
        else commands.push([LEFT_OUT, record.key, unsupportedType(record.typeName)]);
        expire_ms = 0;
      }
    }
    yield commands;
  }
}

/** Some at a time, since a promise for each costs as much as reading it. Throws `RdbError`, for a wrong checksum only at the end. */
export async function* rdbRecords(window: FileWindow, isChecked = false): AsyncGenerator<FileRecord[]> {
  await need(window, HEADER_BYTES);
  const header = window.take(HEADER_BYTES);
  const version = readFileVersion(header);
  let checksum = crc64(header);
  for (;;) {
    const { records, size } = wholeRecords(window.bytes, version, isChecked);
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
function wholeRecords(bytes: Buffer, version: number, isChecked: boolean): { records: FileRecord[]; size: number } {
  const records: FileRecord[] = [];
  const reader = new RdbReader(bytes, bytes.length);
  let size = 0;
  try {
    while (records.length < RECORDS_MAX && records.at(-1)?.type !== 'end') {
      records.push(readRecord(reader, version, isChecked));
      size = reader.position;
    }
  } catch (error) {
    if (!(error instanceof RdbCutOffError)) throw error;
  }
  return { records, size };
}

async function need(window: FileWindow, size: number): Promise<void> {
  while (window.bytes.length < size) if (!(await window.grow())) throw new RdbError('it is cut off');
}
