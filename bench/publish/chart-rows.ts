/**
 * The rows of the chart, among them those that lost most clearly when they were chosen. The chart promises equal
 * durability, so it has no writes beside Kvrocks, which does not wait for its replicas, and none beside the single node of Cassandra.
 */
import { FOLKMOOT } from '../all/result.ts';
import { type Cell, ratio } from './cells.ts';

export interface ChartRow {
  readonly group: string;
  readonly title: string;
  readonly benchmark: string;
  readonly cell: Cell;
}

function row(group: string, title: string, benchmark: string, name: string, peer: string, side = FOLKMOOT): ChartRow {
  return { group, title, benchmark, cell: ratio(name, side, peer) };
}

const [REDIS, OTHERS] = ['Redis door / Redis Cluster', 'Redis door / others'];
const [CQL, SQL] = ['CQL door / Cassandra, one node each', 'PostgreSQL door / PgBouncer'];
const READ_PORT = "read port, a standby's node";

export const CHART_ROWS: readonly ChartRow[] = [
  row(REDIS, 'GET', 'redis', 'million-get', 'Redis'),
  row(REDIS, 'GET with TLS', 'redis', 'tls-get', 'Redis'),
  row(REDIS, 'SET', 'redis', 'million-set', 'Redis'),
  row(REDIS, 'SET with TLS', 'redis', 'tls-set', 'Redis'),
  row(REDIS, 'LPUSH, pipeline 16', 'redis', 'lpush-p16', 'Redis'),
  row(REDIS, 'GET that misses the read cache, pipeline 16', 'store', 'get-p16', 'Redis'),
  row(OTHERS, 'The same GET / Kvrocks', 'store', 'get-p16', 'Kvrocks'),
  row(OTHERS, 'GET from memory, pipeline 16 / one Redis primary', 'redis', 'million-get-p16', 'one Redis primary'),
  row(OTHERS, 'SET / etcd', 'etcd', 'rate-50', 'etcd'),
  row(CQL, 'SELECT of one row', 'cql', 'select', 'Cassandra'),
  row(CQL, 'SELECT of one row by an index', 'cql', 'lookup', 'Cassandra'),
  row(SQL, 'TPC-B', 'sql', 'TPC-B', 'PgBouncer', "the primary's node"),
  row(SQL, 'Reads at the read port, beside writes', 'sql', 'Reads beside 100 commits/s', 'PgBouncer', READ_PORT),
];
