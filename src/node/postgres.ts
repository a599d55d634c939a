/** The PostgreSQL server of this node, where it has one: its programs found, its folders made, nothing started. */

import { createHash } from 'node:crypto';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { PostgresStatus } from '../admin/cluster-status.ts';
import { FolkmootError } from '../base/errors.ts';
import type { Logger } from '../base/log.ts';
import { isLoopback } from '../base/loopback.ts';
import { formatLsn } from '../base/postgres-lsn.ts';
import type { LocalOptions } from '../pg/group/local-member.ts';
import type { PostgresGroup } from '../pg/group/postgres-group.ts';
import { LOST_SLOT_MS } from '../pg/group/slot-rules.ts';
import { findBinaries, versionOfData } from '../pg/server/binaries.ts';
import { PostgresServer } from '../pg/server/postgres-server.ts';
import { defaultAccount, findSystemUser, OWN_ACCOUNT, SHARED_ACCOUNT } from '../pg/server/system-user.ts';
import type { NodeOptions } from './node-api.ts';

/** Below the data folder; it belongs to the user of PostgreSQL. */
const POSTGRES_FOLDER = 'postgres';
/** With `/.s.PGSQL.5432` behind it, the path of a socket may have 103 bytes. */
const SOCKET_FOLDER_BYTES_MAX = 103 - '/.s.PGSQL.5432'.length;

export type LocalPostgres = LocalOptions & { readonly server: PostgresServer };

/** Null when the node is to have none, or has no programs for it and is not told that it must. */
export async function openPostgres(options: NodeOptions, logger: Logger): Promise<LocalPostgres | null> {
  const { postgres, postgresBin, postgresUser, dataFolder } = options;
  if (postgres === 'off') return null;
  const folder = join(dataFolder, POSTGRES_FOLDER);
  const serverData = join(folder, 'data');
  const user = await findSystemUser(postgresUser ?? (await defaultAccount(serverData)));
  const search = await findBinaries({ folder: postgresBin, user, dataFolder: serverData });
  if ('problem' in search) {
    // Without its server, the group would miss one that it counts on.
    const isNeeded = postgres === 'on' || (await versionOfData(serverData)) !== null;
    if (isNeeded) throw new FolkmootError('OPTION_INVALID', search.problem, search.cure);
    logger.info({}, `no PostgreSQL door: ${search.problem}. ${search.cure}`);
    return null;
  }
  const { binaries } = search;
  logger.info({ version: binaries.version, folder: binaries.folder }, 'PostgreSQL found');
  if (postgresUser === undefined && user?.name === SHARED_ACCOUNT) {
    logger[isLoopback(options.host) ? 'info' : 'warn'](
      {},
      `PostgreSQL runs as ${SHARED_ACCOUNT}, so other programs that do can read its data. Stop the node, run "useradd --system ${OWN_ACCOUNT}" and "chown -R --from=${SHARED_ACCOUNT} ${OWN_ACCOUNT}: ${folder}", and start it again`,
    );
  }
  const server = await PostgresServer.open({ folder, binaries, binaryFolders: postgresBin, user, logger });
  return { server, folder, socketFolder: socketFolderIn(folder), user };
}

/** The state of the group, for `status`; null where there is none. */
export function postgresStatus(group: PostgresGroup): PostgresStatus | null {
  const { record } = group;
  if (record === null) return null;
  const { availability, reason, epoch, primary, servers } = group.view();
  let end = 0n;
  for (const { replayedLsn } of servers) if (replayedLsn > end) end = replayedLsn;
  // The gateway goes on with reads; whoever asks for the status wants to know whether the database works.
  const { stall } = group;
  return {
    availability: stall === '' ? availability : 'unavailable',
    reason: stall === '' ? reason : stall,
    epoch,
    primary,
    servers: servers.map(({ node, name, role, isReader, isAlive, replayedLsn, note }) => ({
      node,
      name,
      role,
      ...(isReader && { reader: true }),
      alive: isAlive,
      replayed: formatLsn(replayedLsn),
      lag_bytes: Number(end - replayedLsn),
      note,
    })),
    readersWanted: record.readersWanted ?? 0,
    slots: group.slots.map(({ isActive, isInvalid, ...slot }) => ({ ...slot, active: isActive, invalid: isInvalid })),
    lostSlots: (record.lostSlots ?? []).filter(({ at_ms }) => Date.now() - at_ms < LOST_SLOT_MS),
    settings: record.settings,
    overrides: record.overrides,
    version: record.version,
    upgrade: record.upgrade,
  };
}

function socketFolderIn(folder: string): string {
  const inside = join(folder, 'primary');
  // A standby would read a path with a comma as two.
  if (Buffer.byteLength(inside) <= SOCKET_FOLDER_BYTES_MAX && !inside.includes(',')) return inside;
  const id = createHash('sha256').update(folder).digest('hex').slice(0, 12);
  return join(tmpdir(), `folkmoot-pp-${id}`);
}
