/** The search indexes of a server, as the commands that make them. Redis tells no more of an index than FT.INFO does. */
import { RespError, type RespValue } from '../../clients/redis/resp-connection.ts';
import { DATABASE_COUNT } from '../../doors/redis/keys/databases.ts';
import type { Database } from './key-copier.ts';
import { ANY_DATABASE, type RedisServer } from './server.ts';

/**
 * The entries of FT.INFO's `index_definition` whose option has another name. Every other entry is passed on in capitals, so that the
 * door refuses what it lacks.
 */
const OPTIONS: Readonly<Record<string, string>> = {
  key_type: 'ON',
  default_language: 'LANGUAGE',
  default_score: 'SCORE',
};
/** Old releases of Redis report these values for an index that was made without the option. */
const DEFAULTS: Readonly<Record<string, string>> = {
  language_field: '__language',
  score_field: '__score',
};
/** These change neither what a search finds nor its order. */
const NEEDLESS = ['indexes_all', 'payload_field'];
const VECTOR_OPTIONS = {
  data_type: 'TYPE',
  dim: 'DIM',
  distance_metric: 'DISTANCE_METRIC',
  approximate: 'APPROXIMATE',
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

function definitionArguments(definition: ReadonlyMap<string, RespValue>): string[] {
  const given = [...definition].filter(
    ([name, value]) => name !== 'prefixes' && !NEEDLESS.includes(name) && value !== DEFAULTS[name],
  );
  const options = given.flatMap(([name, value]) => [OPTIONS[name] ?? name.toUpperCase(), String(value)]);
  return [...options, 'PREFIX', ...counted(listOf(definition.get('prefixes')))];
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
    ...['FT.CREATE', name, ...definitionArguments(definition), ...listOf(info.get('index_options')).map(String)],
    ...(info.has('stopwords_list') ? ['STOPWORDS', ...counted(stopWords)] : []),
    ...['SCHEMA', ...listOf(info.get('attributes')).flatMap(fieldArguments)],
  ];
}

export interface SearchIndex {
  readonly database: number;
  readonly name: string;
  readonly command: readonly string[];
  readonly documents: number;
  /** How often the server could not index a key. */
  readonly failures: number;
  readonly aliases: readonly string[];
  readonly hasSynonyms: boolean;
  /** What the index may have without the server telling it. */
  readonly unknowns: readonly string[];
}

/** From the replies of FT.INFO, FT.ALIASLIST and FT.SYNDUMP. A Folkmoot has nothing that it does not tell. */
export function describeIndex(
  name: string,
  [info = null, aliases, synonyms]: readonly RespValue[],
  isFolkmoot: boolean,
): Omit<SearchIndex, 'database'> {
  const command = createCommand(name, info);
  const isDenied = aliases instanceof RespError && aliases.prefix === 'NOPERM';
  const hidesWords = !isFolkmoot && command.includes('TEXT');
  const unknowns = [
    ...(!Array.isArray(aliases) && (isDenied || !isFolkmoot) ? ['aliases'] : []),
    ...(hidesWords && !Array.isArray(synonyms) ? ['synonyms'] : []),
    ...(hidesWords ? ['PHONETIC fields'] : []),
  ];
  const documents = Number(pairsOf(info).get('num_docs'));
  return {
    name,
    command,
    documents,
    failures: Number(pairsOf(info).get('hash_indexing_failures') ?? 0),
    aliases: listOf(aliases).map(String),
    hasSynonyms: listOf(synonyms).length > 0,
    unknowns,
  };
}

/** Those of the databases that the server's address names. A server without search has none. `warn` is told what the user may not read. */
export async function searchIndexesOf(server: RedisServer, warn: (line: string) => void): Promise<SearchIndex[]> {
  const info = String(
    await server.batch(ANY_DATABASE, [
      ['INFO', 'server'],
      ['INFO', 'cluster'],
    ]),
  );
  const isFolkmoot = info.includes('server_name:folkmoot');
  // Redis has indexes only in database 0, and lists those in every database.
  const count = isFolkmoot && !info.includes('cluster_enabled:1') ? DATABASE_COUNT : 1;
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
      const questions = ['FT.INFO', 'FT.ALIASLIST', 'FT.SYNDUMP'].map((command) => [command, name]);
      const replies = await server.batch(database, questions);
      if (!isDenied(replies[0], indexLabel(name)) && Array.isArray(replies[0]))
        indexes.push({ database, ...describeIndex(name, replies, isFolkmoot) });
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
  if (pairsOf(info).get('index_name') !== name) return 'the target has an alias of that name';
  const existing = createCommand(name, info);
  return comparable(existing) === comparable(command) ? undefined : 'the target has another one of that name';
}

/** As `createIndex`. An alias of that name is moved. */
export async function createAlias(to: Database, alias: string, index: string): Promise<string | undefined> {
  const [reply] = await to.server.batch(to.number, [['FT.ALIASUPDATE', alias, index]]);
  return reply instanceof RespError ? reply.text : undefined;
}

/** What the user should know of an index. A loss is certain, and makes the import fail. */
export interface Finding {
  readonly isLoss: boolean;
  readonly text: string;
}

/** What a copy of the index lacks, or may lack. */
export function omissionsOf({ name, hasSynonyms, unknowns }: Omit<SearchIndex, 'database'>): Finding[] {
  const label = indexLabel(name);
  const doubt = `the source does not tell whether ${label} has ${unknowns.join(' or ')}; if so, they are not copied`;
  return [
    ...(hasSynonyms ? [{ isLoss: true, text: `the synonyms of ${label}` }] : []),
    ...(unknowns.length > 0 ? [{ isLoss: false, text: doubt }] : []),
  ];
}

/** `targetInfo` is the reply of FT.INFO. Counts also differ by keys that expire or that only the target has, which is no loss. */
export function compareCounts(
  { name, documents, failures }: Pick<SearchIndex, 'name' | 'documents' | 'failures'>,
  targetInfo: RespValue | undefined,
): Finding[] {
  if (targetInfo instanceof RespError)
    return [{ isLoss: false, text: `the documents of ${indexLabel(name)} cannot be counted: ${targetInfo.text}` }];
  const info = pairsOf(targetInfo);
  const [found, unfit] = [Number(info.get('num_docs')), Number(info.get('hash_indexing_failures'))];
  if (found === documents) return [];
  const text = `${indexLabel(name)} has ${documents} documents in the source and ${found} in the target`;
  if (found < documents && unfit > 0)
    return [{ isLoss: unfit > failures, text: `${text}, which cannot index the values of ${unfit} keys` }];
  return [{ isLoss: false, text }];
}

/** Servers differ in what they report of the options that change no result. */
function comparable(command: readonly string[]): string {
  return command.join('\0').replace(/\0LANGUAGE\0english|\0(UNF|NOOFFSETS|NOHL|NOFIELDS|NOFREQS|MAXTEXTFIELDS)/g, '');
}
