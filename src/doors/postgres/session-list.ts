/** The clients of all gateways, as operators list and end them. PostgreSQL knows only the backends that they share. */
import { FolkmootError } from '../../base/errors.ts';
import type { Router } from '../../cluster/view.ts';
import { Ask, askOthers, type PeerReply } from './gateway-peers.ts';
import type { ConsumerSession } from './replication/consumer-session.ts';
import type { ClientSession } from './session/client-session.ts';

/** A session matches when all that is given does. */
export interface SessionFilter {
  readonly pid?: number | undefined;
  readonly user?: string | undefined;
  readonly database?: string | undefined;
}

export interface SessionRow {
  /** As the client was told at its log-in. */
  readonly pid: number;
  readonly node: string;
  readonly user: string;
  readonly database: string;
  readonly port: 'primary' | 'read';
  readonly address: string;
  readonly state: 'active' | 'idle in transaction' | 'idle' | 'replication';
  /** Its row in pg_stat_activity, while it has a connection. */
  readonly backendPid: number | null;
}

export class SessionList {
  readonly #sessions: ReadonlyMap<number, ClientSession>;
  readonly #consumers: () => ConsumerSession[];
  readonly #router: Router;

  constructor(sessions: ReadonlyMap<number, ClientSession>, consumers: () => ConsumerSession[], router: Router) {
    this.#consumers = consumers;
    this.#sessions = sessions;
    this.#router = router;
  }

  list(): Promise<SessionRow[]> {
    return this.#everywhere(Ask.sessions, {});
  }

  /** Resolves with those that were ended. */
  terminate(filter: SessionFilter): Promise<SessionRow[]> {
    return this.#everywhere(Ask.terminate, filter);
  }

  /** This node's part in either. */
  answer(ask: typeof Ask.sessions | typeof Ask.terminate, filter: SessionFilter): SessionRow[] {
    const { nodes, self } = this.#router.view();
    const node = nodes.find(({ id }) => id === self)?.name ?? '';
    const found = [
      ...[...this.#sessions.values()].map((session) => ({ session, row: rowOf(session, node) })),
      ...this.#consumers().map((session) => ({ session, row: consumerRowOf(session, node) })),
    ].filter(({ row }) => matches(row, filter));
    if (ask === Ask.terminate) for (const { session } of found) session.terminate();
    return found.map(({ row }) => row);
  }

  async #everywhere(ask: typeof Ask.sessions | typeof Ask.terminate, filter: SessionFilter): Promise<SessionRow[]> {
    const here = this.answer(ask, filter);
    const replies = await new Promise<PeerReply[]>((done) =>
      askOthers(this.#router, ask, JSON.stringify(filter), done),
    );
    const silent = replies.filter(({ text }) => !text).map(({ node }) => node.name);
    if (silent.length > 0) {
      throw new FolkmootError(
        'UNAVAILABLE',
        `the SQL sessions on ${silent.join(', ')} could not be reached`,
        'Try again when all nodes answer, and run Folkmoot 0.3 or newer.',
      );
    }
    return [...here, ...replies.flatMap(({ text }) => JSON.parse(text ?? '') as SessionRow[])];
  }
}

function matches(row: SessionRow, { pid = row.pid, user = row.user, database = row.database }: SessionFilter): boolean {
  return pid === row.pid && user === row.user && database === row.database;
}

function consumerRowOf({ processId, user, database, address, backendPid }: ConsumerSession, node: string): SessionRow {
  return { pid: processId, node, user, database, port: 'primary', address, state: 'replication', backendPid };
}

function rowOf({ processId, pool, address, connection, machine }: ClientSession, node: string): SessionRow {
  return {
    pid: processId,
    node,
    user: pool.user,
    database: pool.database,
    port: pool.kind,
    address,
    state: connection?.pipeline.isBusy ? 'active' : machine.isInTransaction ? 'idle in transaction' : 'idle',
    backendPid: connection?.processId ?? null,
  };
}
