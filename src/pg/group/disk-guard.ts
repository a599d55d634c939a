/**
 * Keeps PostgreSQL from running into a full disk. A server that cannot write its log ends, and does not start again before there is
 * room, so reads would end, too. Therefore transactions become read-only while there is still some, and a file is given back for
 * the case that somebody else has taken the rest at once.
 */
import { rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Logger } from '../../base/log.ts';
import type { NodeId } from '../../cluster/view.ts';
import { freeSpace, SPACE_LEFT_BYTES } from '../../storage/free-space.ts';
import type { LocalServer } from '../server/local-server.ts';
import type { GroupRecord } from './group-record.ts';

/** For transactions that are under way, and for a checkpoint. */
const ROOM_BYTES_MIN = 64 * 1024 * 1024;
const AMPLE_BYTES = 32 * ROOM_BYTES_MIN;
/** Once full, a disk needs so much more; taking the reserve back must not fill it again. */
const MARGIN_BYTES = 4 * SPACE_LEFT_BYTES;

/** Whether the primary has no room, or too few standbys have for a commit. `isFull` is undefined for a server that is away. */
export function lacksRoom({ primary, voters, k }: GroupRecord, isFull: (node: NodeId) => boolean | undefined): boolean {
  const standbys = voters.filter(({ node }) => node !== primary).map(({ node }) => isFull(node));
  const roomy = standbys.filter((is) => is === false).length;
  return isFull(primary) === true || (roomy < k && standbys.includes(true));
}

export class DiskGuard {
  /** The disk of this node has too little room for PostgreSQL. */
  isFull = false;
  /** So much that a look every second is enough. */
  hasAmpleRoom = false;
  readonly #server: Pick<LocalServer, 'setReadOnly'>;
  readonly #folder: string;
  readonly #log: Logger;
  #hasReserve: boolean | undefined;
  /** As the server was told; undefined when that is not known. */
  #isReadOnly: boolean | undefined = false;
  #wasReadOnly = false;
  #isMeasuring = false;
  #isTelling = false;

  constructor(server: Pick<LocalServer, 'setReadOnly'>, folder: string, logger: Logger) {
    this.#server = server;
    this.#folder = folder;
    this.#log = logger;
  }

  /** As the server was last told with success. */
  get isReadOnly(): boolean {
    return this.#wasReadOnly;
  }

  /** To be called several times a second. What fails is tried again then. */
  look(refusesWrites: boolean): void {
    if (!this.#isMeasuring) void this.#measure();
    // Apart from measuring: a server that is being copied takes no orders for a long time.
    if (!this.#isTelling && refusesWrites !== this.#isReadOnly) void this.#tell(refusesWrites);
  }

  async #measure(): Promise<void> {
    this.#isMeasuring = true;
    const { bytes } = await freeSpace(this.#folder);
    const isFull = bytes < ROOM_BYTES_MIN + (this.isFull ? MARGIN_BYTES : 0);
    if (isFull && !this.isFull) this.#log.error({ bytes }, 'the disk is too full for PostgreSQL; free some space');
    if (!isFull && this.isFull) this.#log.info({ bytes }, 'the disk has room for PostgreSQL again');
    this.isFull = isFull;
    this.hasAmpleRoom = bytes >= AMPLE_BYTES;
    await this.#keepReserve(!isFull).catch((error: unknown) => this.#log.debug({ error }, 'no reserve for PostgreSQL'));
    this.#isMeasuring = false;
  }

  /** As large as what log and store leave free, so that they do not take it when it is given back. */
  async #keepReserve(isWanted: boolean): Promise<void> {
    if (isWanted === this.#hasReserve) return;
    const path = join(this.#folder, 'reserve');
    if (!isWanted) await rm(path, { force: true });
    else if ((await stat(path).catch(() => null))?.size !== SPACE_LEFT_BYTES) {
      await writeFile(path, Buffer.alloc(SPACE_LEFT_BYTES), { mode: 0o600 });
    }
    this.#hasReserve = isWanted;
  }

  async #tell(isReadOnly: boolean): Promise<void> {
    this.#isTelling = true;
    this.#isReadOnly = undefined;
    try {
      await this.#server.setReadOnly(isReadOnly);
      this.#isReadOnly = isReadOnly;
      this.#wasReadOnly = isReadOnly;
    } catch (error) {
      this.#log.debug({ error }, 'PostgreSQL was not told whether there is room');
    }
    this.#isTelling = false;
  }
}
