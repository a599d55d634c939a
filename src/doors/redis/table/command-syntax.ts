/**
 * The arguments of all commands, in the notation of manuals: `[optional]`, `(one|other)`, `repeated...`, words in
 * capitals. COMMAND DOCS (command-arguments.ts) and HELP are made from it. Commands without arguments are left out.
 */
const EXPIRY = 'EX seconds|PX milliseconds|EXAT unix-time|PXAT unix-time-ms';
const WHEN = '[NX|XX|GT|LT]';
const FIELDS = 'FIELDS numfields field...';
const SCAN = 'cursor [MATCH pattern] [COUNT count]';
const LIMIT = '[LIMIT offset count]';
const SIDE = '(LEFT|RIGHT)';
const KEYS = 'numkeys key...';
const COMBINE = `${KEYS} [WEIGHTS weight...] [AGGREGATE (SUM|MIN|MAX|COUNT)]`;
const SORT = `key [BY pattern] ${LIMIT} [GET pattern]... [ASC|DESC] [ALPHA]`;
const UNIT = '(M|KM|FT|MI)';
const NEAREST = '[ASC|DESC] [COUNT count [ANY]]';
const WITH = '[WITHCOORD] [WITHDIST] [WITHHASH]';
const RADIUS = `radius ${UNIT} ${NEAREST} ${WITH}`;
const AREA = `(FROMMEMBER member|FROMLONLAT longitude latitude) (BYRADIUS radius ${UNIT}|BYBOX width height ${UNIT}) ${NEAREST}`;
const TRIM = '(MAXLEN|MINID) [=|~] threshold [LIMIT count]';
const COMPARISON = 'IFEQ expected|IFNE expected|IFDEQ digest|IFDNE digest';
const REFERENCES = '[KEEPREF|DELREF|ACKED]';
const CALL = 'numkeys [key...] [argument...]';

const TABLE = `
ft.create: index [ON (HASH|JSON)] [PREFIX count prefix...] [STOPWORDS count [word...]] SCHEMA field type [option...]
ft.search: index query [NOCONTENT] [VERBATIM] [INKEYS count key...] [RETURN count name...] [SORTBY field [ASC|DESC]] ${LIMIT} [PARAMS count argument...] [TIMEOUT milliseconds] [DIALECT dialect]
ft.info: index
ft.dropindex: index [DD]
ft.aggregate: index query [VERBATIM] [ADDSCORES] [SCORER scorer] [LOAD count name...] [APPLY expression AS name]... [FILTER expression]... [GROUPBY count [property...] [REDUCE function count [argument...] [AS name]]...]... [SORTBY count argument... [MAX count]] ${LIMIT} [WITHCURSOR [COUNT count] [MAXIDLE milliseconds]] [PARAMS count argument...] [TIMEOUT milliseconds] [DIALECT dialect]
ft.cursor: (READ|DEL) index cursor [COUNT count]
ft.tagvals: index field
ft.aliasadd: alias index
ft.aliasupdate: alias index
ft.aliasdel: alias
ft.aliaslist: index
get getdel digest strlen incr decr type dump ttl pttl expiretime pexpiretime persist hgetall hkeys hvals hlen llen scard: key
smembers zcard xlen xinfo|groups object|encoding object|freq object|idletime object|refcount debug|object: key
del unlink exists touch mget watch sinter sunion sdiff pfcount: key...
append getset setnx delifeq: key value
set: key value [NX|XX|${COMPARISON}] [GET] [${EXPIRY}|KEEPTTL]
delex: key [${COMPARISON}]
getex: key [${EXPIRY}|PERSIST]
setex: key seconds value
psetex: key milliseconds value
mset msetnx: (key value)...
msetex: numkeys (key value)... [NX|XX] [${EXPIRY}|KEEPTTL]
incrby decrby: key amount
incrbyfloat: key increment
increx: key [BYINT amount|BYFLOAT increment] [LBOUND min] [UBOUND max] [SATURATE] [${EXPIRY}|PERSIST] [ENX]
getrange substr lrange ltrim zremrangebyrank: key start stop
setrange: key offset value
json.set: key path value [NX|XX]
json.get: key [INDENT indent] [NEWLINE newline] [SPACE space] [path...]
json.merge json.numincrby json.nummultby: key path value
json.mset: (key path value)...
json.mget: key... path
json.del json.forget json.clear json.type json.strlen json.arrlen json.objlen json.objkeys json.resp json.debug|memory: key [path]
json.toggle: key path
json.strappend: key [path] value
json.arrappend: key path value...
json.arrinsert: key path index value...
json.arrindex: key path value [start [stop]]
json.arrpop: key [path [index]]
json.arrtrim: key path start stop
lcs: key other-key [LEN] [IDX] [MINMATCHLEN length] [WITHMATCHLEN]
getbit: key offset
setbit: key offset bit
bitcount: key [start stop [BYTE|BIT]]
bitpos: key bit [start [stop [BYTE|BIT]]]
bitop: (AND|OR|XOR|NOT|DIFF|DIFF1|ANDOR|ONE) destination key...
bitfield: key [GET type offset|SET type offset value|INCRBY type offset amount|OVERFLOW (WRAP|SAT|FAIL)]...
bitfield_ro: key [GET type offset]...
pfadd: key [element...]
pfmerge: destination [source...]
pfdebug: subcommand key
rename renamenx rpoplpush: source destination
copy: source destination [DB database] [REPLACE]
move: key database
select: database
swapdb: database other-database
expire: key seconds ${WHEN}
pexpire: key milliseconds ${WHEN}
expireat: key unix-time ${WHEN}
pexpireat: key unix-time-ms ${WHEN}
keys: pattern
scan: ${SCAN} [TYPE type]
sort: ${SORT} [STORE destination]
sort_ro: ${SORT}
mrestore: (key unix-time-milliseconds payload)...
restore: key milliseconds payload [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency]
wait: replicas milliseconds
waitaof: count replicas milliseconds
hget hexists hstrlen: key field
hdel hmget: key field...
hset hmset: key (field value)...
hsetnx: key field value
hincrby: key field amount
hincrbyfloat: key field increment
hrandfield: key [count [WITHVALUES]]
hscan: key ${SCAN} [NOVALUES]
hexpire: key seconds ${WHEN} ${FIELDS}
hpexpire: key milliseconds ${WHEN} ${FIELDS}
hexpireat: key unix-time ${WHEN} ${FIELDS}
hpexpireat: key unix-time-ms ${WHEN} ${FIELDS}
httl hpttl hexpiretime hpexpiretime hpersist hgetdel: key ${FIELDS}
hgetex: key [${EXPIRY}|PERSIST] ${FIELDS}
hsetex: key [FNX|FXX] [${EXPIRY}|KEEPTTL] FIELDS numfields (field value)...
lpush rpush lpushx rpushx: key element...
lpop rpop spop srandmember zpopmin zpopmax: key [count]
lindex: key index
lset: key index element
lrem: key count element
linsert: key (BEFORE|AFTER) pivot element
lpos: key element [RANK rank] [COUNT count] [MAXLEN length]
lmove: source destination ${SIDE} ${SIDE}
blmove: source destination ${SIDE} ${SIDE} timeout
brpoplpush: source destination timeout
lmpop: ${KEYS} ${SIDE} [COUNT count]
blmpop: timeout ${KEYS} ${SIDE} [COUNT count]
blpop brpop bzpopmin bzpopmax: key... timeout
sadd srem smismember zrem zmscore: key member...
sismember zscore: key member
smove: source destination member
sinterstore sunionstore sdiffstore: destination key...
sintercard zintercard: ${KEYS} [LIMIT count]
sscan: key ${SCAN}
zscan: key ${SCAN} [NOSCORES]
zadd: key [NX|XX] [GT|LT] [CH] [INCR] (score member)...
zincrby: key increment member
zcount zlexcount zremrangebyscore zremrangebylex: key min max
zrank zrevrank: key member [WITHSCORE]
zrandmember: key [count [WITHSCORES]]
zrange: key from to [BYSCORE|BYLEX] [REV] ${LIMIT} [WITHSCORES]
zrangestore: destination source from to [BYSCORE|BYLEX] [REV] ${LIMIT}
zrevrange: key start stop [WITHSCORES]
zrangebyscore: key min max [WITHSCORES] ${LIMIT}
zrevrangebyscore: key max min [WITHSCORES] ${LIMIT}
zrangebylex: key min max ${LIMIT}
zrevrangebylex: key max min ${LIMIT}
zunion zinter: ${COMBINE} [WITHSCORES]
zunionstore zinterstore: destination ${COMBINE}
zdiff: ${KEYS} [WITHSCORES]
zdiffstore: destination ${KEYS}
zmpop: ${KEYS} (MIN|MAX) [COUNT count]
bzmpop: timeout ${KEYS} (MIN|MAX) [COUNT count]
geoadd: key [NX|XX] [CH] (longitude latitude member)...
geopos geohash: key [member...]
geodist: key member other-member [M|KM|FT|MI]
georadius: key longitude latitude ${RADIUS} [STORE destination|STOREDIST destination]
georadius_ro: key longitude latitude ${RADIUS}
georadiusbymember: key member ${RADIUS} [STORE destination|STOREDIST destination]
georadiusbymember_ro: key member ${RADIUS}
geosearch: key ${AREA} ${WITH}
geosearchstore: destination source ${AREA} [STOREDIST]
xadd: key [NOMKSTREAM] ${REFERENCES} [IDMPAUTO producer|(IDMP producer message)] [${TRIM}] (*|id) (field value)...
xtrim: key ${TRIM} ${REFERENCES}
xdelex: key ${REFERENCES} IDS numids id...
xackdel: key group ${REFERENCES} IDS numids id...
xdel: key id...
xsetid: key id [ENTRIESADDED count] [MAXDELETEDID id]
xrange xrevrange: key from to [COUNT count]
xread: [COUNT count] [BLOCK milliseconds] STREAMS key... id...
xreadgroup: GROUP group consumer [COUNT count] [BLOCK milliseconds] [CLAIM min-idle-time] [NOACK] STREAMS key... id...
xcfgset: key [IDMP-DURATION seconds] [IDMP-MAXSIZE count]
xnack: key group (SILENT|FAIL|FATAL) IDS numids id... [RETRYCOUNT count] [FORCE]
xack: key group id...
xpending: key group [[IDLE milliseconds] from to count [consumer]]
xclaim: key group consumer idle-milliseconds id... [IDLE milliseconds] [TIME unix-time-ms] [RETRYCOUNT count] [FORCE] [JUSTID] [LASTID id]
xautoclaim: key group consumer idle-milliseconds from [COUNT count] [JUSTID]
xgroup|create: key group (id|$) [MKSTREAM] [ENTRIESREAD count]
xgroup|setid: key group (id|$) [ENTRIESREAD count]
xgroup|destroy xinfo|consumers: key group
xgroup|createconsumer xgroup|delconsumer: key group consumer
xinfo|stream: key [FULL [COUNT count]]
publish spublish: channel message
subscribe ssubscribe: channel...
unsubscribe sunsubscribe pubsub|numsub pubsub|shardnumsub: [channel...]
psubscribe config|get: pattern...
punsubscribe: [pattern...]
pubsub|channels pubsub|shardchannels: [pattern]
eval eval_ro: script ${CALL}
evalsha evalsha_ro: sha1 ${CALL}
fcall fcall_ro: function ${CALL}
script|load: script
script|show: sha1
script|exists: sha1...
flushall flushdb script|flush function|flush: [ASYNC|SYNC]
function|load: [REPLACE] code
function|delete: library
function|list: [LIBRARYNAME pattern] [WITHCODE]
function|restore: payload [FLUSH|APPEND|REPLACE]
auth: [user] password
hello: [version [AUTH user password] [SETNAME name]]
ping: [message]
echo: message
client|caching: (YES|NO)
client|capa: capability...
client|import-source client|no-evict client|no-touch: (ON|OFF)
client|kill: (address|(ID client|TYPE type|USER user|ADDR address|LADDR address|SKIPME (YES|NO))...)
client|list: [TYPE type] [ID client...]
client|order: (CONNECTION|TABLET)
client|pause: milliseconds [WRITE|ALL]
client|reply: (ON|OFF|SKIP)
client|setinfo: (LIB-NAME|LIB-VER) value
client|setname cluster|keyslot: name
client|tracking: (ON|OFF) [REDIRECT client] [PREFIX prefix]... [BCAST|OPTIN|OPTOUT] [NOLOOP]
client|unblock: client [TIMEOUT|ERROR]
acl|cat: [category]
acl|deluser: user...
acl|dryrun: user command [argument...]
acl|genpass: [bits]
acl|getuser: user
acl|log: [count|RESET]
acl|setuser: user [rule...]
command|docs command|info latency|histogram: [command...]
command|getkeys command|getkeysandflags: command [argument...]
command|list: [FILTERBY (MODULE name|ACLCAT category|PATTERN pattern)]
commandlog|get: count type
commandlog|len commandlog|reset: type
slowlog|get: [count]
hotkeys|start: METRICS count (CPU|NET) [CPU|NET] [COUNT count] [DURATION seconds] [SAMPLE count] [SLOTS count slot...]
config|set: (setting value)...
info: [section...]
bgsave: [SCHEDULE]
lolwut: [VERSION version]
latency|graph latency|history: event
latency|reset: [event...]
memory|usage: key [SAMPLES count]
debug|populate: count [prefix [length]]
debug|set-active-expire: bit
debug|sleep: timeout
cluster|count-failure-reports cluster|replicas cluster|slaves: node
cluster|countkeysinslot: slot
cluster|getkeysinslot: slot count
cluster|slot-stats: (SLOTSRANGE first-slot last-slot|ORDERBY metric [LIMIT count] [ASC|DESC])`;

const SYNTAX = new Map(
  TABLE.split('\n').flatMap((line) => {
    const [names = '', syntax = ''] = line.split(': ');
    return names.split(' ').map((name) => [name, syntax]);
  }),
);

/** `fullName`: in small letters, a sub-command as `client|list`. */
export const syntaxOf = (fullName: string): string => SYNTAX.get(fullName) ?? '';
