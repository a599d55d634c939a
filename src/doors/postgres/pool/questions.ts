/**
 * How the gateway asks the servers of a group, on connections of its own, as the superuser. A rare question goes through `ask`.
 * A part that asks often, or about the current primary, has a `Line`, so that its questions wait for no other part's.
 *
 * Invariants:
 * 1. Each question is answered exactly once, and never within the call that asks it.
 * 2. A line has at most one connection and one open question. Both end with the epoch, and with the gateway.
 * 3. No question is asked in a transaction that an earlier one has left open.
 */
import { assert } from '../../../base/assert.ts';
import type { Clock } from '../../../base/clock.ts';
import type { NodeId } from '../../../cluster/view.ts';
import type { GatewayLimits } from '../limits.ts';
import { fieldOf, NO_TEXT, parseMessage, runMessages, SYNC } from '../protocol/messages.ts';
import type { PostgresServers } from '../servers.ts';
import { ownSession } from './own-session.ts';
import type { Routes } from './routes.ts';
import { type Rows, ServerConnection, type WorkDone } from './server-connection.ts';

/** Every server has this database, and a superuser of the same name. */
export const OWN_DATABASE = 'postgres';
const CONFIRM_MS = 3_000;
const PREPARED = 'question';

/** `rows` is null after an error, a timeout or the loss of the connection. `error` is the ErrorResponse, if there was one. */
export type Answered = (rows: Rows | null, error?: Buffer) => void;

export interface QuestionContext {
  readonly clock: Clock;
  readonly servers: PostgresServers;
  readonly routes: Routes;
  readonly limits: GatewayLimits;
  /** As of the last tick, a tenth of a second ago at most. */
  readonly now_ms: number;
}

interface LineOptions {
  /** The default is no limit. */
  readonly timeout_ms?: number;
  /** Close a line to a user's database after its answer, or it would be in the way of DROP DATABASE. */
  readonly database?: string;
  readonly settings?: Readonly<Record<string, string>>;
  /** Each connection plans this query once, for `Line.run`. */
  readonly prepared?: string;
}

/** `isFirst`: the connection has been asked nothing yet. */
type Send = (connection: ServerConnection, answered: WorkDone, isFirst: boolean) => void;

interface OpenLines {
  readonly lines: Set<Line>;
  isEnded: boolean;
}

export class Questions {
  readonly #host: QuestionContext;
  readonly #open: OpenLines = { lines: new Set(), isEnded: false };

  constructor(host: QuestionContext) {
    this.#host = host;
  }

  /** Asks on a new connection. Only the timeout cuts it short: a gateway that stops still asks what it may cancel. */
  ask(node: NodeId, database: string, sql: string, timeout_ms: number, done: Answered): void {
    const line = new Line(this.#host, null, { database });
    const timeout = this.#host.clock.after(timeout_ms, () => line.close());
    line.ask(node, sql, (rows, error) => {
      timeout.cancel();
      line.close();
      done(rows, error);
    });
  }

  /** A server that shuts down ends its backends with the words of pg_terminate_backend, but takes no new connection by then. */
  confirmRunning(node: NodeId, running: () => void): void {
    this.ask(node, OWN_DATABASE, 'SELECT', CONFIRM_MS, (rows) => {
      if (rows !== null) running();
    });
  }

  /** A line connects when it is asked, and needs no cleaning up. */
  line(options: LineOptions = {}): Line {
    return new Line(this.#host, this.#open, options);
  }

  /** Ten times a second, and when roles have moved. */
  sweep(): void {
    for (const line of [...this.#open.lines]) if (line.isExpired) line.close();
  }

  end(): void {
    this.#open.isEnded = true;
    for (const line of this.#open.lines) line.close();
  }
}

export class Line {
  readonly #host: QuestionContext;
  readonly #open: OpenLines | null;
  readonly #options: LineOptions;
  #connection: ServerConnection | null = null;
  #done: Answered | null = null;
  #askedAt_ms = 0;

  constructor(host: QuestionContext, open: OpenLines | null, options: LineOptions) {
    this.#host = host;
    this.#open = open;
    this.#options = options;
  }

  get isAsking(): boolean {
    return this.#done !== null;
  }

  get isExpired(): boolean {
    const { routes, limits, now_ms } = this.#host;
    const limit_ms = this.isAsking ? (this.#options.timeout_ms ?? Number.POSITIVE_INFINITY) : limits.serverIdle_ms;
    return this.#connection?.epoch !== routes.epoch || now_ms - this.#askedAt_ms > limit_ms;
  }

  /** Whether a question to that node would go to the same backend as the last one. */
  leadsTo(node: NodeId): boolean {
    return this.#connection?.node === node && this.#connection.epoch === this.#host.routes.epoch;
  }

  /** `hidden` is what `HIDDEN_VALUE` stands for. */
  ask(node: NodeId, sql: string, done: Answered, hidden?: string): void {
    this.#begin(node, done, (connection, answered) => connection.work(sql, answered, hidden));
  }

  /** Runs the prepared query once for each list of values. SQL's EXECUTE would cost PostgreSQL a fifth more. */
  run(node: NodeId, lists: readonly (readonly string[])[], done: Answered): void {
    this.#begin(node, done, (connection, answered, isFirst) => {
      const parse = isFirst
        ? [parseMessage(PREPARED, Buffer.concat([Buffer.from(this.#options.prepared ?? ''), NO_TEXT]))]
        : [];
      connection.request(
        Buffer.concat([...parse, ...lists.map((values) => runMessages(PREPARED, values)), SYNC]),
        answered,
      );
    });
  }

  /** As `ask`, but rejects with PostgreSQL's message. */
  query(node: NodeId, sql: string, hidden?: string): Promise<Rows> {
    return new Promise((resolve, reject) => {
      const answered: Answered = (rows, error) => {
        if (rows !== null) resolve(rows);
        else reject(new Error((error && fieldOf(error, 0, error.length, 'M')) ?? 'PostgreSQL did not answer'));
      };
      this.ask(node, sql, answered, hidden);
    });
  }

  /** An open question fails. The next one gets a new connection. */
  close(): void {
    this.#disconnect();
    this.#answer(null);
  }

  #begin(node: NodeId, done: Answered, send: Send): void {
    assert(!this.isAsking, 'a line takes one question at a time');
    if (!this.leadsTo(node)) this.close();
    this.#done = done;
    this.#askedAt_ms = this.#host.clock.monotonic_ms();
    if (this.#open?.isEnded) queueMicrotask(() => this.close());
    else if (this.#connection === null) this.#connect(node, send);
    else this.#send(this.#connection, send, false);
  }

  #connect(node: NodeId, send: Send): void {
    const { routes, servers, now_ms } = this.#host;
    const { database = OWN_DATABASE, settings = {} } = this.#options;
    const atStart = new Map([...ownSession(routes), ...Object.entries(settings)]);
    const place = { node, epoch: routes.epoch, user: OWN_DATABASE, database, atStart };
    const closed = (): void => {
      if (connection === this.#connection) this.close();
    };
    const owner = { opened: (): void => this.#send(connection, send, true), failed: closed, closed };
    const connection = new ServerConnection(owner, place, servers.connect(node), now_ms);
    this.#connection = connection;
    this.#open?.lines.add(this);
  }

  #send(connection: ServerConnection, send: Send, isFirst: boolean): void {
    const answered = (error: Buffer | null, rows: Rows): void => {
      if (connection.isClosed) return;
      const { isQuiet } = connection;
      // What has failed may be the Parse.
      if (!isQuiet || (error !== null && this.#options.prepared !== undefined)) this.#disconnect();
      this.#answer(error === null && isQuiet ? rows : null, error ?? undefined);
    };
    send(connection, answered, isFirst);
  }

  #disconnect(): void {
    const connection = this.#connection;
    this.#connection = null;
    this.#open?.lines.delete(this);
    connection?.destroy();
  }

  #answer(rows: Rows | null, error?: Buffer): void {
    const done = this.#done;
    this.#done = null;
    done?.(rows, error);
  }
}
