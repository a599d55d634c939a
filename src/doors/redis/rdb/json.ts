/** A document as Redis's JSON module stores it: the id of its type, one string item with the text, and the end mark. */
import type { DumpWriter } from './dump-writer.ts';
import { RdbError } from './rdb-error.ts';
import type { RdbReader } from './rdb-reader.ts';

export const MODULE_FORM = 7;
export const ModuleItem = { end: 0, signed: 1, unsigned: 2, float: 3, double: 4, string: 5 } as const;
/** `ReJSON-RL` in version 3, which RedisJSON has written since 2.0. */
const JSON_ID = 0x45e2_5238_df91_2c03n;

export interface RdbJson {
  readonly type: 'json';
  readonly text: Buffer;
}

/** `bytes` begin with the id of a module's type. */
export function isJsonId(bytes: Buffer): boolean {
  return bytes.length >= 9 && bytes[0] === 0x81 && bytes.readBigUInt64BE(1) === JSON_ID;
}

/** `dump` is latin1 text. */
export function isJsonDump(dump: string): boolean {
  return dump.charCodeAt(0) === MODULE_FORM && isJsonId(Buffer.from(dump.slice(1, 10), 'latin1'));
}

export function readJson(reader: RdbReader): RdbJson {
  if (reader.bigLength() !== JSON_ID) throw new RdbError('the type of this module is not supported');
  if (reader.length() !== ModuleItem.string) throw new RdbError('a document has no text');
  const text = reader.blob();
  if (reader.length() !== ModuleItem.end) throw new RdbError('a document has more than its text');
  return { type: 'json', text };
}

export function writeJson(writer: DumpWriter, { text }: RdbJson): void {
  writer.bigLength(JSON_ID);
  writer.length(ModuleItem.string);
  writer.blob(text);
  writer.length(ModuleItem.end);
}
