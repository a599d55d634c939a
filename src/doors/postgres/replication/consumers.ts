/** The logical replication connections of this gateway. Each ends with its primary's epoch, and with any change of its role. */

import type { Socket } from 'node:net';
import type { Login } from '../../../cluster/access/login-rules.ts';
import { connectionEnded, noReplicationOnStandby, roleRemoved } from '../errors.ts';
import { QuorumWait } from '../pool/quorum-wait.ts';
import { RoleWatch } from '../roles/role-watch.ts';
import type { SessionContext } from '../session/session-context.ts';
import type { StartupOptions } from '../session/startup-options.ts';
import { ConsumerSession } from './consumer-session.ts';

export class Consumers {
  readonly sessions = new Set<ConsumerSession>();
  readonly #host: SessionContext;
  readonly #users: RoleWatch;
  readonly #waits: Record<'committed' | 'flushed', QuorumWait>;

  constructor(host: SessionContext) {
    this.#host = host;
    this.#users = new RoleWatch(host.access);
    this.#waits = { committed: new QuorumWait(host, 'committed'), flushed: new QuorumWait(host, 'flushed') };
  }

  /** The client has logged in. `first`: what it has sent since. */
  begin(socket: Socket, options: StartupOptions, processId: number, first: Buffer, login: Login | null): void {
    const session = new ConsumerSession(this.#host, {
      socket,
      login,
      options,
      processId,
      waits: this.#waits,
      closed: () => {
        this.sessions.delete(session);
        if (![...this.sessions].some(({ user }) => user === options.user)) this.#users.delete(options.user);
      },
    });
    this.sessions.add(session);
    this.#users.add(options.user);
    session.run(first);
    this.sweep();
  }

  usersChanged(): void {
    for (const { user, isRemoved } of this.#users.takeChanges()) {
      const failure = isRemoved ? roleRemoved(user) : connectionEnded('The rights of the role have changed.');
      for (const session of this.sessions) if (session.user === user) session.terminate(failure);
    }
  }

  /** Ten times a second, and when roles have moved. A primary that shuts down would wait for its consumers. */
  sweep(): void {
    const { routes, revocations, isDraining } = this.#host;
    for (const session of this.sessions) {
      if (isDraining || revocations.holds(session.user)) session.terminate();
      else if (routes.losesCommits) session.terminate(noReplicationOnStandby());
      else if (routes.isHeld('primary') || session.epoch !== routes.epoch)
        session.terminate(connectionEnded('The primary changes.'));
    }
  }

  end(): void {
    for (const session of this.sessions) session.destroy();
  }
}
