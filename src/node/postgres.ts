/** The PostgreSQL servers of this node, where it has any: their programs found, their folders made, nothing started. */

import { createHash } from 'node:crypto';
import { readdir } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { isThere } from '../base/absence.ts';
import { FolkmootError } from '../base/errors.ts';
import type { Logger } from '../base/log.ts';
import { isLoopback } from '../base/loopback.ts';
import { FIRST_GROUP, type GroupId, inGroup } from '../pg/group/group-record.ts';
import type { LocalOptions } from '../pg/group/local-member.ts';
import { type Binaries, findBinaries, versionOfData } from '../pg/server/binaries.ts';
import type { Row } from '../pg/server/local-server.ts';
import { PostgresServer, type PostgresServerOptions } from '../pg/server/postgres-server.ts';
import {
  defaultAccount,
  findSystemUser,
  OWN_ACCOUNT,
  SHARED_ACCOUNT,
  type SystemUser,
} from '../pg/server/system-user.ts';
import { isStderrCongested } from './logger.ts';
import type { NodeOptions } from './node-api.ts';
import { namesIn, removeTree } from './system/mount-points.ts';

/** Below the data folder, with the id of any group but the first; it belongs to the user of PostgreSQL. */
const POSTGRES_FOLDER = 'postgres';
/** Below the data folder, for PostgreSQL from an npm package that the node cannot write to. */
const PROGRAMS_FOLDER = 'postgres-programs';
/** With `/.s.PGSQL.5432` behind it, the path of a socket may have 103 bytes. */
const SOCKET_FOLDER_BYTES_MAX = 103 - '/.s.PGSQL.5432'.length;

type LocalPostgres = LocalOptions & { readonly server: PostgresServer; readonly user: SystemUser | null };

/** Null when the node is to have none, or has no programs for it and is not told that it must. */
async function openPostgres(options: NodeOptions, logger: Logger): Promise<LocalPostgres | null> {
  const { postgres, postgresBin, postgresUser, dataFolder } = options;
  if (postgres === 'off') return null;
  const folder = join(dataFolder, POSTGRES_FOLDER);
  const serverData = join(folder, 'data');
  const user = await findSystemUser(postgresUser ?? (await defaultAccount(serverData)));
  const search = await findBinaries({
    folder: postgresBin,
    user,
    dataFolder: serverData,
    ownFolder: join(dataFolder, PROGRAMS_FOLDER),
  });
  if ('problem' in search) {
    // Without its server, the group would miss one that it counts on.
    const isNeeded = postgres === 'on' || (await versionOfData(serverData)) !== null;
    if (isNeeded) throw new FolkmootError('OPTION_INVALID', search.problem, search.cure);
    logger.info({}, `no PostgreSQL door: ${search.problem}. ${search.cure}`);
    return null;
  }
  const { binaries, passedOver } = search;
  if (passedOver !== undefined)
    logger.warn(
      {},
      `PostgreSQL ${binaries.version} of the system runs in place of the project's npm package: ${passedOver}`,
    );
  logger.info({ version: binaries.version, folder: binaries.folder }, 'PostgreSQL found');
  if (postgresUser === undefined && user?.name === SHARED_ACCOUNT) {
    // Refusing a node that has run like this would keep its cluster from an upgrade.
    if (!isLoopback(options.host) && !(await isThere(folder))) throw sharedAccount();
    logger[isLoopback(options.host) ? 'info' : 'warn'](
      {},
      `PostgreSQL runs as ${SHARED_ACCOUNT}, so other programs that do can read its data. Stop the node, run "useradd --system ${OWN_ACCOUNT}" and "chown -R --from=${SHARED_ACCOUNT} ${OWN_ACCOUNT}: ${folder}", and start it again`,
    );
  }
  const server = await PostgresServer.open({ folder, binaries, user, ...serverOptions(options, logger) });
  return { server, place: server.place, folder, socketFolder: socketFolderIn(folder), user };
}

function sharedAccount(): FolkmootError {
  return new FolkmootError(
    'OPTION_INVALID',
    `PostgreSQL would run as ${SHARED_ACCOUNT}, and every other program that does would be its superuser`,
    `Run "useradd --system ${OWN_ACCOUNT}", or run the node under an account of its own. To accept that risk, add --postgres-user=${SHARED_ACCOUNT}.`,
  );
}

/** What the node's options mean for the server of any group. */
function serverOptions(
  options: NodeOptions,
  logger: Logger,
): Omit<PostgresServerOptions, 'folder' | 'binaries' | 'user'> {
  const logSink = options.logPostgres ? { logger, isCongested: isStderrCongested } : undefined;
  return { binaryFolders: options.postgresBin, logger, logSink };
}

/** The servers of this node, one for each group. */
export class LocalServers {
  readonly #options: NodeOptions;
  readonly #logger: Logger;
  readonly #opened = new Map<GroupId, LocalPostgres>();

  constructor(options: NodeOptions, logger: Logger) {
    this.#options = options;
    this.#logger = logger;
  }

  /** Opens the first group's. False when the node has no PostgreSQL. */
  async find(): Promise<boolean> {
    const first = await openPostgres(this.#options, this.#logger);
    if (first !== null) this.#opened.set(FIRST_GROUP, first);
    return first !== null;
  }

  serverOf(group: GroupId): PostgresServer | null {
    return this.#opened.get(group)?.server ?? null;
  }

  async binariesOf(version: number): Promise<Binaries | undefined> {
    return (await this.serverOf(FIRST_GROUP)?.placeFor(version))?.binaries;
  }

  /** The rows of all that run. */
  async inspect(sql: string): Promise<Row[]> {
    return (await Promise.all([...this.#opened.values()].map(({ server }) => server.inspect(sql)))).flat();
  }

  async open(group: GroupId): Promise<LocalPostgres | null> {
    const first = this.#opened.get(FIRST_GROUP) ?? null;
    if (first === null || group === FIRST_GROUP) return first;
    const { postgresBin } = this.#options;
    const { user } = first;
    const folder = this.#folderOf(group);
    const dataFolder = join(folder, 'data');
    const version = (await versionOfData(dataFolder)) ?? first.server.majorVersion;
    const ownFolder = join(this.#options.dataFolder, PROGRAMS_FOLDER);
    const search = await findBinaries({ folder: postgresBin, user, dataFolder, version, ownFolder });
    if ('problem' in search) throw new FolkmootError('OPTION_INVALID', search.problem, search.cure);
    const { binaries } = search;
    const logger = this.#logger.child({ group });
    const server = await PostgresServer.open({ folder, binaries, user, ...serverOptions(this.#options, logger) });
    const local = { server, place: server.place, folder, socketFolder: socketFolderIn(folder), user };
    this.#opened.set(group, local);
    return local;
  }

  async remove(group: GroupId): Promise<void> {
    const folder = this.#folderOf(group);
    // A mount point stays.
    if ((await namesIn(folder)).length === 0) return await removeTree(folder);
    await (this.#opened.get(group) ?? (await this.open(group)))?.server.remove();
    this.#opened.delete(group);
    for (const path of [socketFolderIn(folder), folder]) await removeTree(path);
  }

  #folderOf(group: GroupId): string {
    return join(this.#options.dataFolder, inGroup(POSTGRES_FOLDER, group));
  }
}

/** The highest group that has a folder there. */
export async function lastGroupIn(dataFolder: string): Promise<GroupId> {
  const named = new RegExp(`^${POSTGRES_FOLDER}\\.(\\d{1,4})$`);
  return Math.max(FIRST_GROUP, ...(await readdir(dataFolder)).map((name) => Number(named.exec(name)?.[1] ?? 0)));
}

/** Absolute, since a standby would take any other path for the name of a host. */
export function socketFolderIn(serverFolder: string): string {
  const folder = resolve(serverFolder);
  const inside = join(folder, 'primary');
  // A standby would read a path with a comma as two.
  if (Buffer.byteLength(inside) <= SOCKET_FOLDER_BYTES_MAX && !inside.includes(',')) return inside;
  const id = createHash('sha256').update(folder).digest('hex').slice(0, 12);
  return join(tmpdir(), `folkmoot-pp-${id}`);
}
