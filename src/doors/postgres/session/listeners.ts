/**
 * LISTEN for all sessions: one connection for each database hears of everything that any of them listens to, and tells those who do. So
 * a session that listens needs no connection of its own.
 *
 * A LISTEN runs where the session's transaction runs, with PostgreSQL's own rules: what it has come to is asked at the end of the
 * transaction, taken over here, and only then is the client told that it has ended. What is notified from then on is heard here. When the
 * connection is lost, as at a change of primary, its sessions end: that is how their clients learn that they have to catch up.
 */
import type { NodeId } from '../../../cluster/view.ts';
import { type Failure, noRoomToListen, notificationsMissed } from '../errors.ts';
import { countOf, isServerFull } from '../pool/opening.ts';
import { ownSession } from '../pool/own-session.ts';
import type { Pool } from '../pool/pool.ts';
import type { PoolContext } from '../pool/pool-context.ts';
import { ServerConnection } from '../pool/server-connection.ts';
import { SERVER_USE } from '../pool/server-room.ts';
import { channelOf, senderOf } from '../protocol/messages.ts';
import { quoted } from './settings.ts';

/** The superuser that every PostgreSQL of the cluster has. */
const USER = 'postgres';
/** Between two attempts to connect. */
const RETRY_MS = 100;
/** On a full server: long enough for all nodes to close what they do not use (pool/server-room.ts). */
const NO_ROOM_MS = 3_000;

export interface ListeningSession {
  readonly database: string;
  readonly channels: Set<string>;
  readonly isClosed: boolean;
  notify(bytes: Buffer): void;
  terminate(failure: Failure): void;
}

interface ListenerContext extends PoolContext {
  readonly pools: ReadonlyMap<string, Pool>;
}

export class Listeners {
  readonly #host: ListenerContext;
  readonly #databases = new Map<string, DatabaseListener>();

  constructor(host: ListenerContext) {
    this.#host = host;
  }

  /** The session listens to these, too. `done`: from now on nothing is missed. */
  listen(session: ListeningSession, channels: readonly string[], done: () => void): void {
    let listener = this.#databases.get(session.database);
    if (listener === undefined) {
      listener = new DatabaseListener(this.#host, session.database, () => this.#readyCount);
      this.#databases.set(session.database, listener);
    }
    listener.add({ session, channels, done });
  }

  /** `done`: all notifications that were committed until now have been delivered, or their listener is lost. */
  flush(database: string, done: () => void): void {
    const listener = this.#databases.get(database);
    if (listener?.isReady) listener.flush(done);
    else done();
  }

  unlisten(session: ListeningSession, channels: ReadonlySet<string>): void {
    const listener = this.#databases.get(session.database);
    for (const channel of channels) listener?.remove(session, channel);
    if (listener?.isUnused === true) this.#end(session.database);
  }

  get #readyCount(): number {
    return [...this.#databases.values()].filter(({ isReady }) => isReady).length;
  }

  #end(database: string): void {
    this.#databases.get(database)?.end();
    this.#databases.delete(database);
  }

  /** Ten times a second, and when roles have moved. */
  sweep(): void {
    for (const [database, listener] of this.#databases) {
      if (listener.isUnused) this.#end(database);
      else listener.sweep();
    }
  }

  end(): void {
    for (const listener of this.#databases.values()) listener.end();
    this.#databases.clear();
  }
}

interface Wish {
  readonly session: ListeningSession;
  readonly channels: readonly string[];
  done(): void;
}

class DatabaseListener {
  readonly #host: ListenerContext;
  readonly #database: string;
  /** The node's listeners that have a connection. */
  readonly #countReady: () => number;
  readonly #sessions = new Map<string, Set<ListeningSession>>();
  readonly #waiting: Wish[] = [];
  readonly #flushes: (() => void)[] = [];
  /** Channels that nobody may want any more. PostgreSQL compares each notification with all that the connection listens to. */
  readonly #left = new Set<string>();
  #connection: ServerConnection | null = null;
  #isReady = false;
  #isEnded = false;
  /** The cluster has taken writes at the last sweep, or at a LISTEN since. */
  #wasPrimary = false;
  #retryAt_ms = 0;
  /** When it first found the server full; null while it has not. */
  #fullSince_ms: number | null = null;

  constructor(host: ListenerContext, database: string, countReady: () => number) {
    this.#host = host;
    this.#database = database;
    this.#countReady = countReady;
  }

  get isReady(): boolean {
    return this.#isReady;
  }

  get isUnused(): boolean {
    return this.#sessions.size === 0 && this.#waiting.length === 0;
  }

  add(wish: Wish): void {
    this.#wasPrimary ||= !this.#host.routes.refusesWrites;
    this.#waiting.push(wish);
    this.#advance();
  }

  flush(done: () => void): void {
    this.#flushes.push(done);
    this.#advance();
  }

  #join(session: ListeningSession, channel: string): void {
    let sessions = this.#sessions.get(channel);
    if (sessions === undefined) {
      sessions = new Set();
      this.#sessions.set(channel, sessions);
    }
    sessions.add(session);
    session.channels.add(channel);
  }

  remove(session: ListeningSession, channel: string): void {
    session.channels.delete(channel);
    const sessions = this.#sessions.get(channel);
    if (sessions === undefined) return;
    sessions.delete(session);
    if (sessions.size > 0) return;
    this.#sessions.delete(channel);
    this.#left.add(channel);
  }

  sweep(): void {
    // After a demotion, notifications are sent in the other cluster.
    const { refusesWrites } = this.#host.routes;
    const isDemoted = refusesWrites && this.#wasPrimary;
    this.#wasPrimary = !refusesWrites;
    const connection = this.#connection;
    if (connection !== null && (isDemoted || !this.#host.routes.isRight('primary', connection))) connection.destroy();
    this.#advance();
  }

  end(): void {
    this.#isEnded = true;
    this.#connection?.destroy();
  }

  #advance(): void {
    if (this.#isEnded) return;
    const connection = this.#connection;
    if (connection === null) {
      this.#open();
      return;
    }
    const count = this.#waiting.length;
    const flushCount = this.#flushes.length;
    if (!this.#isReady || !connection.isQuiet || count + flushCount + this.#left.size === 0) return;
    const wanted = new Set(this.#waiting.flatMap((wish) => wish.channels));
    const unwanted = [...this.#left].filter((channel) => !this.#sessions.has(channel) && !wanted.has(channel));
    const sql = [
      ...unwanted.map((channel) => `UNLISTEN ${quoted(channel)}`),
      ...[...wanted].map((channel) => `LISTEN ${quoted(channel)}`),
    ].join('; ');
    this.#left.clear();
    // Also an empty query is answered only after all notifications that were committed before it.
    connection.work(sql, (error) => {
      if (error !== null) {
        connection.destroy();
        return;
      }
      const granted = this.#waiting.splice(0, count);
      const flushed = this.#flushes.splice(0, flushCount);
      for (const { session, channels } of granted) {
        for (const channel of channels) {
          if (session.isClosed) this.#left.add(channel);
          else this.#join(session, channel);
        }
      }
      for (const wish of granted) wish.done();
      for (const done of flushed) done();
      this.#advance();
    });
  }

  #open(): void {
    const { routes, now_ms, servers } = this.#host;
    if (routes.isHeld('primary') || now_ms < this.#retryAt_ms) return;
    const node = routes.primary;
    const place = { node, epoch: routes.epoch, user: USER, database: this.#database, atStart: ownSession(routes) };
    const ended = (): void => {
      this.#connection = null;
      this.#isReady = false;
      this.#retryAt_ms = this.#host.now_ms + RETRY_MS;
      const sessions = new Set([...this.#sessions.values()].flatMap((each) => [...each]));
      for (const session of this.#isEnded ? [] : sessions) session.terminate(notificationsMissed());
      for (const done of this.#flushes.splice(0)) done();
    };
    const owner = {
      opened: (connection: ServerConnection) => this.#opened(connection),
      failed: (_connection: ServerConnection, error: Buffer | Error) => {
        ended();
        if (Buffer.isBuffer(error) && isServerFull(error)) this.#foundNoRoom(node);
      },
      closed: ended,
      notified: (bytes: Buffer) => this.#deliver(bytes),
    };
    this.#connection = new ServerConnection(owner, place, servers.connect(node), now_ms);
  }

  #opened(connection: ServerConnection): void {
    connection.work(`SELECT ${SERVER_USE}`, (error, rows) => {
      if (error !== null) {
        connection.destroy();
        return;
      }
      const { room } = this.#host;
      const [limit, used] = [countOf(rows[0]?.[0]), countOf(rows[0]?.[1])];
      room.noteUse(connection.node, limit, used);
      if (room.takesListener(limit, used, this.#countReady())) {
        this.#isReady = true;
        this.#fullSince_ms = null;
        this.#advance();
        return;
      }
      connection.destroy();
      this.#foundNoRoom(connection.node);
    });
  }

  #foundNoRoom(node: NodeId): void {
    const { room, now_ms } = this.#host;
    room.noteRefusal(node);
    this.#fullSince_ms ??= now_ms;
    if (now_ms - this.#fullSince_ms < NO_ROOM_MS) return;
    for (const wish of this.#waiting.splice(0)) {
      wish.session.terminate(noRoomToListen());
      wish.done();
    }
  }

  /** Null for one that is not in a pool of this node. */
  #backendWith(processId: number): ServerConnection | null {
    for (const pool of this.#host.pools.values()) {
      if (pool.kind !== 'primary' || pool.database !== this.#database) continue;
      for (const connection of pool.connections) if (connection.processId === processId) return connection;
    }
    return null;
  }

  #deliver(bytes: Buffer): void {
    this.#backendWith(senderOf(bytes))?.nameSender(bytes);
    for (const session of this.#sessions.get(channelOf(bytes)) ?? []) session.notify(bytes);
  }
}
