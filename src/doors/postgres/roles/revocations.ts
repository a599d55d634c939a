/**
 * Rights that the cluster has taken from roles and that PostgreSQL may still grant: it hears of them from `RoleKeeper`, which
 * may be slow, far away or kept waiting by a lock. Each gateway learns of a change before that is acknowledged, and from then
 * on takes no message from the sessions of those roles until the primary says that the rights are gone.
 */
import type { Role } from '../../../cluster/access/role.ts';
import type { PoolContext } from '../pool/pool-context.ts';
import { Probe } from '../pool/probe.ts';
import { isPossible, stateOf, superusersOf } from './role-state.ts';
import { grantsAny, type Right } from './role-statements.ts';

type Roles = ReadonlyMap<string, Role>;

export class Revocations {
  readonly #host: PoolContext;
  readonly #roles: () => Roles;
  readonly #released: () => void;
  #granted: Map<string, Right>;
  readonly #revoked = new Map<string, Right>();
  /** The roles that have one of them, themselves or through a group, and since when they wait. */
  #held = new Map<string, number>();
  #probe: Probe | null = null;

  /** `released`: some sessions may go on. */
  constructor(host: PoolContext, roles: () => Roles, released: () => void) {
    this.#host = host;
    this.#roles = roles;
    this.#released = released;
    this.#granted = rightsOf(roles());
  }

  holds(user: string): boolean {
    return this.#held.size > 0 && this.#held.has(user);
  }

  /** Its sessions have waited as long as they would for a primary. */
  isOverdue(user: string): boolean {
    const { now_ms, limits } = this.#host;
    return this.#held.size > 0 && now_ms - (this.#held.get(user) ?? now_ms) > limits.wait_ms;
  }

  rolesChanged(): void {
    const granted = rightsOf(this.#roles());
    for (const [key, right] of this.#granted) this.#revoked.set(key, right);
    for (const key of granted.keys()) this.#revoked.delete(key);
    this.#granted = granted;
    this.#findHeld();
    this.sweep();
  }

  /** Ten times a second, and when roles have moved. */
  sweep(): void {
    const { routes } = this.#host;
    if (this.#probe?.epoch !== routes.epoch || this.#probe.node !== routes.primary) this.end();
    if (this.#revoked.size === 0 || this.#probe !== null || routes.primary === 0 || routes.isHeld('primary')) return;
    const asked = [...this.#revoked];
    const probe = new Probe(this.#host, routes.primary);
    this.#probe = probe;
    probe.ask(grantsAny(asked.map(([, right]) => right)), (rows) => {
      probe.end();
      if (this.#probe === probe) this.#probe = null;
      if (rows === null) return;
      const stillGranted = new Set(rows.map(([at]) => Number(at)));
      for (const [at, [key, right]] of asked.entries()) {
        if (!stillGranted.has(at) && this.#revoked.get(key) === right) this.#revoked.delete(key);
      }
      this.#findHeld();
    });
  }

  end(): void {
    this.#probe?.end();
    this.#probe = null;
  }

  #findHeld(): void {
    const roles = this.#roles();
    const users = new Set([...this.#revoked.values()].map(({ member }) => member));
    // A set's iteration includes what is added meanwhile.
    for (const group of users)
      for (const { name, memberOf } of roles.values()) if (memberOf.includes(group)) users.add(name);
    for (const superuser of superusersOf(roles)) users.delete(superuser);
    const before = this.#held;
    this.#held = new Map([...users].map((user) => [user, before.get(user) ?? this.#host.now_ms]));
    if ([...before.keys()].some((user) => !users.has(user))) this.#released();
  }
}

function rightsOf(roles: Roles): Map<string, Right> {
  const superusers = superusersOf(roles);
  const rights = [...roles.values()].flatMap((role) => {
    const { superuser, memberOf } = stateOf(role, superusers.has(role.name));
    if (!isPossible(role.name)) return [];
    return [...memberOf, ...(superuser ? [null] : [])].map((group) => ({ member: role.name, group }));
  });
  return new Map(rights.map((right) => [JSON.stringify(right), right]));
}
