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
import { isLikeFinerUnit } from './bare-numbers.ts';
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
  if (/^(?!0000)\d{4}-/.test(text)) return text.replace('Z', '+0000');
  const number = plainText('bigint', value);
  // cqlsh reads the sign too, and it tells our import that these are not microseconds.
  return isLikeFinerUnit(Number(number)) ? `+${number}` : number;
}

function innerText(type: DataType, value: Cell): string {
  const text = fieldOf(type, value);
  if (text === null) return '';
  return text === '' || (type.kind === 'native' && QUOTED.has(type.name)) ? quote(text) : text;
}

function quote(text: string): string {
  return `'${text.replaceAll("'", "''")}'`;
}

/** Turns a value within brackets into CQL's text for it. */
type Spelling = (type: DataType, field: Field) => Field;

/** In wire format. Throws MarshalError or SyntaxError. */
export function cellOf(type: DataType, field: Field, spelling: Spelling): Cell {
  if (field === null) return null;
  if (type.kind === 'native' && (type.name === 'text' || type.name === 'ascii')) return encodeText(type.name, field);
  const text = field.trim();
  if (text === '') return null;
  if (type.kind === 'native') return encodeText(type.name, type.name === 'blob' ? text.replace(/^0x/i, '') : text);
  if (!isInBrackets(text)) throw new SyntaxError(`a ${type.kind} needs brackets`);
  const inside = text.slice(1, -1).trim();
  const items = inside === '' ? [] : split(inside, ',');
  switch (type.kind) {
    case 'map': {
      const entries = items
        .map(pairOf)
        .map(([key, item]) => [elementOf(type.key, key, spelling), elementOf(type.value, item, spelling)] as const);
      const map = packMap(type.key, entries);
      if (map.readInt32BE(0) < entries.length) throw new SyntaxError('a map has a key twice');
      return map;
    }
    case 'tuple':
      if (items.length > type.elements.length) throw new SyntaxError('a tuple has too many values');
      return packFields(type.elements.map((element, at) => innerCell(element, items[at], spelling)));
    case 'udt':
      return userValue(type, items, spelling);
    default: {
      const parts = items.map((item) => elementOf(type.element, item, spelling));
      if (type.kind !== 'vector')
        return type.kind === 'set' ? packSet(type.element, parts) : packCollection(parts.length, parts);
      if (parts.length === type.dimensions) return packVector(parts, type);
      throw new SyntaxError(`expected a vector of ${type.dimensions} values, found ${parts.length}`);
    }
  }
}

function isInBrackets(text: string): boolean {
  return ['[]', '{}', '()'].includes(`${text[0]}${text.at(-1)}`);
}

function userValue({ fields, name: typeName }: UserDataType, items: readonly string[], spelling: Spelling): Buffer {
  const given = new Map(items.map(pairOf).map(([name, item]) => [unquote(name), item]));
  const unknown = [...given.keys()].find((name) => !fields.some((field) => field.name === name));
  if (unknown !== undefined) throw new SyntaxError(`${typeName} has no field ${unknown}`);
  if (given.size < items.length) throw new SyntaxError(`a field of ${typeName} is given twice`);
  return packFields(fields.map(({ name, type }) => innerCell(type, given.get(name), spelling)));
}

function elementOf(type: DataType, item: string, spelling: Spelling): Buffer {
  const cell = innerCell(type, item, spelling);
  if (cell === null) throw new SyntaxError('a collection cannot hold null');
  return cell;
}

/** Without quotes, the words of CQL, JSON and Python for null are not texts. */
function innerCell(type: DataType, item: string | undefined, spelling: Spelling): Cell {
  const text = item?.trim() ?? '';
  if (/^(null|NULL|None)$/.test(text)) return null;
  if (type.kind === 'native' && isInBrackets(text))
    throw new SyntaxError(`${text.slice(0, 80)} is not a single ${type.name}; a text with brackets needs quotes`);
  return cellOf(type, spelling(type, unquote(text)), spelling);
}

function pairOf(item: string): [string, string] {
  // A time is the one value with colons that cqlsh leaves without quotes.
  const [key = '', ...rest] = split(item.replace(/^\s*(\d\d:\d\d:\d\d\.\d+):/, "'$1':"), ':');
  if (rest.length === 0) throw new SyntaxError('an entry needs a colon');
  return [key, rest.join(':')];
}

/** A text as CQL writes it, or as JSON does. */
const IN_QUOTES = /(?:'[^']*')+|"[^"\\]*(?:\\.[^"\\]*)*"/s;
const ALL_IN_QUOTES = new RegExp(`^(?:${IN_QUOTES.source})$`, 's');
/** A quote opens a text only where a value begins. */
const TOKEN = new RegExp(`(?=['"])(?<=(?:^|[,:[{(])\\s*)(?:${IN_QUOTES.source})|[,:[\\]{}()]`, 'gs');

function unquote(item: string): Field {
  const text = item.trim();
  if (!/^['"]/.test(text)) return text || null;
  if (!ALL_IN_QUOTES.test(text)) throw new SyntaxError(`a quote is missing or not doubled in ${text.slice(0, 80)}`);
  if (text.startsWith("'")) return text.slice(1, -1).replaceAll("''", "'");
  // Unlike JSON, the arrays of PostgreSQL leave line ends and tabs as they are.
  return JSON.parse(text.replace(/[\t\r\n]/g, (space) => JSON.stringify(space).slice(1, -1))) as string;
}

/** At the separators that are neither in quotes nor in brackets. */
function split(text: string, separator: string): string[] {
  const cuts = [-1];
  let depth = 0;
  for (const { 0: token, index } of text.matchAll(TOKEN)) {
    depth += Number('[{('.includes(token)) - Number(']})'.includes(token));
    if (depth < 0) break;
    if (depth === 0 && token === separator) cuts.push(index);
  }
  if (depth !== 0) throw new SyntaxError('the brackets do not match; a text with brackets needs quotes');
  return cuts.map((cut, at) => text.slice(cut + 1, cuts[at + 1]));
}
