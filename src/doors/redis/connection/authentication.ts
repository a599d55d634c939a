/** Who a connection is, and what that user may do. */
import type { Socket } from 'node:net';
import { type Origin, originOf } from '../../../base/client-origin.ts';
import type { Role } from '../../../cluster/access/role.ts';
import { localUserOf } from '../../common/local-socket.ts';
import { DEFAULT_REDIS_USER } from '../acl/acl.ts';
import type { Denial, Permissions } from '../acl/permissions.ts';
import { Request } from '../protocol/request.ts';
import type { ClientConnection, DoorServices } from '../server/connection-view.ts';
import type { Command } from '../table/command-table.ts';

export class Authentication {
  user: string = DEFAULT_REDIS_USER;
  isAuthenticated = false;
  /** Since when it has been expected to log in; never where it need not. */
  expectedSince_ms = Number.POSITIVE_INFINITY;
  /** Null: everything is allowed. */
  permissions: Permissions | null = null;
  readonly origin: Origin;
  readonly #door: DoorServices;
  readonly #isLocal: boolean;
  /** As it was at the log-in; the default user may have none. */
  #role: Role | undefined;
  /** It has come in without a password while the cluster had no logins. */
  #predatesLogins = false;

  constructor(door: DoorServices, socket: Socket) {
    this.#door = door;
    this.origin = originOf(socket, 'redis');
    this.#isLocal = localUserOf(socket) !== undefined;
  }

  /** Back to the user of its certificate, or else the default user. `isLoading`: nobody can log in yet. */
  reset(isLoading: boolean): void {
    const { acl, clock } = this.#door;
    const certified = isLoading ? undefined : acl.access.logInByCertificate(this.origin, 'redis');
    if (certified !== undefined) {
      this.logIn(certified.name);
      return;
    }
    this.user = DEFAULT_REDIS_USER;
    this.isAuthenticated = acl.isOpen && acl.mayBeDefault(this.origin);
    this.#predatesLogins = this.isAuthenticated && !acl.access.isRequired;
    this.#role = undefined;
    if (this.isAuthenticated || isLoading) this.expectedSince_ms = Number.POSITIVE_INFINITY;
    else this.expectedSince_ms = Math.min(this.expectedSince_ms, clock.monotonic_ms());
    this.permissions = acl.permissionsOf(DEFAULT_REDIS_USER) ?? null;
  }

  /** False when the user is gone. */
  logIn(name: string): boolean {
    this.user = name;
    this.isAuthenticated = true;
    this.expectedSince_ms = Number.POSITIVE_INFINITY;
    const { acl } = this.#door;
    this.#role = acl.access.roles.get(name);
    this.#predatesLogins = name === DEFAULT_REDIS_USER && acl.isOpen && !acl.access.isRequired;
    return this.refresh();
  }

  /** Takes the user's present rights. False when the user is gone, or the rules end this session. */
  refresh(): boolean {
    const { acl } = this.#door;
    if (this.#predatesLogins && acl.access.isRequired) return false;
    const role = this.#role;
    const hasEnded =
      role === undefined
        ? this.isAuthenticated && !acl.mayBeDefault(this.origin)
        : acl.access.hasEnded({ role, origin: this.#isLocal ? null : this.origin });
    const permissions = hasEnded ? undefined : acl.permissionsOf(this.user);
    if (permissions !== undefined) this.permissions = permissions;
    return permissions !== undefined;
  }

  /** A script may run on another node, and what it does there is what its user may do. */
  withRights(command: Command<ClientConnection>, request: Request): Request {
    if (this.permissions === null || !(command.isScript || command.spec.checksRights)) return request;
    return Request.from(['@ASUSER', Buffer.from(this.user, 'utf8'), ...request.rest(0)]);
  }
}

export function deniedText({ reason, object }: Denial): string {
  if (reason === 'command') return `NOPERM this user has no permissions to run the '${object}' command`;
  if (reason === 'channel')
    return 'NOPERM this user has no permissions to access one of the channels used as arguments';
  return 'NOPERM this user has no permissions to access one of the keys used as arguments';
}
