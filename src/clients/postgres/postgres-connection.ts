/**
 * A `WireClient` at the PostgreSQL door, for callers that have to know what became of each statement. It adds the password, a timeout,
 * and whether a statement had left when the connection was lost. Nothing is ever sent again. After a statement that failed inside a
 * transaction block it rolls back by itself.
 */
import { connect, type Socket } from 'node:net';
import { messageOf } from '../../base/errors.ts';
import type { Row } from '../../pg/server/local-server.ts';
import { PostgresError, WireClient } from '../../pg/server/wire-client.ts';
import { ConnectionLost } from '../connection-lost.ts';
import { ScramClient } from './scram-client.ts';

export type PostgresRow = Row;
/** The rows of each statement of a query that gives rows, in order; or why the query or the login was refused. */
export type PostgresReply = readonly (readonly PostgresRow[])[] | PostgresError;

export interface PostgresConnectionOptions {
  /** No answer for so long after `send`, the login included, ends the connection; for ever when left out. */
  readonly timeout_ms?: number;
  readonly user: string;
  readonly password: string;
  readonly database: string;
  /** One that is connecting already, in place of a new one. */
  readonly socket?: Socket;
}

export class PostgresConnection {
  readonly #socket: Socket;
  readonly #timeout_ms: number | undefined;
  /** Resolves when the next query may leave, or with why the login failed. Queries wait here, where they are known to be unsent. */
  #turn: Promise<WireClient | Error>;

  constructor(host: string, port: number, { timeout_ms, user, password, database, socket }: PostgresConnectionOptions) {
    const scram = new ScramClient(password);
    this.#timeout_ms = timeout_ms;
    this.#socket = socket ?? connect({ host, port, noDelay: true });
    const login = WireClient.open(this.#socket, { user, database }, (request) => scram.respond(request));
    this.#turn = login.catch((error: Error) => error);
  }

  get lost(): boolean {
    return this.#socket.destroyed;
  }

  /** One message, whatever statements are in it. Rejects with `ConnectionLost`. */
  send(sql: string): Promise<PostgresReply> {
    const giveUp = (): Socket => this.#socket.destroy(new Error(`no answer within ${this.#timeout_ms} ms`));
    const timer = this.#timeout_ms === undefined ? undefined : setTimeout(giveUp, this.#timeout_ms);
    const turn = this.#turn;
    const reply = turn.then((client) => this.#ask(client, sql)).finally(() => clearTimeout(timer));
    this.#turn = reply.catch(() => undefined).then(() => turn.then(rolledBack));
    return reply;
  }

  close(): void {
    this.#socket.destroy();
  }

  async #ask(client: WireClient | Error, sql: string): Promise<PostgresReply> {
    if (client instanceof PostgresError) return client;
    if (client instanceof Error) throw connectionLost(false, client);
    if (client.hasUnreadError) this.close();
    if (this.lost) throw new ConnectionLost(false, this.#socket.errored?.message);
    return client.queryEach(sql).catch((error: Error) => {
      if (error instanceof PostgresError) return error;
      throw client.isOpen ? error : connectionLost(true, error);
    });
  }
}

async function rolledBack(client: WireClient | Error): Promise<WireClient | Error> {
  if (client instanceof WireClient && client.isInFailedTransaction)
    await client.query('ROLLBACK').catch(() => client.close());
  return client;
}

/** In the socket's own words, if it had any. */
function connectionLost(sent: boolean, error: Error): ConnectionLost {
  return new ConnectionLost(sent, messageOf(error.cause instanceof Error ? error.cause : error), error);
}
