/** How a value of each type of Redis is read in pieces, and how a part of it is changed. Keys and values are bytes as Latin-1. */
import type { Cell } from '../../../src/admin/console-api.ts';
import type { Field, Values } from '../../actions.ts';
import { asApiError } from '../../api.ts';
import { lookingAhead, type PieceLoader } from './queries.ts';
import type { Sheet } from './sheet.ts';
import { streamSheet } from './stream-sheet.ts';

const STRING_PIECE_BYTES = 65_536;

/** Where a reply is long, its values may be of `LongValue`, which only tables are given. */
export type Scanned = [cursor: string, items: string[]];
export type Ask = <Value extends string | number | readonly (string | readonly (string | string[])[])[]>(
  ...words: (string | number)[]
) => Promise<Value>;

/** The commands that read and write one value. Writing keeps the expiry of the key, and that of a field. */
export interface Edit {
  readonly read: readonly string[];
  write(value: string): readonly string[];
}

/** How a key gets its first value, and a collection one more. Nothing that exists is overwritten. */
export interface Addition {
  readonly fields: readonly Field[];
  words(key: string, values: Values): readonly string[];
}

const VALUE: Field = { name: 'value', label: 'Value', type: 'lines', isOptional: true };
const FIELD: Field = { name: 'field', label: 'Field' };
const MEMBER: Field = { name: 'member', label: 'Member' };

export interface RedisType {
  /** Where TYPE has a name that few know. */
  readonly title?: string;
  /** The words before the key. */
  readonly lengthCommand: string;
  readonly noun: string;
  /** Makes a table of what `loader` has given. Left out for a value that is one text. */
  sheet?(items: readonly Cell[][]): Sheet;
  /** The names of the order in which people read it, and of the reverse. */
  readonly orders?: readonly [usual: string, reversed: string];
  /** The column that has the `part` of `edit`, if it is not the first, and the name of what is edited, if it is not "Value". */
  readonly partColumn?: number;
  readonly edited?: string;
  readonly add: Addition;
  loader(ask: Ask, key: string, isReversed: boolean): PieceLoader<Cell[]>;
  /** `part` is a field, index or member. Left out where nothing can be changed in place. */
  edit?(key: string, part: string): Edit;
}

function pairs(flat: readonly string[]): string[][] {
  return flat.flatMap((item, index) => (index % 2 === 0 ? [[item, flat[index + 1] ?? '']] : []));
}

function fixed(columns: readonly string[], ...numeric: number[]): (rows: readonly Cell[][]) => Sheet {
  return (rows) => ({ columns, rows, numeric });
}

function scanning(command: string, rows: (items: string[]) => string[][]): RedisType['loader'] {
  return (ask, key) =>
    lookingAhead(async (cursor = '0', count) => {
      const [next, items] = await ask<Scanned>(command, key, cursor, 'COUNT', count);
      return { items: rows(items), next: next === '0' ? undefined : next };
    });
}

/**
 * For what is read by position, from `first` to `last`. Writes shift the positions, so that pieces from two moments would repeat or
 * miss rows. Each piece is therefore read from the start, as long as that fits into one reply. One row too many tells that there are more.
 */
function ranging(read: (first: number, last: number) => Promise<Cell[][]>): PieceLoader<Cell[]> {
  return async (cursor = '0', count) => {
    const end = Number(cursor) + count;
    const pieceFrom = async (first: number) => {
      const rows = await read(first, end);
      const next = rows.length > end - first ? String(end) : undefined;
      return { items: rows.slice(0, end - first), next, replaces: first === 0 };
    };
    return pieceFrom(0).catch((error: unknown) => {
      if (cursor === '0' || asApiError(error).code !== 'TOO_LARGE') throw error;
      return pieceFrom(Number(cursor));
    });
  };
}

/** Rows of rank, member and score. The highest score has rank 1. */
async function fromHighest(ask: Ask, key: string, first: number, last: number): Promise<string[][]> {
  const members = pairs(await ask<string[]>('ZRANGE', key, first, last, 'REV', 'WITHSCORES'));
  return members.map((pair, at) => [String(first + at + 1), ...pair]);
}

/** The length only chooses where to begin. The ranks come from the command that reads the members, so they hold if it has changed. */
async function fromLowest(ask: Ask, key: string, first: number, last: number): Promise<string[][]> {
  for (let margin = 0; ; margin = 2 * margin + last + 1) {
    const top = Math.max(0, (await ask<number>('ZCARD', key)) - 1 - last - margin);
    const rows = await fromHighest(ask, key, top, -1 - first);
    if (top === 0 || rows.length > last - first) return rows.reverse();
  }
}

export const TYPES: Readonly<Record<string, RedisType>> = {
  string: {
    lengthCommand: 'STRLEN',
    noun: 'byte',
    add: { fields: [VALUE], words: (key, { value = '' }) => ['SET', key, value, 'NX'] },
    loader:
      (ask, key) =>
      async (cursor = '0') => {
        const end = Number(cursor) + STRING_PIECE_BYTES;
        const bytes = await ask<string>('GETRANGE', key, cursor, end);
        const next = bytes.length > STRING_PIECE_BYTES ? String(end) : undefined;
        return { items: [[bytes.slice(0, STRING_PIECE_BYTES)]], next };
      },
    edit: (key) => ({ read: ['GET', key], write: (value) => ['SET', key, value, 'KEEPTTL'] }),
  },
  hash: {
    lengthCommand: 'HLEN',
    noun: 'field',
    sheet: fixed(['Field', 'Value']),
    add: { fields: [FIELD, VALUE], words: (key, { field = '', value = '' }) => ['HSETNX', key, field, value] },
    loader: scanning('HSCAN', pairs),
    edit: (key, field) => ({
      read: ['HGET', key, field],
      // WATCH does not notice a field that expires, and without FXX it would come back for ever.
      write: (value) => ['HSETEX', key, 'FXX', 'KEEPTTL', 'FIELDS', '1', field, value],
    }),
  },
  set: {
    lengthCommand: 'SCARD',
    noun: 'member',
    sheet: fixed(['Member']),
    add: { fields: [MEMBER], words: (key, { member = '' }) => ['SADD', key, member] },
    loader: scanning('SSCAN', (items) => items.map((item) => [item])),
  },
  list: {
    lengthCommand: 'LLEN',
    noun: 'element',
    sheet: fixed(['Index', 'Element'], 0),
    edited: 'Element',
    add: { fields: [VALUE], words: (key, { value = '' }) => ['RPUSH', key, value] },
    loader: (ask, key) =>
      ranging(async (first, last) =>
        (await ask<string[]>('LRANGE', key, first, last)).map((item, index) => [String(first + index), item]),
      ),
    edit: (key, index) => ({ read: ['LINDEX', key, index], write: (value) => ['LSET', key, index, value] }),
  },
  zset: {
    lengthCommand: 'ZCARD',
    noun: 'member',
    sheet: fixed(['Rank', 'Member', 'Score'], 0, 2),
    orders: ['Highest first', 'Lowest first'],
    partColumn: 1,
    edited: 'Score',
    add: {
      fields: [MEMBER, { name: 'score', label: 'Score' }],
      words: (key, { member = '', score = '' }) => ['ZADD', key, 'NX', score, member],
    },
    loader: (ask, key, isReversed) =>
      ranging((first, last) => (isReversed ? fromLowest : fromHighest)(ask, key, first, last)),
    edit: (key, member) => ({ read: ['ZSCORE', key, member], write: (score) => ['ZADD', key, score, member] }),
  },
  stream: {
    lengthCommand: 'XLEN',
    noun: 'message',
    sheet: streamSheet,
    orders: ['Newest first', 'Oldest first'],
    add: { fields: [FIELD, VALUE], words: (key, { field = '', value = '' }) => ['XADD', key, '*', field, value] },
    loader: (ask, key, isReversed) => async (cursor, count) => {
      const range = isReversed ? ['XRANGE', key, cursor ?? '-', '+'] : ['XREVRANGE', key, cursor ?? '+', '-'];
      const entries = await ask<[string, string[]][]>(...range, 'COUNT', count + 1);
      const items = entries.slice(0, count).map(([id, fields]) => [id, ...fields]);
      return { items, next: entries.length > count ? `(${items.at(-1)?.[0]}` : undefined };
    },
  },
  'ReJSON-RL': {
    title: 'JSON',
    lengthCommand: 'JSON.DEBUG MEMORY',
    noun: 'byte',
    add: { fields: [VALUE], words: (key, { value = '' }) => ['JSON.SET', key, '$', value, 'NX'] },
    loader: (ask, key) => async () => ({ items: [[await ask<string>('JSON.GET', key)]], next: undefined }),
    edit: (key) => ({ read: ['JSON.GET', key], write: (document) => ['JSON.SET', key, '$', document] }),
  },
};

export function typeTitle(name: string): string {
  return TYPES[name]?.title ?? name;
}
