/**
 * A session's wait for a connection. On the port for reading it first learns which server has seen enough; and what its pool gives it is
 * made to have the session's settings, and nothing of another client's, before the session has it.
 */
import { assert } from '../../../base/assert.ts';
import type { NodeId } from '../../../cluster/view.ts';
import { type Failure, noServer, queueTimeout } from '../errors.ts';
import type { Pool, Waiter } from '../pool/pool.ts';
import type { Routes } from '../pool/routes.ts';
import type { ClientIdentity, ServerConnection } from '../pool/server-connection.ts';
import { fieldOf } from '../protocol/messages.ts';
import { statementsMade } from './prepared-statements.ts';
import type { SessionContext } from './session-context.ts';
import type { SessionSettings } from './settings.ts';

/** Another server means another backend, which costs as much as many small reads. */
const SAME_SERVER_MS = 500;

export interface WaitingSession {
  readonly pool: Pool;
  readonly settings: SessionSettings;
  readonly isClosed: boolean;
  /** Null for one that runs nothing. */
  readonly identity: ClientIdentity | null;
  readonly claimed?: ServerConnection | null;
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
  readonly #session: WaitingSession;
  readonly #host: SessionContext;
  /** What the client has asked for; null for what the role or database says. */
  readonly #causalReads: boolean | null;
  #isWaiting = false;
  /** Goes up each time: a server that was looked for before is none that has seen enough now. */
  #turn = 0;
  #staysUntil_ms = 0;
  #isPreparing = false;
  /** Where it counts as load of `node`, from the choice until the session has a connection. */
  #countedIn: Routes | null = null;
  /** The one it had last. What its functions have left on an earlier one is out of date. */
  #last: ServerConnection | null = null;

  constructor(session: WaitingSession, host: SessionContext, causalReads: boolean | null) {
    this.#session = session;
    this.asOf = session.pool.kind === 'primary' ? Number.POSITIVE_INFINITY : 0;
    this.#host = host;
    this.#causalReads = causalReads;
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
    if (this.#causalReads ?? pool.causalReads ?? true) return false;
    const { floor } = this.#host.revocations;
    return floor !== null && this.#host.routes.hasReplayed(node, floor);
  }

  /** The connection that it had last; null before its first. */
  get last(): ServerConnection | null {
    return this.#last;
  }

  /** A connection is being given the session's settings. */
  get isPreparing(): boolean {
    return this.#isPreparing;
  }

  /** Calls `attached` now or later, or `refused` later. */
  begin(): void {
    const { pool } = this.#session;
    this.#isWaiting = true;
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
      if (!this.#isWaiting || this.#turn !== turn) return;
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
    const wasWaiting = this.#isWaiting;
    this.#isWaiting = false;
    this.#uncount();
    this.#session.pool.forget(this);
    return wasWaiting;
  }

  given(connection: ServerConnection): void {
    assert(this.#isWaiting, 'only who waits is given a connection');
    this.#isWaiting = false;
    if (this.#session.pool.functions.isOutdated) this.#surveyFirst(connection);
    else this.#use(connection);
  }

  refused(error: Buffer | null): void {
    const { routes, limits, isDraining } = this.#host;
    this.#isWaiting = false;
    this.#uncount();
    if (error !== null) this.#session.refused(error);
    else if (isDraining || routes.isHeld(this.#session.pool.kind)) this.#session.refused(noServer(routes.view.reason));
    else this.#session.refused(queueTimeout(limits.wait_ms));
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

  #surveyFirst(connection: ServerConnection): void {
    const session = this.#session;
    this.#isPreparing = true;
    session.pool.functions.refresh(connection, () => {
      this.#isPreparing = false;
      if (session.isClosed) {
        this.#uncount();
        if (!connection.isClosed) session.pool.makeClean(connection);
      } else if (connection.isClosed) this.refused(Buffer.alloc(0));
      else this.#use(connection);
    });
  }

  #use(connection: ServerConnection): void {
    const isClean = connection.usedBy === null || (connection.usedBy === this.identity && connection === this.#last);
    this.#last = connection;
    if (isClean && connection.settings === this.settings) {
      this.#uncount();
      this.#session.attached(connection);
    } else this.#prepare(connection, isClean);
  }

  #prepare(connection: ServerConnection, isClean: boolean): void {
    const session = this.#session;
    const wanted = this.settings;
    this.#isPreparing = true;
    this.#host.statistics.settingsApplied += 1;
    const done = (error: Buffer | null): void => {
      this.#isPreparing = false;
      this.#uncount();
      if (error === null) connection.settings = wanted;
      else connection.isSpoiled = true;
      if (session.isClosed && error === null && connection.usedBy !== null) session.pool.makeClean(connection);
      else if (session.isClosed) session.pool.giveBack(connection);
      else if (error === null) session.attached(connection);
      else {
        connection.destroy();
        if (!session.isClosed) session.refused(isLeftByAnother(error) ? Buffer.alloc(0) : error);
      }
    };
    if (isClean) connection.work(wanted.changeFrom(connection.settings), done);
    else connection.makeClean(wanted, done);
  }
}

/** Whether settings failed because of who had the connection before: its time-outs, its temporary tables. */
function isLeftByAnother(error: Buffer): boolean {
  const field = (name: string): string => fieldOf(error, 0, error.length, name) ?? '';
  return field('V') === 'FATAL' || field('C') === '57014' || field('D').startsWith('"temp_buffers" cannot be changed');
}
