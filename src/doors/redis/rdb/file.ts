/**
 * An RDB file: `REDIS` and four digits of version, records, an end mark, CRC-64. A key's record is its dump without the
 * trailer, with the key between type and value.
 */

import { type DumpWriter, TRAILER_BYTES } from './dump-writer.ts';
import { skipForeignValue, skipModuleData } from './foreign-value.ts';
import { FUNCTION_MARK } from './functions.ts';
import { isJsonId, MODULE_FORM } from './json.ts';
import { RdbError, RdbUnsupportedError } from './rdb-error.ts';
import type { RdbReader } from './rdb-reader.ts';
import { isKnownForm, RDB_VERSION_VALKEY, readValue, skipValue } from './value.ts';

/** Redis 7.0's. */
export const FILE_VERSION = 10;
export const HEADER_BYTES = 9;
export const CHECKSUM_BYTES = 8;
/** Older files end with their mark. */
export const FIRST_VERSION_WITH_CHECKSUM = 5;

const Mark = {
  hashTemplate: 242,
  slotInfo: 244,
  moduleData: 247,
  idle: 248,
  frequency: 249,
  auxiliary: 250,
  sizes: 251,
  expiry: 252,
  expirySeconds: 253,
  database: 254,
  end: 255,
} as const;
const SEARCH_MODULE = 'ft_index0';
/** Our auxiliary fields, by the command whose arguments each holds. */
const INDEX_FIELDS = new Map([
  ['FT.CREATE', 'folkmoot-search-index'],
  ['FT.ALIASUPDATE', 'folkmoot-search-alias'],
]);
export const FILE_END = Buffer.of(Mark.end);
/** Hints that are of no use here, with the number of lengths in each. */
const HINT_LENGTHS = new Map<number, number>([
  [Mark.slotInfo, 3],
  [Mark.idle, 1],
  [Mark.sizes, 2],
]);

/** The parts of a dump, as a file has them. */
export interface RawValue {
  readonly form: number;
  readonly bytes: Buffer;
  readonly version: number;
}

export type FileRecord =
  | ({ readonly type: 'key'; readonly key: string } & RawValue)
  /** A key whose type the door lacks. */
  | { readonly type: 'foreign'; readonly key: string; readonly typeName: string }
  /** Applies to the next key. */
  | { readonly type: 'expiry'; readonly moment_ms: number }
  | { readonly type: 'database'; readonly number: number }
  | { readonly type: 'library'; readonly code: string }
  /** A search index or alias of the current database. Without a command: all those of Redis's module, whose form is its own. */
  | { readonly type: 'index'; readonly command?: string[] }
  | { readonly type: 'hint' | 'end' };

export function fileHeader(version: number): Buffer {
  return Buffer.from((version < RDB_VERSION_VALKEY ? 'REDIS0' : 'VALKEY') + String(version).padStart(3, '0'));
}

export function readFileVersion(header: Buffer): number {
  const digits = /^(?:REDIS0|VALKEY)(\d{3})$/.exec(header.latin1Slice())?.[1];
  if (digits === undefined) throw new RdbError('it is not an RDB file');
  return Number(digits);
}

/** Throws `RdbError`, also when the record is not complete. `isChecked`: it has been read before, so its value need not be. */
export function readRecord(reader: RdbReader, version: number, isChecked = false): FileRecord {
  const mark = reader.byte();
  const record = readMarked(reader, mark);
  if (record !== undefined) return record;
  const key = reader.string();
  const isJson = mark === MODULE_FORM && isJsonId(reader.rest());
  const typeName = isJson ? undefined : skipForeignValue(reader, mark, version);
  if (typeName !== undefined) return { type: 'foreign', key, typeName };
  if (!isJson && !isKnownForm(mark, version)) {
    throw new RdbUnsupportedError(
      `key ${JSON.stringify(key.slice(0, 200))} has type ${mark} of RDB version ${version}, which is not supported`,
    );
  }
  const start = reader.position;
  (isChecked ? skipValue : readValue)(reader, mark, version);
  return { type: 'key', key, form: mark, bytes: reader.since(start), version };
}

function readMarked(reader: RdbReader, mark: number): FileRecord | undefined {
  switch (mark) {
    case Mark.end:
      return { type: 'end' };
    case Mark.expiry:
      return { type: 'expiry', moment_ms: reader.moment() };
    case Mark.expirySeconds:
      return { type: 'expiry', moment_ms: reader.bytes(4).readInt32LE() * 1_000 };
    case Mark.hashTemplate:
      throw new RdbUnsupportedError('it has the hash templates of Redis 8.10, which are not supported');
    case Mark.moduleData:
      return readModuleData(reader);
    case Mark.database:
      return { type: 'database', number: reader.length() };
    case FUNCTION_MARK:
      return { type: 'library', code: reader.string() };
    case Mark.frequency:
      reader.byte();
      break;
    case Mark.auxiliary:
      return readAuxiliary(reader);
    default:
      if (!HINT_LENGTHS.has(mark)) return undefined;
      for (let left = HINT_LENGTHS.get(mark) ?? 0; left > 0; left -= 1) reader.length();
  }
  return { type: 'hint' };
}

function readModuleData(reader: RdbReader): FileRecord {
  const { name, items } = skipModuleData(reader);
  // Without indexes it has no more than when it is saved, and their number.
  return { type: name === SEARCH_MODULE && items > 2 ? 'index' : 'hint' };
}

function readAuxiliary(reader: RdbReader): FileRecord {
  const [name, value] = [reader.string(), reader.string()];
  const command = [...INDEX_FIELDS].find(([, field]) => field === name)?.[0];
  if (command === undefined) return { type: 'hint' };
  return { type: 'index', command: [command, ...new URLSearchParams(value).values()] };
}

/** `command`: FT.CREATE or FT.ALIASUPDATE. It is an auxiliary field, which Redis passes over. */
export function writeIndex(writer: DumpWriter, command: readonly string[]): void {
  writer.byte(Mark.auxiliary);
  writer.text(INDEX_FIELDS.get(command[0] as string) as string);
  writer.text(new URLSearchParams(command.slice(1).map((word): [string, string] => ['w', word])).toString());
}

export function writeDatabase(writer: DumpWriter, number: number): void {
  writer.byte(Mark.database);
  writer.length(number);
}

/** `dump`: one char a byte. `expire_ms`: 0 for never. */
export function writeKey(writer: DumpWriter, key: string, dump: string, expire_ms: number): void {
  if (expire_ms > 0) {
    writer.byte(Mark.expiry);
    writer.moment(BigInt(expire_ms));
  }
  writer.byte(dump.charCodeAt(0));
  writer.text(key);
  writer.raw(dump.slice(1, -TRAILER_BYTES));
}
