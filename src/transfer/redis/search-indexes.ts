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

export interface SearchIndex {
  readonly database: number;
  readonly command: readonly string[];
}

/** Those of the databases that the server's address names. A server without search has none. `warn` is told what the user may not read. */
export async function searchIndexesOf(server: RedisServer, warn: (line: string) => void): Promise<SearchIndex[]> {
  const info = String(
    await server.batch(0, [
      ['INFO', 'server'],
      ['INFO', 'cluster'],
    ]),
  );
  // Redis has indexes only in database 0, and lists those in every database.
  const count = info.includes('server_name:folkmoot') && !info.includes('cluster_enabled:1') ? DATABASE_COUNT : 1;
  const isDenied = (reply: RespValue | undefined, what: string): boolean => {
    const isSo = reply instanceof RespError && reply.prefix === 'NOPERM';
    if (isSo) warn(`warning: ${what} cannot be copied: ${reply.text}`);
    return isSo;
  };
  const indexes: SearchIndex[] = [];
  for (let database = 0; database < count; database += 1) {
    if (database !== (server.address.database ?? database)) continue;
    const [names] = await server.batch(database, [['FT._LIST']]);
    if (isDenied(names, 'search indexes') || !Array.isArray(names)) break;
    for (const name of names.map(String)) {
      const [reply] = await server.batch(database, [['FT.INFO', name]]);
      if (!isDenied(reply, indexLabel(name)) && Array.isArray(reply))
        indexes.push({ database, command: createCommand(name, reply) });
    }
  }
  return indexes;
}

export const indexLabel = (name: string): string => `the search index ${JSON.stringify(name)}`;

/** It may be repeated. Resolves with the reason when the database has no such index afterwards. */
export async function createIndex(to: Database, command: readonly string[]): Promise<string | undefined> {
  const [reply] = await to.server.batch(to.number, [[...command]]);
  if (!(reply instanceof RespError)) return undefined;
  const name = command[1] as string;
  const [info] = await to.server.batch(to.number, [['FT.INFO', name]]);
  if (!Array.isArray(info)) return reply.text;
  const existing = createCommand(name, info);
  return comparable(existing) === comparable(command) ? undefined : 'the target has another one of that name';
}

/** Servers differ in what they report of the options that change no result. */
function comparable(command: readonly string[]): string {
  return command.join('\0').replace(/\0LANGUAGE\0english|\0UNF/g, '');
}
