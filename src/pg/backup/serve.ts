/** Gives SQL its part in a node's backup service. */
import { FolkmootError } from '../../base/errors.ts';
import type { BackupService } from '../../cluster/backup/backup-service.ts';
import { unavailable } from '../../cluster/backup/messages.ts';
import type { Handler } from '../../cluster/backup/requests.ts';
import type { PostgresGroup } from '../group/postgres-group.ts';
import type { PostgresServer } from '../server/postgres-server.ts';
import { PostgresError } from '../server/wire-client.ts';
import type { SqlHandlers } from './calls.ts';
import { CaptureService } from './capture-service.ts';
import { RestoreService } from './restore-service.ts';

/** Gives what stops it. */
export function serveSqlBackups(
  backup: BackupService,
  group: PostgresGroup,
  server: () => PostgresServer | null,
): () => Promise<void> {
  const capture = new CaptureService(group);
  const restore = new RestoreService({
    group,
    server,
    primary: capture.primary,
    isRestoring: () => backup.isRestoring,
  });
  const serve = (name: string, handler: Handler<never>): void =>
    backup.serve(name, (args: never, data) => Promise.resolve(handler(args, data)).catch(rethrow));
  const { 'sql-base': readBase, ...others }: SqlHandlers = { ...capture.handlers, ...restore.handlers };
  for (const [name, handler] of Object.entries(others)) serve(name, handler);
  // A base is read on the primary's node, so the death of no other node breaks it off.
  serve('sql-base-here', readBase);
  serve('sql-base', (args) => backup.ask('sql-base-here', args, { node: capture.primaryNode() }));
  backup.guest = { prepare: () => capture.prepare().catch(rethrow), mark: () => capture.mark().catch(rethrow) };
  return () => {
    capture.stop();
    return restore.stop();
  };
}

/** The statements are our own, so what PostgreSQL refuses passes: it is stopping, starting, or primary no more. */
function rethrow(error: unknown): never {
  const isLost = error instanceof FolkmootError && error.code === 'NODE_UNREACHABLE';
  throw error instanceof PostgresError || isLost ? unavailable(`PostgreSQL: ${error.message}`) : error;
}
