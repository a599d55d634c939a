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
import type { PoolContext } from '../pool/pool-context.ts';
import { ServerConnection } from '../pool/server-connection.ts';
import { SERVER_USE } from '../pool/server-room.ts';
import { channelOf } from '../protocol/messages.ts';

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

export class Listeners {
  readonly #host: PoolContext;
  readonly #databases = new Map<string, DatabaseListener>();

  constructor(host: PoolContext) {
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

  /** '*': nothing any more. */
  unlisten(session: ListeningSession, channel: string): void {
    const listener = this.#databases.get(session.database);
    for (const each of channel === '*' ? [...session.channels] : [channel]) listener?.remove(session, each);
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
  readonly #host: PoolContext;
  readonly #database: string;
  /** The node's listeners that have a connection. */
  readonly #countReady: () => number;
  readonly #sessions = new Map<string, Set<ListeningSession>>();
  readonly #waiting: Wish[] = [];
  #connection: ServerConnection | null = null;
  #isReady = false;
  #isEnded = false;
  #retryAt_ms = 0;
  /** When it first found the server full; null while it has not. */
  #fullSince_ms: number | null = null;

  constructor(host: PoolContext, database: string, countReady: () => number) {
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
    this.#waiting.push(wish);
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
    // The connection goes on hearing of it: that does no harm, and it ends with the last session that listens to anything.
    if (sessions.size === 0) this.#sessions.delete(channel);
  }

  sweep(): void {
    const connection = this.#connection;
    if (connection !== null && !this.#host.routes.isRight('primary', connection)) connection.destroy();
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
    if (!this.#isReady || !connection.isQuiet || this.#waiting.length === 0) return;
    const count = this.#waiting.length;
    // Also for a channel that is heard already: before the answer comes all that the session has heard on its own connection.
    const channels = new Set(this.#waiting.flatMap((wish) => wish.channels));
    const sql = [...channels].map((channel) => `LISTEN "${channel.replaceAll('"', '""')}"`).join('; ');
    connection.work(sql, (error) => {
      if (error !== null) {
        connection.destroy();
        return;
      }
      const granted = this.#waiting.splice(0, count);
      for (const wish of granted)
        if (!wish.session.isClosed) for (const channel of wish.channels) this.#join(wish.session, channel);
      for (const wish of granted) wish.done();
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

  #deliver(bytes: Buffer): void {
    for (const session of this.#sessions.get(channelOf(bytes)) ?? []) session.notify(bytes);
  }
}
