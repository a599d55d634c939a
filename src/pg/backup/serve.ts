/** Gives SQL its part in a node's backup service. A call is for the first group unless its arguments name another. */

import { FolkmootError } from '../../base/errors.ts';
import { count, optional, recordOf, type Shape, type TypeOf, where } from '../../base/shape.ts';
import type { BackupService } from '../../cluster/backup/backup-service.ts';
import { unavailable } from '../../cluster/backup/messages.ts';
import type { Handler } from '../../cluster/backup/requests.ts';
import { GROUP_DATABASE } from '../../postgres-rules/names.ts';
import type { PostgresGroups } from '../databases/postgres-groups.ts';
import { FEED_ARGUMENTS } from '../feed/feed-calls.ts';
import { FeedService } from '../feed/feed-service.ts';
import { FIRST_GROUP, type GroupId } from '../group/group-record.ts';
import type { PostgresServer } from '../server/postgres-server.ts';
import { PostgresError } from '../server/wire-client.ts';
import { GROUPS_ARGUMENTS, SQL_ARGUMENTS, type SqlHandlers } from './calls.ts';
import { CaptureService } from './capture-service.ts';
import { type ClientPause, GroupsService } from './groups-service.ts';
import { RestoreService } from './restore-service.ts';

const ARGUMENTS: Readonly<Record<string, Shape<object>>> = {
  ...SQL_ARGUMENTS,
  ...GROUPS_ARGUMENTS,
  ...FEED_ARGUMENTS,
  'sql-base-here': SQL_ARGUMENTS['sql-base'],
};
const addressee = recordOf({ group: optional(count) });
type Addressed = TypeOf<typeof addressee>;

interface Services {
  readonly capture: CaptureService;
  readonly restore: RestoreService;
  readonly handlers: SqlHandlers;
}

/** Gives what stops it. */
export function serveSqlBackups(
  backup: BackupService,
  groups: PostgresGroups,
  pause: ClientPause,
  server: (group: GroupId) => PostgresServer | null,
): () => Promise<void> {
  const services = new Map<GroupId, Services>();
  const servicesOf = (id = FIRST_GROUP): Services => {
    const known = services.get(id);
    if (known !== undefined) return known;
    const group = groups.get(id);
    const capture = new CaptureService(group);
    const restore = new RestoreService({
      group,
      server: () => server(id),
      primary: capture.primary,
      isRestoring: () => backup.isRestoring,
      reserve: async (name) =>
        groups.all.length === 1 || (!GROUP_DATABASE.test(name) && (await groups.reserve(name, id)) === id),
    });
    services.set(id, { capture, restore, handlers: { ...capture.handlers, ...restore.handlers } });
    return servicesOf(id);
  };
  const serve = (name: string, handler: Handler<never>): void => {
    const shape = where(ARGUMENTS[name] as Shape<object>, addressee);
    backup.serve(name, shape, (args, data) => Promise.try(handler, args as never, data).catch(rethrow));
  };
  for (const name of Object.keys(servicesOf().handlers) as (keyof SqlHandlers)[]) {
    serve(name === 'sql-base' ? 'sql-base-here' : name, (args: Addressed, data) =>
      servicesOf(args.group).handlers[name](args as never, data),
    );
  }
  // A base is read on the primary's node, so the death of no other node breaks it off.
  serve('sql-base', (args: Addressed) =>
    backup.ask('sql-base-here', args, { node: servicesOf(args.group).capture.primaryNode() }),
  );
  const all = new GroupsService(backup, groups, pause, (id) => servicesOf(id).capture);
  const feed = new FeedService(backup.node, groups, server);
  for (const [name, handler] of Object.entries({ ...all.handlers, ...feed.handlers })) serve(name, handler);
  backup.guest = {
    prepare: (request) => all.prepare(request).catch(rethrow),
    mark: (name) => all.mark(name).catch(rethrow),
  };
  return async () => {
    for (const { capture } of services.values()) capture.stop();
    await Promise.all([...services.values()].map(({ restore }) => restore.stop()));
  };
}

/** The statements are our own, so what PostgreSQL refuses passes: it is stopping, starting, or primary no more. */
function rethrow(error: unknown): never {
  const isLost = error instanceof FolkmootError && error.code === 'NODE_UNREACHABLE';
  throw error instanceof PostgresError || isLost ? unavailable(`PostgreSQL: ${error.message}`) : error;
}
