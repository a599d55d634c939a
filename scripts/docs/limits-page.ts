/** docs/reference/limits.md, from the constants that enforce the limits. */
import { NESTING_MAX } from '../../src/doors/cql/language/token-stream.ts';
import { RESULT_PAGE_BYTES_MAX } from '../../src/doors/cql/planning/select-execution.ts';
import { FRAME_BYTES_MAX } from '../../src/doors/cql/protocol/frames.ts';
import { KEY_VALUE_BYTES_MAX } from '../../src/doors/cql/rows/layout.ts';
import { WRITE_BYTES_MAX } from '../../src/doors/cql/rows/write.ts';
import { NAME_LENGTH_MAX } from '../../src/doors/cql/schema/ddl-keyspaces.ts';
import { COLUMNS_MAX } from '../../src/doors/cql/schema/ddl-tables.ts';
import { DEFAULT_LIMITS } from '../../src/doors/postgres/limits.ts';
import { COPY_BYTES_MAX } from '../../src/doors/redis/collections/copy.ts';
import { ENTRY_BYTES_MAX } from '../../src/tablet/tablet-transaction.ts';
import { page, table } from './markdown.ts';

const MIB = 1024 * 1024;

export function limitsPage(): string {
  return page(
    'Numeric limits',
    'the constants that scripts/docs/limits-page.ts imports',
    'See also the [options](configuration.md#limits) that set limits, the further limits of [Redis](redis-commands.md#limits) and\n[CQL](cql.md#limits), and [what Folkmoot does not do](../limits.md).',
    table(
      ['what', 'limit'],
      [
        ['Redis and CQL: the changes of one atomic write (one entry of the Raft log)', bytes(ENTRY_BYTES_MAX)],
        ['Redis: a collection that one command copies as a whole', bytes(COPY_BYTES_MAX)],
        ['CQL: one protocol message (frame)', bytes(FRAME_BYTES_MAX)],
        ['CQL: the size at which a page of rows ends before it is full', bytes(RESULT_PAGE_BYTES_MAX)],
        ['CQL: the values of one write', bytes(WRITE_BYTES_MAX)],
        ['CQL: a partition key', bytes(KEY_VALUE_BYTES_MAX)],
        ['CQL: characters in a keyspace name', count(NAME_LENGTH_MAX)],
        ['CQL: columns of a table', count(COLUMNS_MAX)],
        ['CQL: levels of nesting in a statement', count(NESTING_MAX)],
        ['PostgreSQL: named prepared statements in one session', count(DEFAULT_LIMITS.statements_max)],
      ],
    ),
  );
}

function count(value: number): string {
  return value.toLocaleString('en-US');
}

function bytes(value: number): string {
  return value > 0 && value % MIB === 0 ? `${count(value / MIB)} MiB` : `${count(value)} bytes`;
}
