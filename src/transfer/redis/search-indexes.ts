/** The search indexes of a server, as the commands that make them. Redis tells no more of an index than FT.INFO does. */
import { RespError, type RespValue } from '../../clients/redis/resp-connection.ts';
import { DATABASE_COUNT } from '../../doors/redis/keys/databases.ts';
import type { Database } from './key-copier.ts';
import type { RedisServer } from './server.ts';

/** Of FT.INFO's `index_definition`, with the option of each. Those that the door lacks are passed on, so that it refuses them. */
const OPTIONS = { key_type: 'ON', filter: 'FILTER', default_language: 'LANGUAGE', default_score: 'SCORE' };
const VECTOR_OPTIONS = {
  data_type: 'TYPE',
  dim: 'DIM',
  distance_metric: 'DISTANCE_METRIC',
  M: 'M',
  ef_construction: 'EF_CONSTRUCTION',
};
/** Redis takes these only in this order, and last. */
const LAST_FLAGS = ['SORTABLE', 'UNF', 'NOINDEX'];

const listOf = (value: RespValue | undefined): RespValue[] => (Array.isArray(value) ? value : []);
const counted = (words: readonly RespValue[]): string[] => [words.length, ...words].map(String);

function pairsOf(value: RespValue | undefined): Map<string, RespValue> {
  const list = listOf(value);
  return new Map(list.flatMap((name, at) => (at % 2 === 0 ? [[String(name), list[at + 1] ?? null] as const] : [])));
}

function optionsOf(given: ReadonlyMap<string, RespValue>, names: Readonly<Record<string, string>>): string[] {
  return Object.entries(names).flatMap(([name, option]) => (given.has(name) ? [option, String(given.get(name))] : []));
}

function fieldArguments(attribute: RespValue): string[] {
  const [, identifier = '', , name = '', , type = '', ...rest] = listOf(attribute).map(String);
  const head = [identifier, 'AS', name, type];
  if (type === 'VECTOR') {
    const given = pairsOf(rest);
    const flags = rest.filter((word) => word === 'INDEXMISSING');
    return [...head, String(given.get('algorithm')), ...counted(optionsOf(given, VECTOR_OPTIONS)), ...flags];
  }
  const option = rest[0] === 'SEPARATOR' || rest[0] === 'WEIGHT' ? rest.splice(0, 2) : [];
  const flags = rest.sort().sort((a, b) => LAST_FLAGS.indexOf(a) - LAST_FLAGS.indexOf(b));
  // Redis reports UNF wherever it changes nothing.
  const needsUnf = type === 'TEXT' || (type === 'TAG' && !flags.includes('CASESENSITIVE'));
  return [...head, ...(option[1] ? option : []), ...flags.filter((flag) => flag !== 'UNF' || needsUnf)];
}

/** From the reply of FT.INFO in RESP2. */
export function createCommand(name: string, reply: RespValue): string[] {
  const info = pairsOf(reply);
  const definition = pairsOf(info.get('index_definition'));
  const stopWords = listOf(info.get('stopwords_list')).map(String).sort();
  return [
    ...['FT.CREATE', name, ...optionsOf(definition, OPTIONS)],
    ...['PREFIX', ...counted(listOf(definition.get('prefixes')))],
    ...(info.has('stopwords_list') ? ['STOPWORDS', ...counted(stopWords)] : []),
    ...['SCHEMA', ...listOf(info.get('attributes')).flatMap(fieldArguments)],
  ];
}

async function commandOf({ server, number }: Database, name: string): Promise<string[] | undefined> {
  const [reply = null] = await server.batch(number, [['FT.INFO', name]]);
  return reply instanceof RespError ? undefined : createCommand(name, reply);
}

export interface SearchIndex {
  readonly database: number;
  readonly command: readonly string[];
}

/** Those of the databases that the server's address names. A server without search has none. */
export async function searchIndexesOf(server: RedisServer): Promise<SearchIndex[]> {
  const [info] = await server.batch(0, [['INFO', 'server']]);
  // Redis has indexes only in database 0, and lists those in every database.
  const count = String(info).includes('server_name:folkmoot') ? DATABASE_COUNT : 1;
  const indexes: SearchIndex[] = [];
  for (let number = 0; number < count; number += 1) {
    if (number !== (server.address.database ?? number)) continue;
    const [names] = await server.batch(number, [['FT._LIST']]);
    for (const name of listOf(names)) {
      const command = await commandOf({ server, number }, String(name));
      if (command !== undefined) indexes.push({ database: number, command });
    }
    if (!Array.isArray(names)) break;
  }
  return indexes;
}

export const indexLabel = (command: readonly string[]): string => `the search index ${JSON.stringify(command[1])}`;

/** It may be repeated. Resolves with the reason when the database has no such index afterwards. */
export async function createIndex(to: Database, command: readonly string[]): Promise<string | undefined> {
  const [reply] = await to.server.batch(to.number, [[...command]]);
  if (!(reply instanceof RespError)) return undefined;
  const existing = await commandOf(to, command[1] as string);
  if (existing === undefined) return reply.text;
  return comparable(existing) === comparable(command) ? undefined : 'the target has another one of that name';
}

/** Servers differ in what they report of the options that change no result. */
function comparable(command: readonly string[]): string {
  return command.join('\0').replace(/\0LANGUAGE\0english|\0UNF/g, '');
}
