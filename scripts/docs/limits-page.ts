/** docs/reference/limits.md, from the constants that enforce the limits where those are exported. */

import { type Portion, partOf, type Share } from '../../src/base/memory-shares.ts';
import { TABLETS_MAX } from '../../src/cluster/metadata/metadata.ts';
import { RESULT_PAGE_BYTES_MAX } from '../../src/doors/cql/answer-limit.ts';
import { NESTING_MAX } from '../../src/doors/cql/language/token-stream.ts';
import { FRAME_BYTES_MAX } from '../../src/doors/cql/protocol/frames.ts';
import { CLUSTERING_BYTES_MAX, KEY_VALUE_BYTES_MAX } from '../../src/doors/cql/rows/layout.ts';
import { WRITE_BYTES_MAX } from '../../src/doors/cql/rows/write.ts';
import { NAME_LENGTH_MAX } from '../../src/doors/cql/schema/ddl-keyspaces.ts';
import { COLUMNS_MAX } from '../../src/doors/cql/schema/ddl-tables.ts';
import { STATEMENTS_LIMITS } from '../../src/doors/cql/session/statements.ts';
import { JSON_IN_JSON_MAX } from '../../src/doors/cql/types/text.ts';
import { DEFAULT_LIMITS } from '../../src/doors/postgres/limits.ts';
import { CHANNEL_BYTES } from '../../src/doors/postgres/session/session-channels.ts';
import { COPY_BYTES_MAX } from '../../src/doors/redis/collections/copy.ts';
import { ELEMENT_BYTES_MAX, KEY_NAME_BYTES_MAX } from '../../src/doors/redis/execution/context.ts';
import { QUEUED_BYTES_MAX, QUEUED_HEAP_BYTES } from '../../src/doors/redis/execution/transaction-state.ts';
import * as json from '../../src/doors/redis/json/limits.ts';
import {
  ARGUMENT_HEAP_BYTES,
  INLINE_BYTES_MAX,
  REQUEST_HEAP_BYTES_MAX,
} from '../../src/doors/redis/protocol/resp-parser.ts';
import { MEMORY_BYTES_MAX } from '../../src/doors/redis/scripting/lua/machine.ts';
import {
  SCRIPT_BYTES_MAX,
  SCRIPTS_BYTES_MAX,
  SCRIPTS_MAX,
  SENT_PER_MINUTE_MAX,
} from '../../src/doors/redis/scripting/script-store.ts';
import {
  IDLE_MS_MAX,
  PIPELINE_BYTES_MAX,
  STEPS_MAX,
} from '../../src/doors/redis/search/aggregate/aggregate-request.ts';
import { AGGREGATION_BYTES_MAX, ROW_WORK, ROW_WORK_MAX } from '../../src/doors/redis/search/aggregate/budget.ts';
import { EXPRESSION_DEPTH_MAX } from '../../src/doors/redis/search/aggregate/expression.ts';
import { LOADED_MAX } from '../../src/doors/redis/search/aggregate/loading.ts';
import { UNBROKEN_WORK_MAX } from '../../src/doors/redis/search/aggregate/pipeline.ts';
import { CURSORS_MAX, PAGE_BYTES_MAX } from '../../src/doors/redis/search/cluster/aggregate-cursors.ts';
import { ALIASES_MAX, INDEXES_MAX } from '../../src/doors/redis/search/cluster/search-indexes.ts';
import { ARGUMENT_BYTES_MAX } from '../../src/doors/redis/search/cluster/search-run.ts';
import { INDEXED_BYTES_MAX } from '../../src/doors/redis/search/extraction.ts';
import { TERMS_MAX } from '../../src/doors/redis/search/index-part.ts';
import { WORK_MAX } from '../../src/doors/redis/search/matching.ts';
import {
  CONDITIONS_MAX,
  DISTANCES_MAX,
  QUERY_BYTES_MAX,
  QUERY_DEPTH_MAX,
} from '../../src/doors/redis/search/query-parser.ts';
import { PARAMETER_BYTES_MAX } from '../../src/doors/redis/search/query-text.ts';
import { RESULT_BYTES_MAX } from '../../src/doors/redis/search/ranking.ts';
import { DEFINITION_BYTES_MAX, DIMENSIONS_MAX, FIELDS_MAX } from '../../src/doors/redis/search/schema.ts';
import { RESULTS_MAX } from '../../src/doors/redis/search/search-request.ts';
import { GROUPS_MAX } from '../../src/pg/databases/directory.ts';
import { READERS_MAX } from '../../src/pg/group/group-record.ts';
import { ENTRY_BYTES_MAX } from '../../src/tablet/tablet-transaction.ts';
import { page, table } from './markdown.ts';

type Limit = readonly [what: string, limit: string, beyond?: string];

const UNITS = Object.entries({ GiB: 2 ** 30, MiB: 2 ** 20, KiB: 2 ** 10 });
const CLOSED = 'The connection is closed.';

const ofBudget = (name: Portion | Share): string => `1/${count(1 / partOf(name))} of the memory budget`;

const LIMITS: Readonly<Record<string, readonly Limit[]>> = {
  'The cluster': [
    ['tablets', count(TABLETS_MAX), 'No more are split. From half as many on, tablets grow beyond `--split-bytes`.'],
    [
      'the changes of one atomic Redis or CQL write, which are one log entry',
      bytes(ENTRY_BYTES_MAX),
      'It is refused and changes nothing.',
    ],
    [
      'writes that are not yet flushed to the store',
      "256 MiB for a tablet, 1 GiB for a node; at most an eighth of the node's memory",
      'Writers are slowed down from a quarter of that.',
    ],
    [
      "[the doors' caches](../details/resources.md#what-outlives-a-request) of a node: plans, compiled scripts, tracked keys and others",
      ofBudget('doorCaches'),
      'The largest caches drop their oldest entries.',
    ],
    [
      'the wait for a leader',
      '10 s (`--request-timeout-ms`)',
      'In Redis, `CLUSTERDOWN no leader for slot N ...; nothing was executed`',
    ],
  ],
  Redis: [
    ['a key', bytes(KEY_NAME_BYTES_MAX), '`ERR key is too long`'],
    ['a value', '512 MiB (`proto-max-bulk-len`)', '`invalid bulk length`, and the connection is closed.'],
    ['an element, field or member', `as a value, but at most ${bytes(ELEMENT_BYTES_MAX)}`],
    ['a request', '513 MiB'],
    ["a leader's memory for blocked clients of other nodes", ofBudget('waitTickets'), 'A further wait gets `OOM`.'],
    [
      'memory for the arguments of a command',
      `${bytes(REQUEST_HEAP_BYTES_MAX)}, at ${bytes(ARGUMENT_HEAP_BYTES)} each`,
      '`invalid multibulk length`, and the connection is closed.',
    ],
    ['an inline command', bytes(INLINE_BYTES_MAX), '`too big inline request`, and the connection is closed.'],
    [
      'the commands of a transaction',
      `${bytes(QUEUED_BYTES_MAX)}; ${bytes(REQUEST_HEAP_BYTES_MAX)} of memory, at ${bytes(QUEUED_HEAP_BYTES)} each`,
      '`ERR too many bytes in one transaction`, and EXEC fails.',
    ],
    ['a reply', '2 GiB, or 1 GiB from another node'],
    ['a collection that one command copies as a whole', bytes(COPY_BYTES_MAX)],
    [
      'the elements that one command holds in memory, as SORT, DUMP, COPY or SUNION do',
      'a sixth of the memory budget, and a third of the heap',
      '`ERR the command would hold more elements in memory`, and nothing is executed.',
    ],
    [
      'what searches, aggregations, their cursors and KEYS hold together on a node',
      'an eighth of the memory budget, and a quarter of the heap',
      '`ERR the answers that this node is making hold more than`; try again.',
    ],
    ['a negative count of SRANDMEMBER, HRANDFIELD or ZRANDMEMBER', '-10,000,000'],
    ['the latest expiry time', 'the year 287396'],
    ['connections of a node', '10,000 (`maxclients`)', '`ERR max number of clients reached`'],
    ['the time to log in', '60 s', CLOSED],
    ['requests that wait until their client reads its replies', '1 GiB (`client-query-buffer-limit`)', CLOSED],
    ['unsent replies of a connection', '256 MiB (`client-output-buffer-limit normal`)', CLOSED],
    ['unsent messages of a subscriber', '32 MiB, or 8 MiB for a minute (`client-output-buffer-limit pubsub`)', CLOSED],
    [
      'the channels and patterns that clients of all nodes subscribe to',
      `${ofBudget('subscriptions')}; a name counts as 70 bytes more, once for each node where it is subscribed`,
      '`ERR the subscriptions of the cluster would take more than`, and nothing is subscribed.',
    ],
    [
      'the prefixes of one client with CLIENT TRACKING BCAST',
      `${ofBudget('sessionState')}; a prefix counts as 30 bytes more`,
      '`ERR the prefixes of this client would take more than`, and the earlier ones stay.',
    ],
  ],
  'Redis scripts': [
    [
      'cached scripts',
      `${count(SCRIPTS_MAX)}, of ${bytes(SCRIPT_BYTES_MAX)} each and ${bytes(SCRIPTS_BYTES_MAX)} in all`,
      'The oldest from EVAL are evicted; SCRIPT LOAD reports the limit.',
    ],
    [
      'new scripts by EVAL',
      `${count(SENT_PER_MINUTE_MAX)} a minute`,
      'Further ones are cached only on the node that ran them.',
    ],
    ['the memory of a script', bytes(MEMORY_BYTES_MAX), '`not enough memory`'],
    ['the time of a script', '5 s (`busy-reply-threshold`)', 'It is stopped and rolled back.'],
    ['what a script publishes', '256 MiB', 'It is stopped and rolled back.'],
  ],
  'Redis JSON': [
    [
      'a document',
      `${bytes(json.DOCUMENT_BYTES_MAX)}, ${count(json.DOCUMENT_VALUES_MAX)} values, ${count(json.DOCUMENT_DEPTH_MAX)} levels`,
      'It is refused and changes nothing.',
    ],
    ['a path', `${count(json.PATH_LENGTH_MAX)} characters, ${count(json.PATH_DEPTH_MAX)} levels of filters`],
    [
      'values that a command visits',
      `${count(json.STEPS_MAX)}; ${count(json.CHARACTERS_PER_STEP)} characters of text count as one`,
    ],
  ],
  'Redis search': [
    ['indexes', `${count(INDEXES_MAX)}, with ${count(ALIASES_MAX)} aliases in all`],
    [
      'the definition of an index',
      `${bytes(DEFINITION_BYTES_MAX)}, ${count(FIELDS_MAX)} fields, ${count(DIMENSIONS_MAX)} dimensions of a vector`,
    ],
    ['the values of one document in an index', bytes(INDEXED_BYTES_MAX), 'The key is stored, but no search finds it.'],
    [
      'the different words, tags and numbers of a document',
      count(TERMS_MAX),
      'It is still found, but every search of its index reads it.',
    ],
    [
      'a query',
      `${bytes(QUERY_BYTES_MAX)}, ${count(CONDITIONS_MAX)} conditions, ${count(QUERY_DEPTH_MAX)} levels, ${count(DISTANCES_MAX)} named distances`,
    ],
    [
      'the arguments of a search',
      `${bytes(ARGUMENT_BYTES_MAX)}; ${bytes(PARAMETER_BYTES_MAX)} of parameters, counted at each use`,
    ],
    [
      'what conditions read of one document',
      `${bytes(WORK_MAX)}; each but a plain word reads its whole field`,
      'The error names the document.',
    ],
    [
      'the results of a search',
      `${count(RESULTS_MAX)} with the offset; ${bytes(RESULT_BYTES_MAX)}, at most a sixth of the memory`,
    ],
  ],
  'FT.AGGREGATE': [
    ['steps', `${count(STEPS_MAX)}, of ${bytes(PIPELINE_BYTES_MAX)} together`],
    ['loaded properties', count(LOADED_MAX)],
    ['levels in an expression', count(EXPRESSION_DEPTH_MAX)],
    ['memory', `1/${count(1 / partOf('aggregation'))} of the node's, at most ${bytes(AGGREGATION_BYTES_MAX)}`],
    ['what one step reads and makes for one row', bytes(ROW_WORK_MAX)],
    [
      'what all steps read and make in a transaction or script',
      `${bytes(UNBROKEN_WORK_MAX)}; a row counts at least ${bytes(ROW_WORK)} at each step`,
    ],
    [
      'cursors of a node',
      `${count(CURSORS_MAX)}, each idle for ${count(IDLE_MS_MAX / 1_000)} s`,
      '`Too many cursors`; `Cursor not found`',
    ],
    ['a page of a cursor', bytes(PAGE_BYTES_MAX), 'The page ends early.'],
  ],
  CQL: [
    ['a protocol message (frame)', bytes(FRAME_BYTES_MAX)],
    ['a page of rows', `${bytes(RESULT_PAGE_BYTES_MAX)}, at most half of the next limit`, 'The page ends early.'],
    [
      'a result that is not paged, sorted groups, or the results of a vector search',
      `${ofBudget('cqlAnswer')}, at most ${bytes(FRAME_BYTES_MAX)}`,
      '`The result needs more than`, as an invalid request',
    ],
    [
      'the elements of one row that a query or a condition reads',
      'a sixth of the memory budget; an element counts as about 250 bytes and four times its value',
      '`The collections of a row need more than`, and nothing is changed',
    ],
    [
      'the elements that one write copies into a view, or removes one at a time',
      'the same',
      '`The collections that the write has to copy`',
    ],
    ['the values of one write', bytes(WRITE_BYTES_MAX)],
    ['a partition key', bytes(KEY_VALUE_BYTES_MAX)],
    [
      'a clustering key',
      `${bytes(CLUSTERING_BYTES_MAX)} as stored, enough for any of Cassandra's`,
      'A write fails, and a new view leaves the row out.',
    ],
    ['characters in a keyspace name', count(NAME_LENGTH_MAX)],
    ['columns of a table', count(COLUMNS_MAX)],
    ['fields of a user-defined type, including nested ones', '4,096'],
    ['levels of nesting in a statement', count(NESTING_MAX)],
    ['levels of JSON as text within JSON', count(JSON_IN_JSON_MAX)],
    ['bind markers', '65,535'],
    [
      'combinations of several IN lists on the partition key, or on clustering columns',
      '10,000 (`in_select_cartesian_product`); one list has no limit',
    ],
    ['partitions times rows of an UPDATE or DELETE with IN on both', '100,000'],
    ['digits of a number', '50,000'],
    ['arithmetic on varints and decimals', '1.5 s without a pause; two scales may differ by 200,000 digits'],
    [
      'user-defined functions',
      '64 MiB for a node; 1.5 s for a call, and 5 s for all calls of a row or batch',
      'Function_failure (0x1400)',
    ],
    [
      'prepared statements of a node',
      `${count(STATEMENTS_LIMITS.entries_max)}, or ${bytes(STATEMENTS_LIMITS.bytes_max)} with their plans, within the doors' caches`,
      'Drivers prepare evicted ones again.',
    ],
    [
      'one prepared statement with its plan',
      `${ofBudget('cqlStatement')}, at most ${bytes(STATEMENTS_LIMITS.bytes_max)}`,
      '`Prepared statement of size ... is larger than allowed`',
    ],
    ['the time to log in', '30 s', CLOSED],
  ],
  PostgreSQL: [
    ['groups', count(GROUPS_MAX)],
    ['readers of a group', count(READERS_MAX)],
    ['named prepared statements in one session', count(DEFAULT_LIMITS.statements_max)],
    [
      'the memory of named prepared statements',
      `${ofBudget('sessionStatements')} for a session, ${ofBudget('sqlStatements')} for a node`,
      'A further Parse gets 53200, and the session goes on.',
    ],
    [
      'the settings of one session',
      `${ofBudget('sessionState')}; a setting counts as about 140 bytes and three times its name and value`,
      'A further SET of a custom setting gets 53200, and the session goes on.',
    ],
    [
      'the channels of one session',
      `${ofBudget('sessionState')}, at ${CHANNEL_BYTES} bytes each`,
      'A further LISTEN gets 53200, and the session goes on.',
    ],
  ],
};

export function limitsPage(): string {
  const rows = Object.entries(LIMITS).flatMap(([area, limits]) => [
    [`**${area}**`, '', ''],
    ...limits.map(([what, limit, beyond = '']) => [what, limit, beyond]),
  ]);
  return page(
    'Numeric limits',
    'scripts/docs/limits-page.ts and the constants that it imports',
    'A request beyond a limit gets an error, unless the last column says otherwise. A node with [little memory](../details/resources.md#shares)\nlowers some limits. See also the [options](configuration.md#limits) that set limits, and [the sizes that are tested](../limits.md#sizes).',
    table(['what', 'limit', 'beyond it'], rows),
  );
}

function count(value: number): string {
  return value.toLocaleString('en-US');
}

function bytes(value: number): string {
  const [unit, size] = UNITS.find(([, each]) => value % each === 0) ?? ['bytes', 1];
  return `${count(value / size)} ${unit}`;
}
