/**
 * DROP DATABASE, a rename and a copy need a database to which nobody is connected, and PostgreSQL sees backends, not
 * clients. So before such a statement is sent, each gateway makes the two agree: pools without clients close their
 * connections, and a role with clients gets a stand-in on the primary. The rest is PostgreSQL's own: who may do it, the
 * wait for clients that are leaving, 55006, and FORCE, which ends the clients with their stand-in.
 */
import type { Pool } from './pool/pool.ts';
import type { PoolContext } from './pool/pool-context.ts';
import { ServerConnection } from './pool/server-connection.ts';
import type { ClientSession } from './session/client-session.ts';

/** Twice as long as PostgreSQL waits for everybody to leave. */
const STAND_IN_MS = 10_000;
/** A stand-in may have to wait for the lock of an earlier attempt. */
const OPENING_MS = 6_000;
/** They take places that pools may need, and one is enough for a refusal. */
const STAND_INS_MAX = 10;
const STAND_IN_SESSION = new Map([
  ['application_name', 'folkmoot stand-in'],
  ['idle_session_timeout', '0'],
]);

interface Watch {
  until_ms: number;
  /** The process id of the session that runs the statement, which does not count; 0 when it is on another node. */
  asker: number;
  readonly standIns: Map<string, ServerConnection>;
}

export class DatabaseUse {
  readonly #host: PoolContext;
  readonly #pools: ReadonlyMap<string, Pool>;
  readonly #sessions: ReadonlyMap<number, ClientSession>;
  readonly #watches = new Map<string, Watch>();

  constructor(host: PoolContext, pools: ReadonlyMap<string, Pool>, sessions: ReadonlyMap<number, ClientSession>) {
    this.#host = host;
    this.#pools = pools;
    this.#sessions = sessions;
  }

  /** Resolves when PostgreSQL sees whether this gateway has clients in the database. */
  async reveal(database: string, asker: number): Promise<void> {
    const standIns = this.#watches.get(database)?.standIns ?? new Map<string, ServerConnection>();
    const watch = { until_ms: this.#host.now_ms + STAND_IN_MS, asker, standIns };
    this.#watches.set(database, watch);
    const users = [...this.#releaseUnused(database, watch)].slice(0, STAND_INS_MAX);
    const missing = users.filter((user) => standIns.get(user)?.isClosed ?? true);
    await Promise.all(missing.map((user) => this.#standIn(database, user, standIns)));
  }

  /** Ten times a second. */
  sweep(): void {
    for (const [database, watch] of this.#watches) {
      if (this.#host.now_ms < watch.until_ms) this.#releaseUnused(database, watch);
      else this.#forget(database, watch);
    }
  }

  end(): void {
    for (const [database, watch] of this.#watches) this.#forget(database, watch);
  }

  #forget(database: string, { standIns }: Watch): void {
    this.#watches.delete(database);
    for (const connection of standIns.values()) connection.close();
  }

  #sessionsIn(database: string): ClientSession[] {
    return [...this.#sessions.values()].filter((session) => session.database === database);
  }

  /** Returns the roles that still have clients. */
  #releaseUnused(database: string, { asker, standIns }: Watch): Set<string> {
    const clients = this.#sessionsIn(database).filter(({ processId }) => processId !== asker);
    const used = new Set(clients.map(({ pool }) => pool));
    for (const pool of this.#pools.values()) if (pool.database === database && !used.has(pool)) pool.spare();
    const users = new Set([...used].map(({ user }) => user));
    for (const [user, connection] of standIns) if (!users.has(user)) connection.close();
    return users;
  }

  /** A role that PostgreSQL refuses has none: its clients get no new connection either. */
  #standIn(database: string, user: string, standIns: Watch['standIns']): Promise<void> {
    const { routes, servers, clock, now_ms } = this.#host;
    const node = routes.primary;
    if (node === 0) return Promise.resolve();
    return new Promise((resolve) => {
      const timeout = clock.after(OPENING_MS, resolve);
      const done = (): void => {
        timeout.cancel();
        resolve();
      };
      const closed = ({ wasTerminated }: ServerConnection): void => {
        if (!wasTerminated) return;
        const clients = this.#sessionsIn(database).filter(({ pool }) => pool.user === user);
        this.#host.questions.confirmRunning(node, () => {
          for (const session of clients) session.terminate();
        });
      };
      const place = { node, epoch: routes.epoch, user, database, atStart: STAND_IN_SESSION };
      const owner = { opened: done, failed: done, closed };
      standIns.set(user, new ServerConnection(owner, place, servers.connect(node), now_ms));
    });
  }
}
