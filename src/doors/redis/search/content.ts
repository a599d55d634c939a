/** The names and values that a result carries. */
import { scoreOfBytes } from '../collections/element-keys.ts';
import { type JsonValue, numberOf, printJson } from '../json/json-value.ts';
import { Budget } from '../json/limits.ts';
import { StoredText } from '../json/stored-text.ts';
import type { Keyspace } from '../keys/keyspace.ts';
import { formatDouble } from '../protocol/number-format.ts';
import type { Document } from './document.ts';
import { hashOf, rootOf, type StoredKey } from './extraction.ts';
import { checkResultBytes, type Hit, memoryOf } from './ranking.ts';
import type { RecordedColumn, SearchRequest } from './search-request.ts';
import { detached, toUtf8 } from './words.ts';

/** From this dialect on, a value of a JSON document is the list of all that its path finds. */
export const LIST_DIALECT = 3;
const DISTANCE_DIGITS = 12;

export function contentOf(keyspace: Keyspace, request: SearchRequest, stored: StoredKey, hit: Hit): Hit['content'] {
  const content: (string | undefined)[] = [];
  let bytes = 0;
  const add = (label: string, text: string | undefined): boolean => {
    bytes += memoryOf(label) + memoryOf(text);
    checkResultBytes(bytes);
    return content.push(label, text) > 0;
  };
  const hash = request.schema.isJson ? undefined : hashOf(keyspace, stored);
  const isList = request.dialect >= LIST_DIALECT;
  const budget = new Budget();
  for (const { label, source, distance } of request.columns) {
    if (typeof source === 'object') {
      const values = source.values(rootOf(keyspace, stored), budget);
      if (values.length > 0) add(label, isList ? toUtf8(printJson(values)) : textOf(values[0] as JsonValue));
      continue;
    }
    const text = distance === undefined ? source && hash?.get(source) : distanceText(hit.distances?.[distance] ?? '');
    if (text !== undefined) add(label, text);
  }
  if (!request.isWhole) return content;
  if (hash !== undefined) hash.visit((field, { buffer, start, end }) => add(field, buffer.latin1Slice(start, end)));
  else {
    const text = new StoredText(keyspace, stored.slot, stored.value).whole().latin1Slice();
    add('$', isList ? `[${text}]` : text);
  }
  return content;
}

/** The same without reading the key, for `SearchRequest.recordedColumns`. */
export function recordedContentOf(columns: readonly RecordedColumn[], document: Document): Hit['content'] {
  const content: string[] = [];
  let bytes = 0;
  for (const { label, field } of columns)
    for (const text of document.texts(field)) {
      bytes += memoryOf(label) + memoryOf(text);
      checkResultBytes(bytes);
      content.push(label, text);
    }
  return content;
}

function distanceText(bytes: string): string | undefined {
  return bytes === '' ? undefined : formatDouble(Number(scoreOfBytes(bytes).toPrecision(DISTANCE_DIGITS)));
}

function textOf(value: JsonValue): string | undefined {
  if (value === null) return undefined;
  if (typeof value === 'string') return detached(toUtf8(value));
  if (typeof value === 'boolean') return value ? '1' : '0';
  const text = toUtf8(printJson(value));
  return numberOf(value) === undefined ? text : text.replace(/\.0$/, '');
}
