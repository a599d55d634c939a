/**
 * One PostgreSQL server of this node, as the group sees it. The real one is `PostgresServer` (postgres-server.ts); the group's
 * own tests have simulated ones.
 *
 * Operations are carried out one after the other in the order of the calls, but for `stop`, `fence` and `remove`: they interrupt what
 * is going on, whose promise is then rejected. What fails for reasons outside is a `FolkmootError`.
 */
import type { Duplex } from 'node:stream';
import { FolkmootError } from '../../base/errors.ts';

/** How far a server is in the write-ahead log. */
export interface Position {
  /** The timeline of what has been replayed; a primary's own. */
  readonly timeline: number;
  /** Durable here and on that timeline. Of a primary, what it has flushed. */
  readonly received: bigint;
  /** Visible here; never more than `received`. */
  readonly replayed: bigint;
}

/**
 * - absent: there is no complete data folder.
 * - stopped: there is one, and no process of it is alive.
 * - failed: it ended by itself, or did not start. No process of it is alive any more; `failure` says why.
 */
export type ServerState = 'absent' | 'stopped' | 'starting' | 'standby' | 'primary' | 'stopping' | 'failed';

/** Whom a standby follows. */
export interface Follow {
  /** What it calls itself at the primary; PostgreSQL counts synchronous standbys by it. */
  readonly applicationName: string;
  /** A folder with a socket `.s.PGSQL.5432` that leads to the primary. */
  readonly socketFolder: string;
}

/** A standby that is connected to this primary. */
export interface Replica {
  readonly applicationName: string;
  /** 'streaming' when it is caught up or nearly so. */
  readonly state: string;
  readonly flushed: bigint;
  readonly replayed: bigint;
}

/** A logical slot that outlives its session. */
export interface Slot {
  readonly name: string;
  readonly database: string;
  readonly plugin: string;
  readonly isActive: boolean;
  /** Bytes of log that are kept for it. */
  readonly retained_bytes: number;
  /** It was too far behind, and PostgreSQL has given it up. */
  readonly isInvalid: boolean;
}

/** A timeline of a server's past, and where the next one in the list forked off it. */
export interface Ancestor {
  readonly timeline: number;
  readonly end: bigint;
}

/**
 * A server needs log that it does not have and that nobody will give it: of a copy that is not consistent without it. What it has can
 * only be replaced.
 */
export class LogMissing extends FolkmootError {
  constructor(reason: string) {
    super('CONFLICT', `the PostgreSQL server of this node lacks log: ${reason}`, 'It is copied from the primary.');
  }
}

/** There is no room for a copy beside what it is to replace, and that is needed. */
export class NoRoom extends FolkmootError {
  constructor(bytes: number, free: number, hasData: boolean) {
    const [needed, left] = [bytes, free].map((size) => Math.ceil(size / 1024 ** 2));
    super(
      'DISK_FULL',
      `the disk has no room for a copy of the primary's data (${needed} MB; ${left} MB are free)${hasData ? ', and what is there may be the last other copy' : ''}`,
      hasData
        ? 'Make room on the disk, or start the other PostgreSQL servers of the group. folkmoot pg reinit deletes it first, which leaves the primary with the only copy.'
        : 'Make room on the disk.',
    );
  }
}

/** Settings that a running server has been given, and takes only by a restart. */
export interface PendingSettings {
  readonly names: readonly string[];
  /** Those of them that a restart would not change yet: a standby needs as much as its primary has (required-settings.ts). */
  readonly held: readonly string[];
}

export type Row = readonly (string | null)[];

export type StopMode = 'clean' | 'fast' | 'immediate';

export interface LocalServer {
  readonly state: ServerState;
  /** Why the state is 'failed', with the last words of PostgreSQL's log; empty otherwise. */
  readonly failure: string;
  /** The socket of the server when it runs: `<folder>/.s.PGSQL.5432`. */
  readonly socketPath: string;
  /** Calls `listener` after each change of `state`; gives back how to end that. */
  watch(listener: () => void): () => void;

  /** Whether there is a data folder that is complete: not one that a clone or a rewind has left half done. */
  exists(): Promise<boolean>;
  /** The identifier of the data folder, running or not. Null when there is none. */
  systemIdentifier(): Promise<string | null>;
  /** Makes an empty database. Nothing is started. */
  initialize(): Promise<void>;
  /**
   * Replaces what is there by a copy of the server that `connect` leads to. `onProgress` hears how much has arrived. What was there stays until the copy is complete. When the disk has
   * no room for both, `mayGiveUp` is asked whether it may be deleted before; if not, that throws `NoRoom`. The source's log goes on
   * arriving until the next start or stop; a start that follows resolves when the server has caught up (catch-up.ts).
   */
  clone(
    connect: () => Duplex,
    label: string,
    onProgress?: (bytes: number, total: number) => void,
    mayGiveUp?: () => boolean,
  ): Promise<void>;
  /**
   * Makes this stopped server one that can follow the primary behind the socket in `sourceSocketFolder`, from which it has diverged. False
   * when it cannot be done: there is no pg_rewind, or it failed. Then clone.
   */
  rewind(sourceSocketFolder: string): Promise<boolean>;

  /**
   * Starts as standby. Resolves when it takes connections, which is when it is consistent, or, before that, when it streams: it may have
   * more than it has replayed. With null it follows nobody, and resolves when everything that it has is replayed: that tells the
   * position of a server of unknown past without letting anybody write or see. Throws `LogMissing` when that is not enough to be consistent.
   * Takes as long as the replay does.
   */
  startStandby(follow: Follow | null): Promise<void>;
  /**
   * As `startStandby(null)`, for a primary that was shut down cleanly and is likely to be primary again. Any recovery
   * would empty its unlogged tables, so nothing runs until it follows or is promoted, and a promotion keeps its timeline.
   * Resolves with the end of its log; null when it has ended otherwise, and nothing was done.
   */
  startDormant(): Promise<bigint | null>;
  /** Starts as primary: only a new database or the one primary of a planned restart. */
  startPrimary(): Promise<void>;
  /**
   * Follows another primary, without a restart. Null cuts: resolves when nothing is received any more and everything that was
   * received has been replayed. One that is not consistent yet is ended instead, with NOT_READY.
   */
  follow(follow: Follow | null): Promise<void>;
  /** A cut that ends neither a session nor the server. False: it is not complete, and `follow` has to say what comes next. */
  tryCut(): Promise<boolean>;
  /**
   * Whether this standby has asked its primary for a while for log that that one does not have (any more): it can only be copied anew. To be
   * called a few times a second.
   */
  isRefusedLog(): Promise<boolean>;
  /** Whether it follows a primary, has failed to read log that it has received, and waits just now to try again. */
  retriesRecord(): Promise<boolean>;
  /**
   * False, or no answer, when its processes stand still, its socket is gone, or it has waited for its disk since the last call without writing
   * any log. True for one that does not run. Never rejects. One call at a time.
   */
  makesProgress(): Promise<boolean>;
  /** Throws NOT_READY before the server takes connections. */
  position(): Promise<Position>;
  /** Resolves when it takes writes, with the new timeline. `disablesOutsideWork`: before any has run, at the price of a restart. */
  promote(options?: { readonly disablesOutsideWork: boolean }): Promise<Position>;
  /** The version of the programs that it runs with. */
  readonly majorVersion: number;
  /** Why it cannot be upgraded to that major version; '' when it can. */
  upgradeObstacle(version: number): Promise<string>;
  /**
   * For a primary that serves nobody. Resolves when it is primary again: of the new version with '', or of the old one with
   * the reason.
   */
  upgrade(version: number): Promise<string>;
  /** For a primary that serves nobody: restarts it with the data that a restore has left for it. False when there is none. */
  adoptRestored(): Promise<boolean>;
  /** Where that timeline forked off its parent. Throws NOT_FOUND when this server does not know it. */
  forkOf(timeline: number): Promise<bigint>;
  /** The timelines before that one, oldest first, each with where it was left. Empty for the first timeline. */
  ancestorsOf(timeline: number): Promise<readonly Ancestor[]>;

  /**
   * `ANY k (names)`. Resolves when no commit can be acknowledged by an older rule any more. k = 0: nobody is waited for, for a group of
   * one. May be called in any state; it is kept over restarts.
   */
  setSynchronous(names: readonly string[], k: number): Promise<void>;
  /**
   * Replaces the users' settings. Gives back the names that have an effect only after a restart. Throws BAD_REQUEST when one is
   * managed, unknown or has a wrong value; nothing has changed then. `isStored`: they were taken before, perhaps by older software, and
   * those that users may not set are left out.
   */
  setSettings(settings: Readonly<Record<string, string>>, isStored?: boolean): Promise<readonly string[]>;
  /** The names of {@link PendingSettings}, as of the last start or `setSettings`; none while it does not run. */
  readonly pending: readonly string[];
  /** After the operations that were asked for before. */
  pendingSettings(): Promise<PendingSettings>;
  /**
   * Whether `asked`, one of these settings, is good: throws BAD_REQUEST with the reason when it is not. One that a running server does not
   * take is tried on another server.
   */
  trySetting(asked: string, settings: Readonly<Record<string, string>>): Promise<void>;
  /**
   * After a start that failed: when an empty server does not start with these settings of users either, the next start goes without them, but
   * for those that replication slots want. They were good on another machine.
   */
  leaveOutBad(settings: Readonly<Record<string, string>>): Promise<void>;
  /**
   * Runs a statement as superuser; the rows of the last one when there are several. One at a time. `synchronous_commit` is on,
   * so on a primary a change waits for the standbys. Throws `PostgresError` for what PostgreSQL refuses.
   */
  query(sql: string, database?: string): Promise<readonly Row[]>;
  /** The standbys that are connected to this primary. */
  replication(): Promise<readonly Replica[]>;
  /**
   * Ends a standby that has stopped replaying because it has less of a setting (max_connections) than its primary by now. It starts with
   * enough.
   */
  endOutgrown(): Promise<void>;
  /** Keeps that many bytes of the newest log for standbys, also over restarts. Slots keep at most `slot_bytes`, if given. */
  keepLog(bytes: number, slot_bytes?: number): Promise<void>;
  /** A primary's logical slots, or a standby's complete copies of them. */
  slots(): Promise<readonly Slot[]>;
  /** The one that it runs with, which may not be that of its settings yet. */
  walLevel(): Promise<string>;
  /** Gives a primary these physical slots for members, and no others. Resolves with those that it has. */
  keepMemberSlots(names: readonly string[]): Promise<readonly string[]>;
  /** A standby follows through that physical slot and copies the logical ones, until '' or its next start or `follow`. */
  copySlots(through: string): Promise<void>;
  /** Clients' transactions are read-only unless they say otherwise, for lack of room on disks. */
  setReadOnly(isReadOnly: boolean): Promise<void>;
  /** How many bytes the log could have if it had the disk for itself and what is on it now. */
  roomForLog(): Promise<number>;

  /**
   * Ends a primary in order, as `stop('fast')`, which waits for its end. Resolves as soon as it has written its last record, with the
   * place where that begins: it acknowledges nothing any more, but may still be sending to standbys. Null when it has ended otherwise.
   */
  handOver(): Promise<bigint | null>;
  /**
   * Resolves when every process of the server is gone. 'fast' ends sessions and lets standbys receive everything first, but for no longer
   * than a few seconds; 'clean' gives that a minute.
   */
  stop(mode: StopMode): Promise<void>;
  /** Ends the server as fast as possible: resolves when every process of it is confirmed gone. Also one of an earlier life. */
  fence(): Promise<void>;
  /** Fences and deletes the data folder. */
  remove(): Promise<void>;
}
