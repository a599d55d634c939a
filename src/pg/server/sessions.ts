/**
 * The node's own connections to its server, made when they are needed:
 *
 * - watching: short looks at the server's state. Nothing that can wait for a standby is run on it.
 * - probing: for pulse.ts alone, so that no other question holds it up.
 * - working: what the group wants to be run, which may wait.
 * - replication: for IDENTIFY_SYSTEM, the only way to learn the timeline of what a standby has replayed. It would be listed among the
 *   standbys of a primary, so it exists only on standbys.
 *
 * Users can lock catalogs, also on standbys, so `look`, `once`, `inspect` and `identify` have a timeout.
 */
import { connect, type Socket } from 'node:net';
import { FolkmootError } from '../../base/errors.ts';
import { ownParameters } from '../../postgres-rules/own-session.ts';
import type { Row } from './local-server.ts';
import { type StartupParameters, WireClient } from './wire-client.ts';

const DATABASE = 'postgres';
/** For questions that take no time, unless a user holds a lock on a catalog. */
const ANSWER_TIMEOUT_MS = 10_000;

export class Sessions {
  readonly #socketPath: string;
  readonly #parameters: StartupParameters;
  readonly #sockets = new Set<Socket>();
  readonly #watching = new LastingClient(() => this.#connect({ ...this.#parameters, database: DATABASE }));
  readonly #working = new LastingClient(() => this.#connect({ ...this.#parameters, database: DATABASE }));
  readonly #replication = new LastingClient(() => this.#connect({ ...this.#parameters, replication: 'true' }));
  readonly #probing = new LastingClient(() =>
    this.#connect({ ...this.#parameters, database: DATABASE, lock_timeout: '100ms' }),
  );
  /** Kinds of questions of which one has timed out and is still open. */
  readonly #overdue = new Set<string>();
  #isClosed = false;

  constructor(socketPath: string, majorVersion: number) {
    this.#socketPath = socketPath;
    this.#parameters = ownParameters(majorVersion);
  }

  look(sql: string): Promise<readonly Row[]> {
    return this.#inTime('look', async () => (await this.#watching.get()).query(sql));
  }

  /** Null while it is being opened. */
  probing(): WireClient | null {
    this.#probing.get().catch(() => undefined);
    return this.#probing.opened;
  }

  async work(sql: string, database = DATABASE): Promise<readonly Row[]> {
    return database === DATABASE ? (await this.#working.get()).query(sql) : this.workAnew(sql, database);
  }

  /** In a session that is new: its process has the configuration that the postmaster has now. */
  once(sql: string): Promise<readonly Row[]> {
    return this.#inTime('once', () => this.workAnew(sql));
  }

  /** As `once`, for the console: one that is overdue refuses none of the group's. */
  inspect(sql: string): Promise<readonly Row[]> {
    return this.#inTime('inspect', () => this.workAnew(sql));
  }

  /** As `once`, for what may take long. */
  async workAnew(sql: string, database = DATABASE): Promise<readonly Row[]> {
    const client = await this.#connect({ ...this.#parameters, database });
    try {
      return await client.query(sql);
    } finally {
      client.close();
    }
  }

  /** Columns: system identifier, timeline, place, database. */
  async identify(): Promise<Row> {
    const rows = await this.#inTime('identify', async () => (await this.#replication.get()).query('IDENTIFY_SYSTEM'));
    return rows[0] ?? [];
  }

  endReplication(): void {
    this.#replication.close();
  }

  /** For good: everything that waits is rejected. */
  close(): void {
    this.#isClosed = true;
    for (const socket of this.#sockets) socket.destroy();
  }

  /** A backend that waits for a lock outlives its connection, so no more are started until it has answered. */
  #inTime<T>(kind: string, ask: () => Promise<T>): Promise<T> {
    if (this.#overdue.has(kind)) return Promise.reject(noAnswer());
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => {
        this.#overdue.add(kind);
        reject(noAnswer());
      }, ANSWER_TIMEOUT_MS);
      ask()
        .finally(() => {
          clearTimeout(timer);
          this.#overdue.delete(kind);
        })
        .then(resolve, reject);
    });
  }

  #connect(parameters: StartupParameters): Promise<WireClient> {
    const socket = connect(this.#socketPath);
    this.#sockets.add(socket);
    socket.once('close', () => this.#sockets.delete(socket));
    if (this.#isClosed) socket.destroy();
    return WireClient.open(socket, parameters);
  }
}

function noAnswer(): FolkmootError {
  const text = `PostgreSQL has not answered for ${ANSWER_TIMEOUT_MS / 1_000} s`;
  return new FolkmootError(
    'NODE_UNREACHABLE',
    text,
    'End the transaction that has locked a system catalog, if there is one.',
  );
}

/** A connection that is made when it is needed, and again when it was lost. Those who ask at the same time share one. */
export class LastingClient {
  readonly #open: () => Promise<WireClient>;
  #opening: Promise<WireClient> | null = null;
  #client: WireClient | null = null;

  constructor(open: () => Promise<WireClient>) {
    this.#open = open;
  }

  /** Null until `get` has resolved. */
  get opened(): WireClient | null {
    return this.#client;
  }

  get(): Promise<WireClient> {
    if (this.#client !== null && !this.#client.isOpen) this.#forget();
    if (this.#opening !== null) return this.#opening;
    const opening = this.#open();
    this.#opening = opening;
    opening.then(
      (client) => {
        if (this.#opening === opening) this.#client = client;
        else client.close();
      },
      () => {
        if (this.#opening === opening) this.#forget();
      },
    );
    return opening;
  }

  close(): void {
    this.#client?.close();
    this.#forget();
  }

  #forget(): void {
    this.#opening = null;
    this.#client = null;
  }
}
