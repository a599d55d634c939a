/** Writes docs/doors/redis.md from the table of commands, so that it cannot say what is not so. */
import type { CommandSpec } from './command-spec.ts';
import { CLUSTER_SETTINGS, EFFECTIVE_SETTINGS } from './configuration.ts';
import { IN_FLIGHT_BYTES_MAX, IN_FLIGHT_MAX } from './connection.ts';
import { KEY_NAME_BYTES_MAX } from './context.ts';
import { INLINE_BYTES_MAX, MULTIBULK_LENGTH_MAX } from './resp-parser.ts';
import { MEMORY_BYTES_MAX } from './scripting/lua/machine.ts';
import { SCRIPT_BYTES_MAX, SCRIPTS_BYTES_MAX, SCRIPTS_MAX, SENT_PER_MINUTE_MAX } from './scripting/script-store.ts';
import { REDIS_VERSION } from './version.ts';

const GROUP_TITLES: Readonly<Record<string, string>> = {
  string: 'Strings',
  generic: 'Keys of any type',
  transactions: 'Transactions',
  connection: 'Connection',
  server: 'Server',
  cluster: 'Cluster',
  hash: 'Hashes',
  list: 'Lists',
  set: 'Sets',
  sorted_set: 'Sorted sets',
  stream: 'Streams',
  pubsub: 'Pub/sub',
  scripting: 'Scripts and functions',
  bitmap: 'Bitmaps',
  hyperloglog: 'HyperLogLog',
  geo: 'Geo',
  sentinel: 'Sentinel',
};

const MEBIBYTE = 1_048_576;

const INTRODUCTION = `# The Redis door

Written by \`scripts/generate-redis-docs.js\` from the door's table of commands. Do not edit.

Any Redis client can use a node: RESP2 and RESP3, as Redis ${REDIS_VERSION} answers. There are two ports:

* **Cluster port**: for clients that know Redis Cluster. Keys of another leader get MOVED; keys of several slots in one
  command get CROSSSLOT. There is never an ASK: tablets move as a whole.
* **Single-endpoint port**: for clients that do not. Any node answers for all keys, by forwarding. DEL, UNLINK, EXISTS, TOUCH
  and MGET over several slots are split, and are then atomic for each tablet, not as a whole; MSET, RENAME and all others
  whose meaning would change get CROSSSLOT.

## Order

One connection's commands take effect in the order in which it sent them, on both ports, across tablets and while leaders
change: whoever sees the effect of one also finds those of the earlier ones that succeeded
([how](../internals/order.md)). As in Redis, a command that fails does not stop the next.

* A command that a leader gives back is retried in its place. If a later write has run by then, it fails with \`TRYAGAIN\`.
  A client that repeats a command after \`MOVED\` or an error gives it a new place.
* A write answered with \`TIMEOUT\` never takes effect behind a later command for the same tablet.
* A tablet without a leader holds up the commands behind its own on that connection.
* On the single-endpoint port a pipeline across tablets costs one extra round trip between nodes per 512 commands. Scripts, and
  commands whose keyspace events have a subscriber, wait for a commit at each change of tablet.

\`CLIENT ORDER TABLET\` keeps the order only within each tablet, and so for each key, without these costs.
\`CONFIG SET pipeline-order tablet\` makes that the default of the cluster; \`connection\` is the full order.

## Databases

| database | ports | where its keys are | commands, transactions and scripts with several keys |
|---|---|---|---|
| 0 | both | spread over all tablets | need a common hash tag |
| 1 to 15 | single-endpoint | each database on one replicated tablet | work as on a single Redis server |

Give a program that was written for a single server a database above 0 (\`redis://host:port/1\`): Celery and RQ
need one. BullMQ works there too, or in database 0 with a hash tag as its prefix. Such a database is as durable and
available as the rest, but one node evaluates all its commands.

A script or transaction stays in one database. Outside of them, on the single-endpoint port:

* **MOVE** copies the key, then removes it if it has not changed meanwhile. It is not atomic: other clients can see the key
  in both databases for a moment, and after a \`TIMEOUT\` it may stay in both. It is never in neither. A key that keeps
  changing gets \`TRYAGAIN\`. Stop a stream's consumers first: their progress during the move is not copied.
  The event \`move_to\` comes before \`move_from\`.
* **COPY** with DB reads the key at one instant and writes the copy at a later one.
* **SWAPDB** exchanges two numbers and moves no key, so the last two columns above follow the data: after \`SWAPDB 0 1\`,
  database 1 needs hash tags. While it runs, nodes switch one by one; when it has replied, no command on a leader uses the
  old numbers. Blocked clients wait on in the new database, with their time-out starting again.

## Eviction

    CONFIG SET maxmemory 2gb maxmemory-policy allkeys-lru

\`maxmemory\` limits the keys of the whole cluster, in all databases. Each key counts once, with its MEMORY USAGE, and INFO
shows the sum as \`used_memory\`. Keys are on disk, so this does not limit the memory of a process. All eight policies work.
When the policy cannot free enough, commands that add data get \`OOM\`.

* The limit is soft. Nodes exchange sizes every 100 ms, and writers evict for themselves from 10 % above the limit.
* An eviction is a replicated deletion: the key does not come back after a failover.
* Each node remembers the use of its two million most recent keys, in 16 MB. A new leader starts without that history.
* Keys that exist already are counted in the background. A stream's consumer groups are not counted.

## Keyspace notifications and client-side caching

\`CONFIG SET notify-keyspace-events KEA\` applies to the whole cluster and survives restarts. A subscriber on any node
gets the events of all keys, once their writes are committed. A leader that dies may lose its last events. There are no
\`keymiss\` events, and a command that changes nothing may send none.

CLIENT TRACKING covers the keys of all nodes. While any client uses it, leaders send its node the name of each changed
key. When a node or a leader comes or goes, tracking clients are told to drop their whole cache.

## Importing and exporting

[\`folkmoot import\` and \`folkmoot export\`](../migration.md) move data from and to servers, clusters and files.

## Tested libraries

\`test/redis-libraries.test.ts\` kills the leader under BullMQ, Celery, RQ, Sidekiq, Lettuce, redlock, connect-redis,
rate-limiter-flexible and socket.io's three adapters. [Limits](../limits.md#doors) says what a failover can cost them.

## What differs from Redis

* An acknowledged write is on disk on a majority of its replicas, always. SAVE, BGSAVE, WAIT and WAITAOF therefore have nothing
  to do and answer at once.
* A reply that begins with \`TIMEOUT the outcome is unknown\` means what it says: the write may or may not have been applied, now or
  later. The cluster does not try it again by itself. \`CLUSTERDOWN\`, \`TRYAGAIN\` and \`LOADING\` mean that
  nothing was executed.
* A node that starts answers \`LOADING\`, and INFO with \`loading:1\`, until it knows its users and, on the cluster port, who
  leads what. It then closes connections on which it has refused SELECT or the beginning of a transaction.
* CLUSTER SLOTS, SHARDS and NODES cover every slot: while a tablet has no leader they name the last one. CLUSTER INFO says
  \`cluster_state:fail\` when some tablet has lost so many replicas that it cannot have one.
* Reads are linearizable. A connection that asked READONLY may be answered by a replica, and what it reads may be stale.
* A transaction (MULTI, with its watched keys) is about keys of one slot. Use a hash tag: \`{user1}:name\`, \`{user1}:mail\`.
  Commands on the whole keyspace (SCAN, KEYS, DBSIZE, FLUSHALL, RANDOMKEY, INFO) cannot be part of one.
* On the cluster port SCAN, KEYS, DBSIZE, RANDOMKEY, FLUSHALL and FLUSHDB act on the node's share of the tablets, those that it leads when
  all is well, on the single-endpoint port on the whole cluster. A share stays the same while leaders move, so who asks one master after the
  other finds every key. Shares change when a node comes or goes or a replica moves. SCAN still misses nothing, and may
  return keys twice, if it begins with a current list of masters, ends within 15 minutes, and no master restarts before
  it has been scanned. FLUSHALL is atomic for each tablet.
* A node is master of the slots it leads and replica of others. CLUSTER SLOTS names replicas only when the setting
  \`cluster-announce-replicas\` is yes on every node: clients that send READONLY to all nodes (redis-py) read from them then,
  while ioredis (\`scaleReads\`) and node-redis (\`useReplicas\`) do not expect such nodes and end in redirections.
* CLIENT commands and most [settings](#settings) are about one node, and last until it ends.
* Streams, databases above 0, keys of more than 1,850 bytes, CLIENT TRACKING and the cluster's settings are refused while a
  node of version 0.1 is left ([upgrading](../operations/cluster.md#restart-and-upgrade)).
* INFO estimates \`expires\` where a tablet has more than 1,000 such keys. \`avg_ttl\` and \`rdb_changes_since_last_save\` are 0.
* Expiry times after the year 287396 are cut to it.
* Sets, hashes and sorted sets give their elements in another order than Redis does once they are large; small ones in the
  order in which they were added (hashes, sets) or by number (sets of integers), as Redis does.
* Fields of hashes that have expired are not counted by HLEN, and a hash all of whose fields have expired is not there.
* Removing a large collection, by DEL, expiry or by putting something in its place, takes one entry in the log. Its elements
  go in the background; SPOP, LTRIM and ZREMRANGEBY* of most of a collection work likewise.
* A command that would write more than 256 MB of elements anew (COPY, DUMP, ...STORE of a huge collection) is refused.
* Negative counts of SRANDMEMBER, HRANDFIELD and ZRANDMEMBER, which allow repetitions, go down to -10,000,000.
* Members of large sorted sets that are longer than 1,700 bytes and begin with the same 1,669 bytes are not in the order of
  their bytes among each other.
* OBJECT ENCODING answers by Redis 7.2's rules and settings, whatever the way of storing; a whole number that INCRBYFLOAT made
  is an int.
* Numbers are printed as Redis 7.2 does (shortest digits that read back the same); Redis 7.0 prints up to 17.
* SORT with BY and ALPHA leaves elements of equal weight in their order; Redis leaves it open. ALPHA compares all bytes of the
  texts; Redis, where it does not store them, those before the first zero byte, by its locale. It never changes the encoding of
  what it reads.
* Blocked clients are served in their order of arrival at the key's leader. When the leader changes, a wait on the
  single-endpoint port goes on unnoticed (the order is then kept among the clients of each node), and one on the cluster
  port gets MOVED. Waking a client of another node takes a round trip, during which a newcomer can take the element.
* A blocking pop that is under way when its leader dies has an unknown outcome, like any write. Use BLMOVE or a consumer
  group where no element may be lost.
* XGROUP CREATE, SETID and DESTROY count as changes of the key for WATCH.
* A script is one transaction on one slot: it happens as a whole or not at all, also when its node dies. Keys that it does not declare have to be in
  the slot of the others; one without declared keys goes to the slot of the first key that it touches. An error in the middle leaves what was written
  before it, as in Redis.
* All nodes know a script as soon as one has answered its EVAL or SCRIPT LOAD, and after any failover. SCRIPT FLUSH is for all of them.
* A script that runs for longer than \`busy-reply-threshold\` is ended, whatever it catches, and nothing of it is executed.
  Until then its node answers nobody. Other nodes take over its tablets after a second or two, and writes that were
  forwarded to it meanwhile have an unknown outcome.
* A subscription is confirmed when all live nodes know it, and PUBLISH is answered when they have the message.
  It waits about a second for a node that does not answer.
* A subscriber gets every message, in order, or is disconnected. Each node keeps 32 MB of messages for a node that is away.
  Only messages that a node has not passed on when it dies are lost unnoticed.
* Shard channels reach listeners on any node; nobody has to subscribe anew when a leader moves.
* Scripts and transactions publish when what they have written is committed, in the order of their writes.
* In Lua, \`server\` is another name of \`redis\`. \`math.randomseed\` lasts until the script's end.
* Variables of a library of functions are those of the node that runs the function, and last until it ends.
* Settings that a script changes in \`cjson\` last until its end. \`redis.log\` writes to the log of the node that runs the script.
`;

function limits(): string {
  const rows = [
    ['bytes of a key', String(KEY_NAME_BYTES_MAX), '`ERR key is too long: the limit is N bytes`'],
    ['bytes of a value', '512 MB (`proto-max-bulk-len`)', '`ERR Protocol error: invalid bulk length`, then closed'],
    [
      'arguments of a command',
      String(MULTIBULK_LENGTH_MAX),
      '`ERR Protocol error: invalid multibulk length`, then closed',
    ],
    [
      'bytes of an inline command',
      String(INLINE_BYTES_MAX),
      '`ERR Protocol error: too big inline request`, then closed',
    ],
    ['unanswered commands of a connection', String(IN_FLIGHT_MAX), 'the node reads no more until some are answered'],
    [
      'bytes of unanswered commands',
      `${IN_FLIGHT_BYTES_MAX / MEBIBYTE} MB`,
      'the node reads no more until some are answered',
    ],
    ['connections of a node', '10,000 (`maxclients`)', '`ERR max number of clients reached`'],
    ['time to log in, where that is asked for', '60 s', 'closed'],
    ['unsent reply bytes of a connection', '256 MB (`client-output-buffer-limit normal`)', 'closed'],
    [
      'scripts that all nodes know',
      `${SCRIPTS_MAX} with ${SCRIPTS_BYTES_MAX / MEBIBYTE} MB in all, ${SCRIPT_BYTES_MAX / MEBIBYTE} MB each; new ones by EVAL: ${SENT_PER_MINUTE_MAX} a minute`,
      'the oldest that came by EVAL are forgotten, SCRIPT LOAD says so; more new ones by EVAL are known to the node that ran them',
    ],
    ['memory of a script', `${MEMORY_BYTES_MAX / MEBIBYTE} MB`, 'an error of Lua: `not enough memory`'],
    ['time of a script', '5 s (`busy-reply-threshold`)', 'an error; nothing of it was executed'],
    [
      'unsent bytes of a connection that listens to channels',
      '32 MB (`client-output-buffer-limit pubsub`, the hard limit)',
      'closed',
    ],
    [
      'wait for a leader',
      '10 s (`--request-timeout-ms`)',
      '`CLUSTERDOWN no leader for slot N ...; nothing was executed`',
    ],
  ];
  const lines = rows.map((row) => `| ${row.join(' | ')} |`);
  return `## Limits\n\n| what | limit | past it |\n|---|---|---|\n${lines.join('\n')}\n`;
}

function settings(): string {
  const list = (names: readonly string[]): string => names.map((name) => `\`${name}\``).join(', ');
  return `## Settings

| CONFIG SET applies to | settings |
|---|---|
| the whole cluster, durably | ${list(CLUSTER_SETTINGS)} |
| one node, until it restarts | ${list(EFFECTIVE_SETTINGS)} |

Other settings of Redis are remembered and have no effect. Unknown names are errors.
`;
}

/** A command and its sub-commands, each on its own. */
function flatten(spec: CommandSpec, prefix = ''): { name: string; spec: CommandSpec }[] {
  const name = `${prefix}${spec.name}`;
  return [{ name, spec }, ...(spec.subcommands ?? []).flatMap((sub) => flatten(sub, `${name}|`))];
}

function cell(text: string): string {
  return text.replaceAll('|', '\\|');
}

function row(name: string, spec: CommandSpec): string {
  const answer = spec.refusal === undefined ? '' : `Error: ${spec.refusal}`;
  const remark = [spec.note, answer].filter((text) => text !== undefined && text !== '').join(' ');
  return `| ${cell(name.replace('|', ' '))} | ${cell(spec.summary)} | ${cell(remark)} |`;
}

export function redisDocumentation(specs: readonly CommandSpec[]): string {
  const offered = specs.filter((spec) => spec.internal !== true).flatMap((spec) => flatten(spec));
  const works = offered.filter((each) => each.spec.refusal === undefined).length;
  const sections: string[] = [];
  for (const [group, title] of Object.entries(GROUP_TITLES)) {
    const rows = offered.filter((each) => each.spec.group === group).map((each) => row(each.name, each.spec));
    sections.push(
      [`### ${title}`, '', '| command | what it does | remarks |', '|---|---|---|', ...rows, ''].join('\n'),
    );
  }
  const counts = `${works} commands and sub-commands work, ${offered.length - works} answer with an error that says what to do instead.`;
  return [INTRODUCTION, limits(), settings(), `## Commands\n\n${counts}\n`, ...sections].join('\n');
}
