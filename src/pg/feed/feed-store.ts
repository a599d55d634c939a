/**
 * What one server of a standby cluster has staged, in the folder `feed` beside its data. Each base has a folder, named by its number:
 *
 *   data/          the unpacked base backup, until the server adopts it
 *   tablespaces/   likewise
 *   whole          exists once all of the base backup is durable
 *   range, *.log   the log that follows it (staged-log.ts)
 */
import { mkdir, readdir, rename, rm, symlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { isThere } from '../../base/absence.ts';
import { FolkmootError } from '../../base/errors.ts';
import { unavailable } from '../../cluster/backup/messages.ts';
import { freeSpace } from '../../storage/free-space.ts';
import { type Content, PIECE_BYTES } from '../backup/calls.ts';
import { segmentStart, timelineAt } from '../backup/log-layout.ts';
import { emptyTablespaceLocations, OVERLAP_BYTES } from '../backup/tablespace-records.ts';
import { Unpacker } from '../server/base-backup.ts';
import { replaceFile } from '../server/configuration.ts';
import { makePrivate, removeOthers, replaceData, syncFolder, syncTree } from '../server/folders.ts';
import { segmentFileName } from '../server/log-spool.ts';
import { Operations } from '../server/operations.ts';
import type { RecoveryPlace } from '../server/postgres-server.ts';
import { historyFileName, historyUpTo } from '../server/timeline-history.ts';
import type { GroupPoint } from './sql-point.ts';
import { readAt, StagedLog } from './staged-log.ts';

export type FeedPlace = Omit<RecoveryPlace, 'binaries'>;

interface Base {
  readonly log: StagedLog;
  /** Null once it is whole. `copy` tells one sender's pieces from another's, and `next` is the index of the piece that it expects. */
  arriving: { readonly unpacker: Unpacker; readonly copy: string; archive: string; next: number } | null;
}

/** The place of a piece in the copy of a base. */
export interface Turn {
  readonly copy: string;
  readonly index: number;
}

/** Staging leaves so much to the tablets, which share the disk. */
const SPARED_BYTES = 64 * 1024 * 1024;

export class FeedStore {
  readonly #place: FeedPlace;
  readonly #folder: string;
  readonly #bases = new Map<number, Base>();
  readonly #turns = new Operations();

  static async open(place: FeedPlace): Promise<FeedStore> {
    const store = new FeedStore(place);
    for (const base of (await namesIn(store.#folder)).map(Number)) {
      if (!(await isThere(store.#path(base, 'whole')))) await store.#remove(base);
      else store.#bases.set(base, { log: await StagedLog.open(store.#path(base)), arriving: null });
    }
    return store;
  }

  private constructor(place: FeedPlace) {
    this.#place = place;
    this.#folder = join(place.folders.root, 'feed');
  }

  get bases(): number[] {
    return [...this.#bases.keys()];
  }

  /** Where the durable log of a base ends; 0 unless the base is whole. */
  endOf(base: number): bigint {
    const found = this.#bases.get(base);
    return found?.arriving === null ? found.log.end : 0n;
  }

  /** Replaces an unfinished copy of that base. A whole one stays, since a step may count on it. */
  begin(base: number, copy: string, bytes: number): Promise<void> {
    const { user } = this.#place;
    return this.#turns.run(async () => {
      if (this.endOf(base) > 0n) return;
      await this.#remove(base);
      await this.#checkRoom(bytes * 1.1);
      const folder = this.#path(base, 'data');
      await mkdir(this.#path(base), { recursive: true, mode: 0o700 });
      await makePrivate(folder, user);
      const quiet = { onSize: async () => undefined, onProgress: () => undefined };
      const unpacker = new Unpacker({ folder, tablespaces: this.#tablespaces(base), user, ...quiet }, () => undefined);
      const log = await StagedLog.open(this.#path(base));
      this.#bases.set(base, { log, arriving: { unpacker, copy, archive: '', next: 0 } });
    });
  }

  /** A whole base takes any log that continues its own. One that arrives takes its pieces in turn, and null ends them. */
  put(base: number, content: Content | null, data: Buffer, turn?: Turn): Promise<void> {
    return this.#turns.run(async () => {
      const found = this.#bases.get(base);
      if (found === undefined) throw lacksBase();
      const { log, arriving } = found;
      if (arriving !== null && (turn?.copy !== arriving.copy || turn.index > arriving.next)) throw lacksBase();
      if (arriving !== null && turn?.index !== arriving.next) return;
      await this.#checkRoom(data.length);
      // A piece that fails half way cannot be repeated.
      if (arriving !== null) arriving.next = -1;
      if (content === null) await this.#finish(base, found);
      else if ('lsn' in content) await log.append(BigInt(content.lsn), data);
      else if (arriving !== null) {
        if (content.archive !== arriving.archive) await arriving.unpacker.beginArchive(content.archive);
        arriving.archive = content.archive;
        await arriving.unpacker.data(data);
      }
      if (arriving !== null && turn !== undefined) arriving.next = turn.index + 1;
    });
  }

  /** Makes a whole base the data of the server, which must not run. After a crash it may be repeated. */
  adopt({ base, timeline, history }: GroupPoint): Promise<void> {
    const { folders, user } = this.#place;
    return this.#turns.run(async () => {
      const data = this.#path(base, 'data');
      const tablespaces = join(folders.tablespaces, `feed-${base}`);
      if (await isThere(data)) {
        for (let each = 2; each <= timeline; each += 1)
          await replaceFile(join(data, 'pg_wal', historyFileName(each)), historyUpTo(history, each), user);
        if (await isThere(this.#tablespaces(base))) {
          await makePrivate(folders.tablespaces, user);
          await rm(tablespaces, { recursive: true, force: true });
          await rename(this.#tablespaces(base), tablespaces);
          await syncFolder(folders.tablespaces);
        }
        for (const oid of await namesIn(tablespaces))
          await relink(join(data, 'pg_tblspc', oid), join(tablespaces, oid));
        await replaceData(folders, data);
      }
      await removeOthers(folders.tablespaces, tablespaces);
    });
  }

  /** For this node's server, in which no tablespace may lead to a folder of the primary's machine. Null when it was dropped. */
  readForReplay(base: number, from: bigint, to: bigint): Promise<Buffer | null> {
    return this.#turns.run(async () => {
      const log = this.#bases.get(base)?.log;
      if (log === undefined || from < log.start || to > log.end) return null;
      const page = BigInt(OVERLAP_BYTES);
      const first = segmentStart(from - page < log.start ? from : from - page, OVERLAP_BYTES);
      const last = segmentStart(to, OVERLAP_BYTES) + 2n * page;
      const pages = Buffer.concat([await log.read(first, last < log.end ? last : log.end)], Number(last - first));
      emptyTablespaceLocations(pages, Number(to - first));
      return pages.subarray(Number(from - first), Number(to - first));
    });
  }

  /** The next bytes for another server. What was dropped here is read from PostgreSQL's own files; null when they are gone, too. */
  readForPeer(point: GroupPoint, from: bigint): Promise<Buffer | null> {
    return this.#turns.run(async () => {
      const log = this.#bases.get(point.base)?.log;
      if (log === undefined || this.endOf(point.base) < BigInt(point.end)) throw lacksBase();
      const wanted = Math.min(PIECE_BYTES, Number(BigInt(point.end) - from));
      if (from >= log.start) return log.read(from, from + BigInt(wanted));
      const name = segmentFileName(timelineAt(point, from).timeline, from, BigInt(point.segmentBytes));
      const path = join(this.#place.folders.data, 'pg_wal', name);
      const offset = Number(from - segmentStart(from, point.segmentBytes));
      const data = await readAt(path, offset, Math.min(wanted, point.segmentBytes - offset)).catch(() => null);
      // PostgreSQL renames a segment before it writes other log into it.
      return (await isThere(path)) ? data : null;
    });
  }

  /** A WAL receiver begins at the start of a segment, and a record there may have begun in the one before. */
  dropReplayed({ base, segmentBytes }: GroupPoint, replayed: bigint): Promise<void> {
    const needed = segmentStart(replayed, segmentBytes) - BigInt(segmentBytes);
    return this.#turns.run(async () => this.#bases.get(base)?.log.dropBefore(needed));
  }

  remove(base: number): Promise<void> {
    return this.#turns.run(() => this.#remove(base));
  }

  close(): Promise<void> {
    return this.#turns.run(async () => {
      for (const { arriving } of this.#bases.values()) await arriving?.unpacker.close().catch(() => undefined);
      this.#bases.clear();
    });
  }

  async #checkRoom(bytes: number): Promise<void> {
    const { root } = this.#place.folders;
    const [needed, { bytes: free }] = [bytes + SPARED_BYTES, await freeSpace(root)];
    if (needed <= free) return;
    const text = `the standby's SQL needs ${Math.ceil(needed / 1e6)} MB in ${root}, and ${Math.floor(free / 1e6)} MB are free`;
    throw new FolkmootError('DISK_FULL', text, 'Make room on that disk.');
  }

  async #finish(base: number, found: Base): Promise<void> {
    if (found.arriving === null) return;
    found.arriving.unpacker.finish();
    await found.arriving.unpacker.close();
    await syncTree(this.#folder);
    await replaceFile(this.#path(base, 'whole'), '', null);
    await syncFolder(this.#path(base));
    found.arriving = null;
  }

  async #remove(base: number): Promise<void> {
    const unpacker = this.#bases.get(base)?.arriving?.unpacker;
    this.#bases.delete(base);
    await unpacker?.close().catch(() => undefined);
    for (const path of [this.#path(base, 'whole'), this.#path(base)]) await rm(path, { recursive: true, force: true });
  }

  #path(base: number, name = ''): string {
    return join(this.#folder, String(base), name);
  }

  #tablespaces(base: number): string {
    return this.#path(base, 'tablespaces');
  }
}

async function relink(link: string, target: string): Promise<void> {
  await rm(link, { recursive: true, force: true });
  await symlink(target, link);
  await syncFolder(dirname(link));
}

async function namesIn(folder: string): Promise<string[]> {
  return (await isThere(folder)) ? readdir(folder) : [];
}

function lacksBase(): FolkmootError {
  return unavailable('a PostgreSQL server of the standby lacks what comes before');
}
