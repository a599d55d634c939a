/**
 * The clients of all gateways: their process ids, and how any node finds, counts, cancels and ends them. PostgreSQL knows only the
 * backends that they share.
 */
import { randomBytes, timingSafeEqual } from 'node:crypto';
import type { Clock } from '../../base/clock.ts';
import { FolkmootError } from '../../base/errors.ts';
import type { AccessControl } from '../../cluster/access/access-control.ts';
import type { Router } from '../../cluster/view.ts';
import {
  Ask,
  askOthers,
  type GatewayHandlers,
  type PeerReply,
  type SessionFilter,
  type SessionRow,
} from './gateway-peers.ts';
import type { ConsumerSession } from './replication/consumer-session.ts';
import { superusersOf } from './roles/role-state.ts';
import type { ClientSession } from './session/client-session.ts';
import type { Login } from './session/login.ts';
import type { Signal } from './sql/statement-effects.ts';

/** Bits of a process id that tell the node, and those that tell the session on it. */
const NODE_BITS = 11;
const SESSION_BITS = 20;

export interface ClusterSessionsOptions {
  readonly router: Router;
  readonly clock: Clock;
  readonly access: AccessControl;
  /** Of this node, by their process ids. */
  readonly sessions: ReadonlyMap<number, ClientSession>;
  readonly logins: ReadonlySet<Login>;
  readonly consumers: () => ConsumerSession[];
}

export class ClusterSessions {
  readonly #options: ClusterSessionsOptions;
  #sessionCount = randomBytes(4).readUInt32LE(0);

  /** This node's part in what the others ask. */
  readonly handlers = {
    cancel: ({ processId, key }, reply) => {
      this.#cancelHere(processId, key);
      reply(null);
    },
    signal: (argument, reply) => reply(this.#signalHere(...argument)),
    countOfUser: (user, reply) => reply(this.#countHere('user', user)),
    countInDatabase: (database, reply) => reply(this.#countHere('database', database)),
    sessions: (filter, reply) => reply(this.#findHere(filter, false)),
    terminate: (filter, reply) => reply(this.#findHere(filter, true)),
  } satisfies Partial<GatewayHandlers>;

  constructor(options: ClusterSessionsOptions) {
    this.#options = options;
  }

  /** Tells a new session from all others of the cluster. */
  nextProcessId(): number {
    const { router, sessions } = this.#options;
    const node = router.view().self & ((1 << NODE_BITS) - 1);
    for (;;) {
      this.#sessionCount = (this.#sessionCount + 1) & ((1 << SESSION_BITS) - 1);
      const processId = (node << SESSION_BITS) | this.#sessionCount;
      if (processId !== 0 && !sessions.has(processId)) return processId;
    }
  }

  isClientId(processId: number): boolean {
    return this.#options.router.view().nodes.some(({ id }) => isOfNode(processId, id));
  }

  /** A cancel request has come. The session may be on another node: its process id says on which. */
  cancel(processId: number, key: Buffer): void {
    if (this.#cancelHere(processId, key)) return;
    askOthers(this.#options.router, Ask.cancel, { processId, key }, undefined, (node) => isOfNode(processId, node));
  }

  signal(processId: number, signal: Signal, by: string, done?: (isSignalled: boolean) => void): void {
    const { clock, router } = this.#options;
    // Not now: the session may be the one whose answer is being passed on.
    clock.after(0, () => {
      if (this.#signalHere(processId, signal, by)) return done?.(true);
      const answered = (replies: PeerReply<boolean>[]): void => done?.(replies.some(({ result }) => result));
      askOthers(router, Ask.signal, [processId, signal, by], answered, (node) => isOfNode(processId, node));
    });
  }

  /** How many sessions a role or a database has on all nodes, with those that are about to begin. */
  count(field: 'user' | 'database', name: string, done: (count: number) => void): void {
    const here = this.#countHere(field, name);
    askOthers(this.#options.router, field === 'user' ? Ask.countOfUser : Ask.countInDatabase, name, (replies) =>
      done(replies.reduce((sum, { result = 0 }) => sum + result, here)),
    );
  }

  list(): Promise<SessionRow[]> {
    return this.#findEverywhere({}, false);
  }

  /** Resolves with those that were ended. */
  terminate(filter: SessionFilter): Promise<SessionRow[]> {
    return this.#findEverywhere(filter, true);
  }

  #cancelHere(processId: number, key: Buffer): boolean {
    const session = this.#options.sessions.get(processId);
    if (session === undefined || session.key.length !== key.length || !timingSafeEqual(session.key, key)) return false;
    session.cancel();
    return true;
  }

  #signalHere(processId: number, signal: Signal, by: string): boolean {
    const { sessions, access } = this.#options;
    const session = sessions.get(processId);
    if (session === undefined) return false;
    if (by !== session.pool.user && !superusersOf(access.roles).has(by)) return false;
    if (signal === 'cancel') session.cancel();
    else session.terminate();
    return true;
  }

  #countHere(field: 'user' | 'database', name: string): number {
    const { sessions, logins } = this.#options;
    let count = 0;
    for (const session of sessions.values()) if (session.pool[field] === name) count += 1;
    for (const login of logins) if (login.starting?.[field] === name) count += 1;
    return count;
  }

  #findHere(filter: SessionFilter, terminates: boolean): SessionRow[] {
    const { router, sessions, consumers } = this.#options;
    const { nodes, self } = router.view();
    const node = nodes.find(({ id }) => id === self)?.name ?? '';
    const found = [
      ...[...sessions.values()].map((session) => ({ session, row: rowOf(session, node) })),
      ...consumers().map((session) => ({ session, row: consumerRowOf(session, node) })),
    ].filter(({ row }) => matches(row, filter));
    if (terminates) for (const { session } of found) session.terminate();
    return found.map(({ row }) => row);
  }

  async #findEverywhere(filter: SessionFilter, terminates: boolean): Promise<SessionRow[]> {
    const here = this.#findHere(filter, terminates);
    const replies = await new Promise<PeerReply<readonly SessionRow[]>[]>((done) =>
      askOthers(this.#options.router, terminates ? Ask.terminate : Ask.sessions, filter, done),
    );
    const silent = replies.filter(({ result }) => result === undefined).map(({ node }) => node.name);
    if (silent.length > 0) {
      throw new FolkmootError(
        'UNAVAILABLE',
        `the SQL sessions on ${silent.join(', ')} could not be reached`,
        'Try again when all nodes answer.',
      );
    }
    return [...here, ...replies.flatMap(({ result = [] }) => result)];
  }
}

function isOfNode(processId: number, node: number): boolean {
  return (node & ((1 << NODE_BITS) - 1)) === processId >>> SESSION_BITS;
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
