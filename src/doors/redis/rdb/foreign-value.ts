/** Values of types that the door lacks. They are passed over, so that the rest of a file can be read. */
import { MODULE_FORM, ModuleItem } from './json.ts';
import { RdbError } from './rdb-error.ts';
import type { RdbReader } from './rdb-reader.ts';
import { RDB_VERSION_VALKEY } from './value.ts';

const Form = { module: MODULE_FORM, array: 28 } as const;
const ArrayItem = { string: 0, integer: 1, double: 2, shortString: 3 } as const;
const NAME_LETTERS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_';

/** Returns the name of the type; undefined, with nothing read, for any other form. */
export function skipForeignValue(reader: RdbReader, form: number, version: number): string | undefined {
  if (form === Form.module) return skipModuleData(reader).name;
  if (form !== Form.array || version >= RDB_VERSION_VALKEY) return undefined;
  skipArray(reader);
  return 'array';
}

/** id | (kind | item)* | end. The id is the type's name, nine letters of six bits, and ten bits of version. */
export function skipModuleData(reader: RdbReader): { name: string; items: number } {
  const id = reader.bigLength();
  let items = 0;
  for (let item = reader.length(); item !== ModuleItem.end; item = reader.length()) {
    items += 1;
    if (item === ModuleItem.signed || item === ModuleItem.unsigned) reader.length();
    else if (item === ModuleItem.float) reader.bytes(4);
    else if (item === ModuleItem.double) reader.double();
    else if (item === ModuleItem.string) reader.blob();
    else throw new RdbError('the data of a module has an unknown form');
  }
  const letters = Array.from({ length: 9 }, (_, at) => NAME_LETTERS[Number((id >> BigInt(58 - 6 * at)) & 63n)]);
  return { name: letters.join(''), items };
}

/** count | 1 and the place of the last insertion, or 0 | (index | kind | item)* */
function skipArray(reader: RdbReader): void {
  const count = reader.count();
  if (reader.length() === 1) reader.length();
  for (let left = count; left > 0; left -= 1) {
    reader.length();
    const item = reader.length();
    if (item === ArrayItem.string || item === ArrayItem.shortString) reader.blob();
    else if (item === ArrayItem.integer || item === ArrayItem.double) reader.bytes(8);
    else throw new RdbError('an array has an unknown form');
  }
}
