/**
 * Each Redis command that touches data, in the forms that ask for the most. `@name` is a key of `loadHugeKeys`, which all share a slot, and
 * `a|b` stands for a line with each. `N` is more than any collection has. The lines that destroy data come last.
 */
import type { RespConnection, RespValue } from '../../src/clients/redis/resp-connection.ts';

const LINES = `
GET|STRLEN|DIGEST|BITCOUNT|GETEX|INCR|DECR|DUMP|PFCOUNT @string
GETRANGE|SUBSTR @string 0 -1
INCRBY|DECRBY|INCRBYFLOAT|APPEND|GETBIT|BITPOS|SETNX|DELIFEQ|PFADD @string 1
INCREX @string
SETBIT|SETRANGE @string 7 1
BITFIELD|BITFIELD_RO @string GET u8 0
BITOP AND|OR|XOR @to @string @string
BITOP NOT @to @string
PFMERGE @to @string
PFDEBUG GETREG @string
LCS @string @string
LCS @medium @medium
DELEX @string IFEQ|IFDEQ 0123456789abcdef
SET @string v NX GET
SET @string v IFEQ w
MSETNX @string v
MSETEX 1 @string v NX
MGET @string @string
MGET MEDIUM_KEYS
MGET SPREAD_KEYS
EXISTS|TOUCH SPREAD_KEYS
JSON.MGET JSON_KEYS $
TYPE|TTL|PTTL|EXPIRETIME|PEXPIRETIME|PERSIST|DUMP|WATCH @list|@numbers|@set|@hash|@zset|@stream|@json
UNWATCH
EXPIRE|PEXPIRE|EXPIREAT|PEXPIREAT @string|@list|@hash 9000000000000
OBJECT ENCODING|FREQ|IDLETIME|REFCOUNT @list|@set
MEMORY USAGE @list|@set|@hash|@zset|@stream|@json|@string SAMPLES 0
DEBUG OBJECT @list|@string
COPY @string|@list|@numbers|@set|@hash|@zset|@stream|@json @to REPLACE
MOVE @list|@set|@hash|@zset|@stream|@string 1
RENAMENX @list @set
RESTORE|MRESTORE @to 0 nothing
SORT|SORT_RO @numbers LIMIT 0 10
SORT @list|@set|@zset ALPHA
SORT @list BY nosort STORE @to
SORT @numbers BY nosort LIMIT 0 1000 GET @medium
KEYS *
SCAN 0 COUNT N
SCAN 0 COUNT N MATCH nothing*
CLUSTERSCAN 0 COUNT N
RANDOMKEY
DBSIZE
LOLWUT
CLUSTER COUNTKEYSINSLOT SLOT
CLUSTER GETKEYSINSLOT SLOT N
LRANGE @list|@numbers 0 -1
LLEN @list
LINDEX @list 1000
LPOS @numbers 1 COUNT 0
LINSERT @list BEFORE nothing v
LSET @list 5 v
LPUSH|RPUSH|LPUSHX|RPUSHX @list v
LPOP|RPOP @list|@numbers N
LMPOP 1 @list LEFT COUNT N
BLMPOP 1 1 @list LEFT COUNT N
BLPOP|BRPOP @list 1
LMOVE @list @list LEFT RIGHT
BLMOVE @list @list LEFT RIGHT 1
RPOPLPUSH @list @list
BRPOPLPUSH @list @list 1
LREM @numbers 0 1
SMEMBERS|SCARD @set
SADD|SREM|SISMEMBER|SMISMEMBER @set v
SMOVE @set @other v
SUNION|SINTER|SDIFF @set @set
SDIFF @set @other
SUNIONSTORE|SINTERSTORE @to @set @set
SDIFFSTORE @to @set @other
SINTERCARD 2 @set @set
SSCAN @set 0 COUNT N
SRANDMEMBER @set N|-N|20000
SPOP @set 20000|N
HGETALL|HKEYS|HVALS|HLEN @hash
HGET|HEXISTS|HSTRLEN|HDEL @hash f
HMGET @hash FIELDS_OF_ALL
HSET|HMSET|HSETNX|HINCRBY|HINCRBYFLOAT @hash f 1
HEXPIRE|HPEXPIRE @hash 100000000 FIELDS 1 f
HEXPIREAT|HPEXPIREAT @hash 9000000000 FIELDS 1 f
HTTL|HPTTL|HEXPIRETIME|HPEXPIRETIME|HPERSIST|HGETDEL @hash FIELDS 1 f
HGETEX|HGETDEL @hash FIELDS COUNT_OF_ALL FIELDS_OF_ALL
HSETEX @hash FIELDS 1 f v
HSCAN @hash 0 COUNT N
HRANDFIELD @hash N|-N WITHVALUES
ZCARD @zset
ZADD|ZINCRBY @zset 1 v
ZSCORE|ZMSCORE|ZRANK|ZREVRANK|ZREM @zset v
ZRANGE|ZREVRANGE @zset 0 -1 WITHSCORES
ZRANGEBYSCORE|ZCOUNT @zset -inf +inf
ZREVRANGEBYSCORE @zset +inf -inf
ZRANGEBYLEX|ZLEXCOUNT @zset - +
ZREVRANGEBYLEX @zset + -
ZRANGESTORE @to @zset 0 -1
ZUNION|ZINTER|ZINTERCARD 2 @zset @zset
ZDIFF 2 @zset @other
ZUNIONSTORE|ZINTERSTORE @to 2 @zset @zset
ZDIFFSTORE @to 2 @zset @other
ZSCAN @zset 0 COUNT N
ZRANDMEMBER @zset N|-N WITHSCORES
ZPOPMIN|ZPOPMAX @zset N
ZMPOP 1 @zset MIN COUNT N
BZMPOP 1 1 @zset MIN COUNT N
BZPOPMIN|BZPOPMAX @zset 1
GEOADD @zset 10 50 here
GEODIST|GEOHASH|GEOPOS @zset here here
GEOSEARCH @zset FROMLONLAT 10 50 BYRADIUS 500 km ASC WITHDIST
GEOSEARCH @zset FROMLONLAT 10 50 BYRADIUS 500 km ASC COUNT 10|N
GEOSEARCHSTORE @to @zset FROMLONLAT 10 50 BYRADIUS 500 km
GEORADIUS|GEORADIUS_RO @zset 10 50 500 km
GEORADIUSBYMEMBER|GEORADIUSBYMEMBER_RO @zset here 500 km
XLEN @stream
XADD @stream * f v
XRANGE @stream - +
XREVRANGE @stream + -
XREAD STREAMS @stream 0
XREAD COUNT 4000 STREAMS @stream @stream @stream @stream @stream @stream @stream @stream 0 0 0 0 0 0 0 0
XGROUP CREATE @stream new 0
XGROUP CREATECONSUMER @stream new c
XREADGROUP GROUP new c STREAMS @stream >
XREADGROUP GROUP group c STREAMS @stream 0
XREADGROUP GROUP group d CLAIM 0 STREAMS @stream >
XPENDING @stream group
XPENDING @stream group - + N
XCLAIM @stream group d 0 IDS_OF_ALL
XAUTOCLAIM @stream group d 0 0 COUNT N
XNACK @stream group FAIL IDS 1 1-0
XINFO STREAM @stream FULL COUNT 0
XINFO GROUPS @stream
XINFO CONSUMERS @stream group
XGROUP SETID @stream new 0
XSETID @stream 9999999999999-0
XCFGSET @stream IDMP-MAXSIZE 10
XACK @stream group 1-0
XDEL @stream 2-0
XDELEX @stream IDS 1 3-0
XACKDEL @stream group IDS 1 4-0
JSON.GET @json $..* $..* $..* $..*
JSON.GET @json INDENT PADDING $
JSON.GET|JSON.RESP|JSON.TYPE|JSON.STRLEN|JSON.OBJLEN|JSON.OBJKEYS|JSON.ARRLEN|JSON.TOGGLE @json $|$..*
JSON.DEBUG MEMORY @json
JSON.ARRINDEX|JSON.ARRAPPEND|JSON.NUMINCRBY|JSON.NUMMULTBY @json $..* 1
JSON.ARRINSERT @json $ 0 1
JSON.STRAPPEND @json $..* QUOTED_PADDING
JSON.SET|JSON.MERGE|JSON.MSET @json $[*] QUOTED_PADDING
JSON.ARRPOP @json $
EVAL|EVAL_RO return(redis.call('LRANGE',KEYS[1],0,-1)) 1 @list|@numbers
EVAL local(t)={}for(i)=1,1e9(do)t[i]=redis.call('GET',KEYS[1])..i(end) 1 @medium
EVAL for(i)=1,1000(do)redis.call('SET',KEYS[2]..i,redis.call('GET',KEYS[1]))(end) 2 @medium @to
EVALSHA|EVALSHA_RO SHA 1 @list
FCALL|FCALL_RO everything 1 @list
FT.SEARCH index * LIMIT 0 1000000
FT.SEARCH index * SORTBY text LIMIT 0 10
FT.SEARCH index * NOCONTENT LIMIT 0 1000000
FT.AGGREGATE index * LOAD *
FT.AGGREGATE index * LOAD * GROUPBY 1 @@text
FT.AGGREGATE index * LOAD * WITHCURSOR COUNT 1000000
FT.TAGVALS index tag
FT.INFO index
LTRIM @list|@numbers 1 1
ZREMRANGEBYRANK @zset 0 1000
ZREMRANGEBYLEX @zset - [0
ZREMRANGEBYSCORE @zset -inf +inf
XGROUP DELCONSUMER @stream group c
XTRIM @stream MAXLEN 1 DELREF
XGROUP DESTROY @stream group
JSON.ARRTRIM @json $ 0 1000
JSON.CLEAR|JSON.DEL|JSON.FORGET @json $..*
GETSET @string v
GETDEL @string
RENAME @string @renamed
SETEX|PSETEX @renamed 100000 v
MSET @set v
DEL|UNLINK @hash SPREAD_KEYS
FT.DROPINDEX index DD
SWAPDB 0 1
FLUSHDB|FLUSHALL
`;

const combinations = ([word, ...rest]: readonly string[]): string[][] =>
  word === undefined ? [[]] : word.split('|').flatMap((each) => combinations(rest).map((tail) => [each, ...tail]));

export const GREEDY_COMMANDS = LINES.trim()
  .split('\n')
  .flatMap((line) => combinations(line.split(' ')));

const TAG = '{huge}';
const BATCH = 100;
const ELEMENT_BYTES = 10_000;
/** A string or document can be no longer. */
const LONGEST_ELEMENTS = 3_000;
const listOf = <T>(length: number, make: (at: number) => T): T[] => Array.from({ length }, (_, at) => make(at));
const elementOf = (at: number): string => String(at).padEnd(ELEMENT_BYTES, '.');

/** Each collection and the keys have about `bytes`. Returns what makes the words of a line a command. */
export async function loadHugeKeys(client: RespConnection, bytes: number): Promise<(words: string[]) => string[]> {
  const send = async (...words: readonly (string | number)[]): Promise<RespValue> => {
    const reply = await client.send(...words.map(String));
    if (reply instanceof Object && 'text' in reply) throw new Error(`${words[0]}: ${reply.text}`);
    return reply;
  };
  const count = Math.ceil(bytes / ELEMENT_BYTES / BATCH) * BATCH;
  await send('FT.CREATE', 'index', 'PREFIX', 1, 'document:', 'SCHEMA', 'text', 'TAG', 'NOINDEX', 'tag', 'TAG');
  await send('XGROUP', 'CREATE', `${TAG}stream`, 'group', 0, 'MKSTREAM');
  await send('JSON.SET', `${TAG}json`, '$', '[]');
  for (let first = 0; first < count; first += BATCH) {
    const elements = listOf(BATCH, (at) => elementOf(first + at));
    await Promise.all([
      first < LONGEST_ELEMENTS && send('APPEND', `${TAG}string`, elements.join('')),
      send('RPUSH', `${TAG}list`, ...elements),
      send('RPUSH', `${TAG}numbers`, ...listOf(100 * BATCH, (at) => (at % 2 === 0 ? 1 : first * 100 + at))),
      send('SADD', `${TAG}set`, ...elements),
      send('HSET', `${TAG}hash`, ...elements.flatMap((element, at) => [first + at, element])),
      send('GEOADD', `${TAG}zset`, ...elements.flatMap((element, at) => [10 + (first + at) / count, 50, element])),
      ...elements.map((element, at) => send('XADD', `${TAG}stream`, `${first + at + 1}-0`, 'f', element)),
      send('XREADGROUP', 'GROUP', 'group', 'c', 'STREAMS', `${TAG}stream`, '>'),
      // Half of the long names share the slot.
      ...elements.map((element, at) =>
        send('HSET', `document:${at % 2 === 0 ? TAG : ''}${element}`, 'text', element, 'tag', first + at),
      ),
      first < LONGEST_ELEMENTS &&
        send('JSON.ARRAPPEND', `${TAG}json`, '$', ...elements.map((element) => `"${element}"`)),
    ]);
  }
  const megabyte = 'x'.repeat(1e6);
  const spread = listOf(Math.ceil(bytes / 1e6), (at) => `spread:${at}`);
  for (const key of [`${TAG}medium`, ...spread]) await send('SET', key, megabyte);
  await send('JSON.SET', 'document', '$', `"${megabyte}"`);
  const script = "return redis.call('LRANGE', KEYS[1], 0, -1)";
  const registration = `function_name='everything', flags={'no-writes'}, callback=function(KEYS) ${script} end`;
  await send('FUNCTION', 'LOAD', `#!lua name=greedy\nredis.register_function{${registration}}`);
  const named: Record<string, readonly (string | number)[]> = {
    N: [5_000_000],
    '-N': [-5_000_000],
    SHA: [String(await send('SCRIPT', 'LOAD', script))],
    SLOT: [String(await send('CLUSTER', 'KEYSLOT', TAG))],
    PADDING: [' '.repeat(100_000)],
    QUOTED_PADDING: [`"${' '.repeat(100_000)}"`],
    MEDIUM_KEYS: spread.map(() => `${TAG}medium`),
    SPREAD_KEYS: spread,
    JSON_KEYS: spread.map(() => 'document'),
    COUNT_OF_ALL: [count],
    FIELDS_OF_ALL: listOf(count, (at) => at),
    IDS_OF_ALL: listOf(count, (at) => `${at + 1}-0`),
  };
  // The scripts have brackets where a line cannot have spaces.
  const expanded = (word: string): string =>
    word.replace(/^@@|^@/, (at) => (at === '@' ? TAG : '@')).replace(/\((i|t|do|end)\)/g, ' $1 ');
  return (words) => words.flatMap((word) => named[word]?.map(String) ?? expanded(word));
}
