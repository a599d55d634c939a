/** The keys, search indexes and functions of all Redis databases. Keys that are as they were stay untouched, and so do their waiters. */
import { readFileSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { FolkmootError } from '../../base/errors.ts';
import { RespError, type RespValue } from '../../clients/redis/resp-connection.ts';
import { LOCAL_SUPERUSERS } from '../../cluster/access/first-users.ts';
import { DATABASE_COUNT } from '../../doors/redis/keys/databases.ts';
import { describeIndex, type SearchIndex } from '../../transfer/redis/search-indexes.ts';
import { ANY_DATABASE, RedisServer } from '../../transfer/redis/server.ts';
import type { DoorData, Visit } from './door-data.ts';

interface Value {
  readonly dump: string;
  /** 0 for none, as RESTORE takes it. */
  readonly ttl_ms: number;
}

type Index = Pick<SearchIndex, 'database' | 'name' | 'command' | 'aliases'>;

interface Contents {
  readonly databases: readonly ReadonlyMap<string, Value>[];
  readonly indexes: readonly Index[];
  readonly functions: string;
}

export async function readRedis(visit: Visit): Promise<DoorData> {
  const saved = await contentsOf(await connect(visit));
  return {
    async prepare(later) {
      const server = await connect(later);
      const now = await contentsOf(server, saved);
      return async () => {
        for (const database of saved.databases.keys()) await send(server, database, changesOf(database, saved, now));
        if (now.functions !== saved.functions)
          await send(server, ANY_DATABASE, [['FUNCTION', 'RESTORE', saved.functions, 'FLUSH']]);
      };
    },
  };
}

/** The commands that turn a database of `now` into that of `saved`. */
function changesOf(database: number, saved: Contents, now: Contents): string[][] {
  const [wanted, found] = [saved, now].map(({ databases }) => databases[database] ?? new Map<string, Value>()) as [
    ReadonlyMap<string, Value>,
    ReadonlyMap<string, Value>,
  ];
  const onlyIn = (one: Contents, other: Contents): Index[] =>
    one.indexes.filter(
      (index) => index.database === database && !other.indexes.some((each) => isDeepStrictEqual(each, index)),
    );
  // A key with a time to live gets that time anew, so that it does not expire in the middle of a suite.
  const stale = [...wanted].filter(([key, value]) => value.ttl_ms > 0 || !isDeepStrictEqual(value, found.get(key)));
  return [
    ...onlyIn(now, saved).map(({ name }) => ['FT.DROPINDEX', name]),
    ...[...found.keys()].filter((key) => !wanted.has(key)).map((key) => ['UNLINK', key]),
    ...stale.map(([key, { ttl_ms, dump }]) => ['RESTORE', key, String(ttl_ms), dump, 'REPLACE']),
    ...onlyIn(saved, now).flatMap(({ name, command, aliases }) => [
      [...command],
      ...aliases.map((alias) => ['FT.ALIASUPDATE', alias, name]),
    ]),
  ];
}

/** With `saved`, the values of other keys than its own are left unread. */
async function contentsOf(server: RedisServer, saved?: Contents): Promise<Contents> {
  const names = await askAll(server, () => [['KEYS', '*'], ['FT._LIST']]);
  const [keys, indexes] = [0, 1].map((at) => names.map((replies) => (replies[at] as RespValue[]).map(String))) as [
    string[][],
    string[][],
  ];
  const keysToRead = keys.map((all, database) => all.filter((key) => saved?.databases[database]?.has(key) ?? true));
  const about = (subjects: string[][], commands: readonly string[]): Promise<RespValue[][]> =>
    askAll(server, (database) =>
      (subjects[database] ?? []).flatMap((name) => commands.map((command) => [command, name])),
    );
  const [values, details, functions] = await Promise.all([
    about(keysToRead, ['DUMP', 'PTTL']),
    about(indexes, ['FT.INFO', 'FT.ALIASLIST']),
    server.ask(ANY_DATABASE, 'FUNCTION', 'DUMP'),
  ]);
  return {
    databases: keys.map((all, database) => valuesOf(all, keysToRead[database] ?? [], values[database] ?? [])),
    indexes: indexes.flatMap((all, database) =>
      all.map((name, at) => {
        const { command, aliases } = describeIndex(name, details[database]?.slice(2 * at, 2 * at + 2) ?? [], true);
        return { database, name, command, aliases };
      }),
    ),
    functions: String(functions),
  };
}

/** `replies`: of DUMP and PTTL for each key of `read`. */
function valuesOf(keys: readonly string[], read: readonly string[], replies: readonly RespValue[]): Map<string, Value> {
  const values = new Map(keys.map((key) => [key, { dump: '', ttl_ms: 0 }]));
  for (const [at, key] of read.entries()) {
    const [dump, ttl_ms] = [replies[2 * at], Number(replies[2 * at + 1])];
    const hasExpired = dump === null || ttl_ms === -2;
    if (hasExpired) values.delete(key);
    else values.set(key, { dump: String(dump), ttl_ms: ttl_ms === -1 ? 0 : Math.max(1, ttl_ms) });
  }
  return values;
}

/** Reads of all databases in one pipeline, since a round trip for each was the longest part of a restore. Resolves with the replies by database. */
async function askAll(server: RedisServer, questionsOf: (database: number) => string[][]): Promise<RespValue[][]> {
  const lists = Array.from({ length: DATABASE_COUNT }, (_, database) => {
    const questions = questionsOf(database);
    return questions.length === 0 ? [] : [['SELECT', String(database)], ...questions];
  });
  const replies = await send(server, ANY_DATABASE, lists.flat());
  return lists.map(({ length }) => replies.splice(0, length).slice(1));
}

async function send(server: RedisServer, database: number, commands: readonly string[][]): Promise<RespValue[]> {
  if (commands.length === 0) return [];
  const replies = await server.batch(database, commands);
  for (const [at, reply] of replies.entries()) {
    if (!(reply instanceof RespError)) continue;
    const text = `the Redis door refuses ${commands[at]?.slice(0, 2).join(' ')}: ${reply.text}`;
    throw new FolkmootError('CONFLICT', text, 'Undo the setting or rule that causes this, and try again.');
  }
  return replies;
}

/** As a superuser, since a test may have restricted the default user. A cluster without logins has no users. */
async function connect({ address: { host, ports }, ca, closeLater }: Visit): Promise<RedisServer> {
  const tls = ca === undefined ? { isTls: false } : { isTls: true, ca: readFileSync(ca) };
  const open = (login: string[]): RedisServer =>
    closeLater(new RedisServer({ host, port: ports.redisSingle, ...tls, login, database: undefined }));
  const server = open([LOCAL_SUPERUSERS[0], LOCAL_SUPERUSERS[0]]);
  return server.ask(ANY_DATABASE, 'PING').then(
    () => server,
    () => open([]),
  );
}
