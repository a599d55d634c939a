/**
 * What a change of the cluster's roles means to a gateway's clients. Sessions of a role that was removed end, also when
 * there is another one of the same name by now. A role that has changed gets new backends, since old ones remember what
 * it was at their start.
 */
import type { AccessControl } from '../../../cluster/access/access-control.ts';
import { stateOf, superusersOf } from './role-state.ts';

interface Seen {
  /** Which role of PostgreSQL it is; '' while that is not known, null for none of the cluster. */
  readonly oid: string | null;
  /** Without what only the gateway checks, such as its password. */
  readonly state: string;
}

export class RoleWatch {
  readonly #access: AccessControl;
  /** Those that have pools. */
  readonly #users = new Map<string, Seen>();

  constructor(access: AccessControl) {
    this.#access = access;
  }

  add(user: string): void {
    if (!this.#users.has(user)) this.#users.set(user, this.#see(user, superusersOf(this.#access.roles)));
  }

  delete(user: string): void {
    this.#users.delete(user);
  }

  /** Since the last call. */
  takeChanges(): { readonly user: string; readonly isRemoved: boolean }[] {
    const superusers = superusersOf(this.#access.roles);
    const changes = [];
    for (const [user, before] of this.#users) {
      const now = this.#see(user, superusers);
      this.#users.set(user, now);
      const isRemoved = before.oid === '' ? now.oid === null : before.oid !== null && now.oid !== before.oid;
      if (isRemoved || now.state !== before.state) changes.push({ user, isRemoved });
    }
    return changes;
  }

  #see(user: string, superusers: ReadonlySet<string>): Seen {
    const role = this.#access.roles.get(user);
    if (role === undefined) return { oid: null, state: '' };
    const { login, superuser, memberOf } = stateOf(role, superusers.has(user));
    return { oid: role.postgres?.oid ?? '', state: JSON.stringify([login, superuser, memberOf]) };
  }
}
