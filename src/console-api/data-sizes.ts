/** The size of one copy of the data. A sum that lacks a tablet or a group is not told: it would look as if data were lost. */
import { postgresGroupsOf } from '../admin/cluster-status.ts';
import type { DataSizes, TabletReport } from '../admin/console-api.ts';
import { count, listOf, recordOf } from '../base/shape.ts';
import type { ConsoleNode } from './console-node.ts';
import { SharedAnswer } from './shared-answer.ts';

/** One size for each primary on the node. */
const SQL_SIZES = {
  name: 'console.sql-sizes',
  argument: recordOf({}),
  result: listOf(count),
};
const TIMEOUT_MS = 3_000;
/** PostgreSQL looks at every file for it. */
const SQL_AGE_MS = 30_000;

const SIZE_OF_PRIMARY = `SELECT (SELECT sum(pg_catalog.pg_database_size(oid)) FROM pg_catalog.pg_database WHERE NOT datistemplate)
  WHERE NOT pg_catalog.pg_is_in_recovery()`;

export function serveDataSizes(node: ConsoleNode): void {
  const postgres = new SharedAnswer(node.cluster.clock, () => node.queryPostgres(SIZE_OF_PRIMARY).catch(() => []));
  node.cluster.rpc.serve(SQL_SIZES, async () => (await postgres.get(SQL_AGE_MS)).map(([bytes]) => Number(bytes)));
}

export async function gatherDataSizes(node: ConsoleNode, { tablets }: TabletReport): Promise<DataSizes> {
  const groups = postgresGroupsOf(node.status());
  const primaries = node.cluster
    .view()
    .nodes.filter(({ id, alive }) => alive && groups.some(({ primary }) => primary === id));
  const ofGroups = await Promise.all(primaries.map(({ id }) => node.cluster.rpc.call(id, SQL_SIZES, {}, TIMEOUT_MS)));
  const ofTablets = tablets.map(({ size_bytes }) => size_bytes);
  return { tablets_bytes: wholeSum(ofTablets, tablets.length), sql_bytes: wholeSum(ofGroups.flat(), groups.length) };
}

function wholeSum(parts: readonly (number | null)[], expected: number): number | null {
  const known = parts.filter((part) => part !== null);
  return expected > 0 && known.length === expected ? known.reduce((sum, part) => sum + part) : null;
}
