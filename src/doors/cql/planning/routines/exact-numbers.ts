/** Numbers between CQL and JavaScript: they pass exactly, or the function fails. */
import { fieldTypes } from '../../types/composite.ts';
import type { DataType, NativeName } from '../../types/data-type.ts';
import { JsonNumber, type JsonValue } from '../../types/json.ts';
import { compareDecimals, decodeDecimal, parseDecimal } from '../../types/numbers.ts';
import { jsonName, nativeJson, plainText } from '../../types/text.ts';
import { MARK, ScriptError } from './sandbox.ts';

const WIDE: ReadonlySet<NativeName> = new Set(['bigint', 'counter', 'varint', 'decimal']);

/** As `to_json`, but what a JSON number cannot carry is marked for the sandbox. */
export function argumentJson(name: NativeName, value: Buffer): string {
  const json = nativeJson(name, value);
  const marked = (kind: string): string => JSON.stringify({ [MARK]: kind, text: plainText(name, value) });
  if (json === 'null') return marked('number');
  if (!WIDE.has(name) || value.length === 0 || (/^-?\d+$/.test(json) && Number.isSafeInteger(Number(json))))
    return json;
  if (name !== 'decimal' || /^-?\d+$/.test(json)) return marked('bigint');
  const passed = parseDecimal(String(Number(json)));
  const isExact = passed !== undefined && compareDecimals(passed, decodeDecimal(value)) === 0;
  return isExact && Math.abs(Number(json)) <= Number.MAX_SAFE_INTEGER ? json : marked('decimal');
}

/** Throws for a JavaScript number that has lost digits which its type would keep. A BigInt comes as a text. */
export function checkExact(type: DataType, value: JsonValue | undefined): void {
  if (type.kind === 'native') {
    if (
      !(value instanceof JsonNumber && WIDE.has(type.name)) ||
      Math.abs(Number(value.text)) <= Number.MAX_SAFE_INTEGER
    )
      return;
    throw new ScriptError(
      `the result ${value.text} is beyond 2^53, where numbers are not exact: compute it with BigInt`,
    );
  }
  if (value instanceof Map) {
    if (type.kind === 'map') for (const item of value.values()) checkExact(type.value, item);
    if (type.kind === 'udt') for (const field of type.fields) checkExact(field.type, value.get(jsonName(field.name)));
  } else if (Array.isArray(value) && type.kind !== 'map') {
    const types = type.kind === 'tuple' || type.kind === 'udt' ? fieldTypes(type) : [type.element];
    for (const [at, item] of value.entries()) checkExact(types[at % types.length] as DataType, item);
  }
}
