/** Asks PostgreSQL to cancel what runs on a connection: see `SessionContext.cancelOn`. */
import type { PoolContext } from './pool-context.ts';
import { OWN_DATABASE } from './questions.ts';
import type { ServerConnection } from './server-connection.ts';

const CANCEL_MS = 3_000;

export function cancelOn(host: PoolContext, connection: ServerConnection, done: (isCommitting: boolean) => void): void {
  const { node, processId } = connection;
  if (node !== host.routes.primary) {
    sendCancel(host, connection, done);
    return;
  }
  // A cancel would end the wait for everybody: others would read what may be lost with the primary.
  const sql = `SELECT FROM pg_catalog.pg_stat_activity WHERE pid = ${processId} AND wait_event = 'SyncRep'`;
  host.questions.ask(node, OWN_DATABASE, sql, CANCEL_MS, (rows) => {
    if (rows?.length === 1) done(true);
    else sendCancel(host, connection, done);
  });
}

function sendCancel(host: PoolContext, connection: ServerConnection, done: (isCommitting: boolean) => void): void {
  const stream = host.servers.connect(connection.node);
  // It ends with PostgreSQL's end of it; where that does not come, the statement's connection must not be kept for it.
  const patience = host.clock.after(CANCEL_MS, () => stream.destroy());
  stream.on('error', () => stream.destroy());
  stream.once('close', () => {
    patience.cancel();
    done(false);
  });
  stream.resume();
  stream.on('end', () => stream.destroy());
  stream.write(connection.cancelMessage());
}
