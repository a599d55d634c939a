/**
 * A session's wait for a connection. On the port for reading it first learns which server has seen enough; and what its pool gives it is
 * made to have the session's settings, and nothing of another client's, before the session has it.
 */
import { assert } from '../../../base/assert.ts';
import type { NodeId } from '../../../cluster/view.ts';
import { type Failure, noServer } from '../errors.ts';
import type { Pool, Waiter } from '../pool/pool.ts';
import type { Routes } from '../pool/routes.ts';
import type { ClientIdentity, ServerConnection } from '../pool/server-connection.ts';
import { fieldOf } from '../protocol/messages.ts';
import { Leaves } from '../sql/session-state.ts';
import { statementsMade } from './prepared-statements.ts';
import type { SessionContext } from './session-context.ts';
import type { SessionSettings } from './settings.ts';
import { SettingsReader } from './settings-reader.ts';

/** Another server means another backend, which costs as much as many small reads. */
const SAME_SERVER_MS = 500;

export interface WaitingSession {
  readonly pool: Pool;
  readonly settings: SessionSettings;
  readonly isClosed: boolean;
  /** Null for one that runs nothing. */
  readonly identity: ClientIdentity | null;
  readonly claimed?: ServerConnection | null;
  /** As for a `Waiter`. */
  readonly needsNew?: boolean;
  /** It has it from now on, with its settings. */
  attached(connection: ServerConnection): void;
  /** It waits no more. An ErrorResponse is PostgreSQL's own; it is empty when a connection was lost, of which nothing had been used. */
  refused(why: Failure | Buffer): void;
}

export class ConnectionWait implements Waiter {
  waitingSince_ms = 0;
  /** Where it wants to read; 0 for the primary. */
  node: NodeId = 0;
  /** How many named statements had been made when it began to look for a server; more than any where that is the primary. */
  asOf: number;
  /** The one it had last. What its functions have left on an earlier one is out of date. */
  last: ServerConnection | null = null;
  readonly #session: WaitingSession;
  readonly #host: SessionContext;
  /** What the client has asked for; null for what the role or database says. */
  causalReads: boolean | null;
  /** `preparing`: a connection is being made ready for the session. */
  #state: 'none' | 'waiting' | 'preparing' = 'none';
  /** Goes up each time: a server that was looked for before is none that has seen enough now. */
  #turn = 0;
  #staysUntil_ms = 0;
  /** Where it counts as load of `node`, from the choice until the session has a connection. */
  #countedIn: Routes | null = null;

  constructor(session: WaitingSession, host: SessionContext, causalReads: boolean | null) {
    this.#session = session;
    this.asOf = session.pool.kind === 'primary' ? Number.POSITIVE_INFINITY : 0;
    this.#host = host;
    this.causalReads = causalReads;
  }

  get settings(): SessionSettings {
    return this.#session.settings;
  }

  get identity(): ClientIdentity | null {
    return this.#session.identity;
  }

  get claimed(): ServerConnection | null {
    return this.#session.claimed ?? null;
  }

  /** Whether it may read there without asking how far the primary is. Even stale reads do not go behind a revocation. */
  mayReadAtOnce(node: NodeId): boolean {
    const { pool } = this.#session;
    if (pool.kind === 'primary' || this.identity === null) return true;
    if (this.causalReads ?? pool.causalReads ?? true) return false;
    const { floor } = this.#host.revocations;
    return floor !== null && this.#host.routes.hasReplayed(node, floor);
  }

  get needsNew(): boolean {
    return this.#session.needsNew === true;
  }

  get isPreparing(): boolean {
    return this.#state === 'preparing';
  }

  /** Calls `attached` now or later, or `refused` later. */
  begin(): void {
    const { pool } = this.#session;
    assert(this.#state !== 'preparing', 'a session is given one connection at a time');
    this.#state = 'waiting';
    this.#turn += 1;
    this.asOf = pool.kind === 'primary' ? Number.POSITIVE_INFINITY : statementsMade();
    if (pool.kind === 'primary') {
      pool.take(this);
      return;
    }
    const { routes } = this.#host;
    // The workers of a parallel dump share a snapshot, which only one server has.
    const wanted = this.settings.get('application_name') === 'pg_dump' ? routes.firstStandby : 0;
    this.#countOn(wanted || this.#chooseServer(routes));
    if (this.mayReadAtOnce(this.node)) {
      pool.take(this);
      return;
    }
    const turn = this.#turn;
    const chosen = (node: NodeId): void => {
      if (this.#state !== 'waiting' || this.#turn !== turn) return;
      // The database has been held or moved meanwhile.
      if (routes !== this.#host.routes) this.begin();
      else if (node < 0) this.refused(null);
      else {
        if (node !== this.node) this.#countOn(node);
        pool.take(this);
      }
    };
    this.#host.causalReads.choose(chosen, this.node, wanted !== 0);
  }

  #chooseServer(routes: Routes): NodeId {
    const { size_max } = this.#session.pool;
    const mayStay = this.#host.now_ms < this.#staysUntil_ms && routes.runningOn(this.node) < size_max;
    if (mayStay && routes.isFollowing(this.node)) return this.node;
    this.#staysUntil_ms = this.#host.now_ms + SAME_SERVER_MS;
    return routes.standbyWith(this.#host.revocations.floor ?? 0n, this.node, size_max) || routes.choose(0n);
  }

  /** The session wants none any more. False when it does not wait. */
  end(): boolean {
    if (this.#state !== 'waiting') return false;
    this.#finish();
    this.#session.pool.forget(this);
    return true;
  }

  given(connection: ServerConnection): void {
    assert(this.#state === 'waiting', 'only who waits is given a connection');
    this.#state = 'preparing';
    const { functions } = this.#session.pool;
    if (functions.isOutdated) functions.refresh(connection, this.#then(connection, this.#flushSender));
    else this.#flushSender(connection);
  }

  refused(error: Buffer | null): void {
    const { routes, limits, isDraining } = this.#host;
    if (this.#state === 'none') return;
    this.#finish();
    if (error !== null) this.#session.refused(error);
    else if (isDraining || routes.isHeld(this.#session.pool.kind)) this.#session.refused(noServer(routes.view.reason));
    else this.#session.refused(this.#session.pool.whyNoConnection(limits.wait_ms));
  }

  #countOn(node: NodeId): void {
    this.#uncount();
    this.node = node;
    this.#countedIn = this.#host.routes;
    this.#countedIn.readBegins(node);
  }

  #uncount(): void {
    this.#countedIn?.readEnds(this.node);
    this.#countedIn = null;
  }

  #finish(): void {
    this.#state = 'none';
    this.#uncount();
  }

  /** Goes on with `next` after a wait, unless the session or the connection has ended meanwhile. */
  #then(connection: ServerConnection, next: (this: this, connection: ServerConnection) => void): () => void {
    return () => {
      if (this.#session.isClosed) {
        this.#finish();
        this.#session.pool.makeClean(connection);
      } else if (connection.isClosed) this.refused(Buffer.alloc(0));
      else next.call(this, connection);
    };
  }

  /** The notifications of the backend's last client must not be taken for this one's. */
  #flushSender(connection: ServerConnection): void {
    const { sender, database } = connection;
    const isAnothers = sender !== null && sender !== this.identity && this.#session.pool.kind === 'primary';
    if (isAnothers) this.#host.listeners.flush(database, this.#then(connection, this.#use));
    else this.#use(connection);
  }

  #use(connection: ServerConnection): void {
    const { identity, settings } = this;
    const isClean = connection.usedBy === null || (connection.usedBy === identity && connection === this.last);
    this.last = connection;
    // A log-in always runs a query, since an idle backend reports a changed setting of the server only then.
    if (isClean && connection.settings === settings && identity !== null) this.#attach(connection);
    else if (this.needsNew && connection.sender === null) this.#prepareAfterTrigger(connection);
    else this.#prepare(connection, isClean, settings);
  }

  /** What a log-in trigger has set wins over the client's start-up parameters. */
  #prepareAfterTrigger(connection: ServerConnection): void {
    const reader = new SettingsReader(this.settings, this.#session.pool, this.#host.limits.sessionStateBytes_max);
    const prepare = (): void => this.#prepare(connection, true, reader.settings);
    reader.read(connection, Leaves.settings, this.#then(connection, prepare));
  }

  #prepare(connection: ServerConnection, isClean: boolean, wanted: SessionSettings): void {
    this.#host.statistics.settingsApplied += 1;
    const done = (error: Buffer | null): void => {
      if (error !== null) connection.destroy();
      if (error === null || isLeftByAnother(error) || this.#session.isClosed) this.#then(connection, this.#attach)();
      else this.refused(error);
    };
    if (isClean) connection.changeSettings(wanted, done);
    else connection.makeClean(wanted, done);
  }

  #attach(connection: ServerConnection): void {
    this.#finish();
    this.#session.attached(connection);
  }
}

/** Whether settings failed because of who had the connection before: its time-outs, its temporary tables. */
function isLeftByAnother(error: Buffer): boolean {
  const field = (name: string): string => fieldOf(error, 0, error.length, name) ?? '';
  return field('V') === 'FATAL' || field('C') === '57014' || field('D').startsWith('"temp_buffers" cannot be changed');
}
