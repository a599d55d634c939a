/** The replies of Redis that people read as tables. They come in RESP2, where only the command tells what a list means. */
import type { Cell, RedisValue } from '../../../src/admin/console-api.ts';
import { type Sheet, sheetOfRecords } from './sheet.ts';
import { streamSheet } from './stream-sheet.ts';

export interface ReplySheet extends Sheet {
  /** Of a search: how many documents match, also beyond its LIMIT. */
  readonly matches?: number;
  /** Of an aggregation that has more rows. */
  readonly cursor?: string;
}

type List = readonly RedisValue[];

const WITH_SCORES = /^Z((REV)?RANGE(BYSCORE)?|UNION|INTER|DIFF|RANDMEMBER)$/;

/** Undefined for a reply that is no table, or has no rows. */
export function replySheet(words: readonly string[], reply: RedisValue): ReplySheet | undefined {
  if (!isList(reply)) return undefined;
  const [command = '', ...rest] = words.map((word) => word.toUpperCase());
  const sheet = sheetOf(command, rest, reply);
  return sheet !== undefined && sheet.rows.length > 0 ? sheet : undefined;
}

function sheetOf(command: string, words: readonly string[], reply: List): ReplySheet | undefined {
  if (command === 'FT.SEARCH') return searchSheet(words.slice(2).includes('WITHSCORES'), reply);
  if (command === 'FT.AGGREGATE' || command === 'FT.CURSOR') return aggregateSheet(reply);
  if (command === 'XRANGE' || command === 'XREVRANGE')
    return streamSheet(reply.filter(isList).map((entry) => entry.flat().map(cellOf)));
  if (command === 'HGETALL') return { columns: ['Field', 'Value'], rows: groupsOf(2, reply.map(cellOf)) };
  if (WITH_SCORES.test(command) && words.slice(2).includes('WITHSCORES'))
    return { columns: ['Member', 'Score'], rows: groupsOf(2, reply.map(cellOf)), numeric: [1] };
  return undefined;
}

function searchSheet(asksForScores: boolean, [matches, ...hits]: List): ReplySheet {
  // The reply itself tells whether there is content, and with it whether WITHSCORES was an option or the name of a field.
  const contentAt = hits.findIndex(isList);
  const heads = (contentAt < 0 ? asksForScores : contentAt === 2) ? ['Key', 'Score'] : ['Key'];
  const records = groupsOf(heads.length + Number(contentAt >= 0), hits).map((hit) => hit.flat().map(cellOf));
  return { ...sheetOfRecords(heads, records), matches: Number(matches) };
}

function aggregateSheet(reply: List): ReplySheet | undefined {
  const [page, cursor = 0] = isList(reply[0]) ? reply : [reply];
  const records = (page as List).filter(isList);
  // The plain reply shows a long value within a list, which a cell cannot.
  if (records.some((record) => record.filter(isList).some(hasLongValue))) return undefined;
  const sheet = sheetOfRecords(
    [],
    records.map((record) => record.map(cellOf)),
  );
  return sheet.columns.length === 0 ? undefined : { ...sheet, ...(cursor !== 0 && { cursor: String(cursor) }) };
}

function cellOf(value: RedisValue): Cell {
  if (isList(value)) return value.map(cellOf).join('\n');
  if (typeof value !== 'object') return String(value);
  return value !== null && 'error' in value ? value.error : value;
}

function hasLongValue(value: RedisValue): boolean {
  return isList(value) ? value.some(hasLongValue) : typeof value === 'object' && value !== null && 'start' in value;
}

function isList(value: RedisValue | undefined): value is List {
  return Array.isArray(value);
}

function groupsOf<Item>(size: number, items: readonly Item[]): Item[][] {
  return Array.from({ length: Math.ceil(items.length / size) }, (_, at) => items.slice(at * size, (at + 1) * size));
}
