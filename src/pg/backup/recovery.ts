/**
 * Unpacks a backup beside the node's own server, and has PostgreSQL recover it to the restore point, or to a commit before that. PostgreSQL fails if the
 * log ends before that point, so what starts is whole.
 */
import { randomUUID } from 'node:crypto';
import { constants } from 'node:fs';
import { open, rename, rm } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { isThere } from '../../base/absence.ts';
import { FolkmootError } from '../../base/errors.ts';
import { formatLsn } from '../../postgres-rules/lsn.ts';
import { ownParameters } from '../../postgres-rules/own-session.ts';
import { Unpacker } from '../server/base-backup.ts';
import { Configuration, replaceFile } from '../server/configuration.ts';
import {
  makePrivate,
  prepareFolders,
  removeRecovery,
  type ServerFolders,
  SOCKET_NAME,
  syncTree,
} from '../server/folders.ts';
import { Guardian } from '../server/guardian.ts';
import { segmentFileName } from '../server/log-spool.ts';
import { untilSome } from '../server/operations.ts';
import { disableOutsideWork, NO_OUTSIDE_WORK } from '../server/outside-work.ts';
import type { RecoveryPlace } from '../server/postgres-server.ts';
import { Postmaster } from '../server/postmaster.ts';
import { giveTo } from '../server/system-user.ts';
import { historyFileName } from '../server/timeline-history.ts';
import { WireClient } from '../server/wire-client.ts';
import type { Content, RecoveryPlan } from './calls.ts';
import { segmentStart, timelineAt } from './log-layout.ts';
import { emptyTablespaceLocations, OVERLAP_BYTES } from './tablespace-records.ts';

const LOOK_MS = 50;
/** The log is in pg_wal already. Subscriptions and background workers must not act on the world from here. */
const SETTINGS = [
  'restore_command=exit 1',
  'recovery_target_action=promote',
  'hot_standby=off',
  'autovacuum=off',
  ...NO_OUTSIDE_WORK,
  'max_worker_processes=0',
  'wal_keep_size=0',
  'fsync=off',
];

export class Recovery {
  readonly #plan: RecoveryPlan;
  readonly #place: RecoveryPlace;
  readonly #folders: ServerFolders;
  readonly #tablespaces: string;
  readonly #unpacker: Unpacker;
  #archive = '';
  /** Where those begin that have been written. */
  readonly #segments = new Set<bigint>();
  #isKept = false;

  static async open(plan: RecoveryPlan, place: RecoveryPlace): Promise<Recovery> {
    await removeRecovery(place.folders);
    const folders = await prepareFolders(place.folders.recovery, place.user);
    await makePrivate(folders.data, place.user);
    await makePrivate(join(folders.data, 'pg_wal'), place.user);
    return new Recovery(plan, place, folders);
  }

  private constructor(plan: RecoveryPlan, place: RecoveryPlace, folders: ServerFolders) {
    this.#plan = plan;
    this.#place = place;
    this.#folders = folders;
    // Links lead to them, so those that are to stay are unpacked where they stay.
    this.#tablespaces = join((plan.database === undefined ? place.folders : folders).tablespaces, String(Date.now()));
    const quiet = { onSize: async () => undefined, onProgress: () => undefined };
    const options = { folder: folders.data, tablespaces: this.#tablespaces, user: place.user, ...quiet };
    this.#unpacker = new Unpacker(options, () => undefined);
  }

  async put(content: Content, data: Buffer): Promise<void> {
    if ('lsn' in content) return this.#writeLog(BigInt(content.lsn), data);
    if (content.archive !== this.#archive) await this.#unpacker.beginArchive(content.archive);
    this.#archive = content.archive;
    await this.#unpacker.data(data);
  }

  /** `use` gets the socket folder of the recovered server, which is shut down afterwards. */
  async run(signal: AbortSignal, use?: (socketFolder: string) => Promise<void>): Promise<void> {
    const { binaries, user } = this.#place;
    const folders = this.#folders;
    this.#unpacker.finish();
    await this.#unpacker.close();
    await this.#confineTablespaces(signal);
    const clusterName = `folkmoot-${randomUUID().slice(0, 8)}`;
    const list = await this.#configure(clusterName);
    const guardian = await Guardian.start({ dataFolder: folders.data, clusterName }, user);
    try {
      const postmaster = await Postmaster.start(binaries, folders, user, list, signal);
      await untilSome(async () => (postmaster.hasEnded || (await postmaster.isReady()) ? true : null), signal, LOOK_MS);
      if (postmaster.hasEnded) {
        const text = `the recovery of SQL failed: ${await postmaster.lastWords()}`;
        throw new FolkmootError('DATA_DAMAGED', text, 'Remove the cause, or restore an earlier moment.');
      }
      await use?.(folders.socket);
      postmaster.signal('SIGINT');
      await postmaster.ended;
    } finally {
      await guardian.release();
    }
  }

  /** Within `run`. Resolves with the statements that enable them again. */
  disableOutsideWork(signal: AbortSignal): Promise<string[]> {
    return disableOutsideWork(async (sql, database = 'postgres') => {
      const socket = connect({ path: join(this.#folders.socket, SOCKET_NAME), signal });
      const client = await WireClient.open(socket, { ...ownParameters(this.#place.binaries.majorVersion), database });
      return client.query(sql).finally(() => client.close());
    });
  }

  /** Leaves the recovered data where `LocalServer.adoptRestored` finds it. */
  async keep(): Promise<void> {
    await syncTree(this.#folders.data);
    await syncTree(this.#tablespaces);
    await rename(this.#folders.data, this.#place.folders.restored);
    this.#isKept = true;
  }

  /** Removes what was kept, unless a server has adopted it. */
  async discard(): Promise<void> {
    const { restored } = this.#place.folders;
    if (!this.#isKept || !(await isThere(restored))) return;
    for (const path of [restored, this.#tablespaces]) await rm(path, { recursive: true, force: true });
  }

  /** Removes all but what was kept. */
  async close(): Promise<void> {
    await this.#unpacker.close().catch(() => undefined);
    const paths = [this.#folders.socket, this.#folders.root, ...(this.#isKept ? [] : [this.#tablespaces])];
    for (const path of paths) await rm(path, { recursive: true, force: true });
  }

  /** Gives the arguments of the program `postgres`. */
  async #configure(clusterName: string): Promise<string[]> {
    const { server, restorePoint, lastCommit } = this.#plan;
    const { binaries, user } = this.#place;
    const { data } = this.#folders;
    await replaceFile(join(data, 'recovery.signal'), '', user);
    if (server.timeline > 1)
      await replaceFile(join(data, 'pg_wal', historyFileName(server.timeline)), server.history, user);
    const configuration = await Configuration.open(this.#folders, user, clusterName, binaries);
    await configuration.setUsers(server.recoverySettings, true);
    await configuration.cleanAutomatic();
    const stop = lastCommit === undefined ? `name=${restorePoint}` : `lsn=${formatLsn(BigInt(lastCommit))}`;
    const target = [`recovery_target_timeline=${server.timeline}`, `recovery_target_${stop}`];
    return [...configuration.arguments(), ...[...SETTINGS, ...target].flatMap((setting) => ['-c', setting])];
  }

  async #confineTablespaces(signal: AbortSignal): Promise<void> {
    const { segmentBytes } = this.#plan.server;
    for (const start of [...this.#segments]) {
      signal.throwIfAborted();
      const next = start + BigInt(segmentBytes);
      const log = Buffer.alloc(segmentBytes + OVERLAP_BYTES);
      await this.#readLog(start, log.subarray(0, segmentBytes));
      const hasNext = this.#segments.has(next);
      if (hasNext) await this.#readLog(next, log.subarray(segmentBytes));
      if (emptyTablespaceLocations(log, segmentBytes))
        await this.#writeLog(start, hasNext ? log : log.subarray(0, segmentBytes));
    }
  }

  async #readLog(segment: bigint, into: Buffer): Promise<void> {
    const file = await open(this.#segmentPath(segment));
    await file.read(into, 0, into.length, 0).finally(() => file.close());
  }

  #segmentPath(lsn: bigint): string {
    const { server } = this.#plan;
    const name = segmentFileName(timelineAt(server, lsn).timeline, lsn, BigInt(server.segmentBytes));
    return join(this.#folders.data, 'pg_wal', name);
  }

  async #writeLog(from: bigint, data: Buffer): Promise<void> {
    const { server } = this.#plan;
    for (let at = 0; at < data.length;) {
      const lsn = from + BigInt(at);
      const offset = Number(lsn - segmentStart(lsn, server.segmentBytes));
      this.#segments.add(lsn - BigInt(offset));
      const path = this.#segmentPath(lsn);
      const file = await open(path, constants.O_WRONLY | constants.O_CREAT, 0o600);
      try {
        await file.truncate(server.segmentBytes);
        at += (await file.write(data, at, Math.min(data.length - at, server.segmentBytes - offset), offset))
          .bytesWritten;
      } finally {
        await file.close();
      }
      await giveTo(this.#place.user, path);
    }
  }
}
