/**
 * CQL values as the fields of cqlsh's COPY. They are nearly literals, but only texts inside a collection have quotes, null is
 * nothing at all, and the fields of a user type go by their bare names.
 */

import { packMap, packSet } from '../../doors/cql/types/canonical.ts';
import {
  type Cell,
  fieldTypes,
  packCollection,
  packFields,
  packVector,
  splitCollection,
  splitFields,
  splitVector,
} from '../../doors/cql/types/composite.ts';
import { encodeText } from '../../doors/cql/types/constant.ts';
import type { DataType, NativeName, UserDataType } from '../../doors/cql/types/data-type.ts';
import { plainText } from '../../doors/cql/types/text.ts';
import type { Field } from './records.ts';

/** Their texts may have colons or commas. */
const QUOTED: ReadonlySet<NativeName> = new Set(['ascii', 'text', 'inet', 'timestamp', 'time']);

export function fieldOf(type: DataType, value: Cell): Field {
  if (value === null) return null;
  const all = (element: DataType, parts: readonly Buffer[]) => parts.map((part) => innerText(element, part)).join(', ');
  switch (type.kind) {
    case 'native':
      return nativeText(type.name, value);
    case 'list':
      return `[${all(type.element, splitCollection(value))}]`;
    case 'set':
      return `{${all(type.element, splitCollection(value))}}`;
    case 'vector':
      return `[${all(type.element, splitVector(value, type))}]`;
    case 'map': {
      const texts = splitCollection(value, 2).map((part, at) =>
        at % 2 === 0 ? `${at === 0 ? '' : ', '}${innerText(type.key, part)}` : `: ${innerText(type.value, part)}`,
      );
      return `{${texts.join('')}}`;
    }
    default: {
      const cells = splitFields(value, fieldTypes(type).length);
      const texts = fieldTypes(type).map((field, at) => innerText(field, cells[at] ?? null));
      if (type.kind === 'tuple') return `(${texts.join(', ')})`;
      return `{${type.fields.map(({ name }, at) => `${/^\w+$/.test(name) ? name : quote(name)}: ${texts[at]}`).join(', ')}}`;
    }
  }
}

function nativeText(name: NativeName, value: Buffer): string {
  const text = plainText(name, value);
  if (name === 'blob') return `0x${text}`;
  if (name !== 'timestamp' || text === '') return text;
  // Python has the years 1 to 9999 only.
  return /^(?!0000)\d{4}-/.test(text) ? text.replace('Z', '+0000') : plainText('bigint', value);
}

function innerText(type: DataType, value: Cell): string {
  const text = fieldOf(type, value);
  if (text === null) return '';
  return text === '' || (type.kind === 'native' && QUOTED.has(type.name)) ? quote(text) : text;
}

function quote(text: string): string {
  return `'${text.replaceAll("'", "''")}'`;
}

/** In wire format. Throws MarshalError or SyntaxError. */
export function cellOf(type: DataType, field: Field): Cell {
  if (field === null) return null;
  if (type.kind === 'native' && (type.name === 'text' || type.name === 'ascii')) return encodeText(type.name, field);
  const text = field.trim();
  if (text === '') return null;
  if (type.kind === 'native') return encodeText(type.name, type.name === 'blob' ? text.replace(/^0x/i, '') : text);
  if (!['[]', '{}', '()'].includes(`${text[0]}${text.at(-1)}`)) throw new SyntaxError(`a ${type.kind} needs brackets`);
  const inside = text.slice(1, -1).trim();
  const items = inside === '' ? [] : split(inside, ',');
  switch (type.kind) {
    case 'map':
      return packMap(
        type.key,
        items.map(pairOf).map(([key, item]) => [elementOf(type.key, key), elementOf(type.value, item)]),
      );
    case 'tuple':
      if (items.length > type.elements.length) throw new SyntaxError('a tuple has too many values');
      return packFields(type.elements.map((element, at) => cellOf(element, unquote(items[at]))));
    case 'udt':
      return userValue(type, items);
    default: {
      const parts = items.map((item) => elementOf(type.element, item));
      if (type.kind === 'vector') return packVector(parts, type);
      return type.kind === 'set' ? packSet(type.element, parts) : packCollection(parts.length, parts);
    }
  }
}

function userValue({ fields, name: typeName }: UserDataType, items: readonly string[]): Buffer {
  const given = new Map(items.map(pairOf).map(([name, item]) => [unquote(name), item]));
  const unknown = [...given.keys()].find((name) => !fields.some((field) => field.name === name));
  if (unknown !== undefined) throw new SyntaxError(`${typeName} has no field ${unknown}`);
  return packFields(fields.map(({ name, type }) => cellOf(type, unquote(given.get(name)))));
}

function elementOf(type: DataType, item: string): Buffer {
  const cell = cellOf(type, unquote(item));
  if (cell === null) throw new SyntaxError('a collection cannot hold null');
  return cell;
}

function pairOf(item: string): [string, string] {
  // A time is the one value with colons that cqlsh leaves without quotes.
  const [key = '', ...rest] = split(item.replace(/^\s*(\d\d:\d\d:\d\d\.\d+):/, "'$1':"), ':');
  if (rest.length === 0) throw new SyntaxError('an entry needs a colon');
  return [key, rest.join(':')];
}

function unquote(item = ''): Field {
  const text = item.trim();
  return /^'.*'$/s.test(text) ? text.slice(1, -1).replaceAll("''", "'") : text || null;
}

/** At the separators that are neither in quotes nor in brackets. */
function split(text: string, separator: string): string[] {
  const cuts = [-1];
  let depth = 0;
  for (const { 0: token, index } of text.matchAll(/'[^']*'|[,:[\]{}()]/g)) {
    depth += Number('[{('.includes(token)) - Number(']})'.includes(token));
    if (depth === 0 && token === separator) cuts.push(index);
  }
  return cuts.map((cut, at) => text.slice(cut + 1, cuts[at + 1]));
}
