/** Ends a transaction that Diagnostics has listed. The node of its server does that, since the gateway leads only to a primary. */
import type { TransactionId } from '../admin/console-api.ts';
import { FolkmootError } from '../base/errors.ts';
import { count, flag, recordOf } from '../base/shape.ts';
import { askAll } from './ask-all.ts';
import type { ConsoleNode } from './console-node.ts';

const END_TRANSACTION = {
  name: 'console.end-transaction',
  argument: recordOf({ backendPid: count, startedAt_us: count }),
  result: flag,
};
const EXPECT_END = { name: 'console.expect-end', argument: recordOf({ node: count, pid: count }), result: flag };
const TIMEOUT_MS = 10_000;
const EXPECT_TIMEOUT_MS = 500;

/** Over pg_stat_activity. A pooled backend goes on to other clients, so its pid alone names no transaction. */
export const STARTED_AT_US = '(extract(epoch FROM xact_start) * 1000000)::bigint';

export function serveEndTransaction(node: ConsoleNode): void {
  node.cluster.rpc.serve(EXPECT_END, (backend) => {
    for (const door of node.doors) door.expectEnd?.(backend);
    return true;
  });
  node.cluster.rpc.serve(END_TRANSACTION, ({ backendPid, startedAt_us }) =>
    node
      // A commit that waits for a standby would not be rolled back, but become visible before it is replicated.
      .queryPostgres(`SELECT pg_catalog.pg_terminate_backend(pid) FROM pg_catalog.pg_stat_activity
        WHERE pid = ${backendPid} AND ${STARTED_AT_US} = ${startedAt_us}
          AND backend_type = 'client backend' AND wait_event IS DISTINCT FROM 'SyncRep'`)
      .then(
        (rows) => rows.some(([isSignalled]) => isSignalled === 't'),
        () => null,
      ),
  );
}

export async function endTransaction(
  { cluster, logger }: ConsoleNode,
  { node, backendPid, startedAt_us }: TransactionId,
  user: string,
): Promise<boolean> {
  const id = cluster.view().nodes.find(({ name }) => name === node)?.id;
  if (id === undefined) throw new FolkmootError('NOT_FOUND', 'there is no such node', 'See folkmoot status.');
  // Any node may have the client. One that does not hear this only counts the end as a failure.
  await askAll(cluster, EXPECT_END, { node: id, pid: backendPid }, EXPECT_TIMEOUT_MS);
  const isEnded = await cluster.rpc.call(id, END_TRANSACTION, { backendPid, startedAt_us }, TIMEOUT_MS);
  if (isEnded === null) {
    throw new FolkmootError(
      'NODE_UNREACHABLE',
      `PostgreSQL on ${node} has not answered`,
      'See whether the transaction is still listed.',
    );
  }
  if (isEnded) logger.info({ user, server: node, backendPid }, 'console: an SQL transaction was ended');
  return isEnded;
}
