/**
 * Rights that the cluster has taken from roles and that PostgreSQL may still grant: it hears of them from `RoleKeeper`, which
 * may be slow, far away or kept waiting by a lock. Each gateway learns of a change before that is acknowledged, and from then
 * on takes no message from the sessions of those roles until the primary says that the rights are gone.
 *
 * A gateway that starts has missed the changes, so it compares both sides before it lets anybody in. Standbys lose a right
 * later than the primary: none is read that is behind `floor`.
 */

import type { Role } from '../../../cluster/access/role.ts';
import { isSqlRoleName } from '../../../cluster/access/role-names.ts';
import { parseLsn } from '../pool/causal-reads.ts';
import type { PoolContext } from '../pool/pool-context.ts';
import type { Line } from '../pool/questions.ts';
import { type RoleState, stateOf, superusersOf } from './role-state.ts';
import { grantsAny, type Query, type Right, readRoles } from './role-statements.ts';

type Roles = ReadonlyMap<string, Role>;

export interface RevocationContext extends PoolContext {
  readonly knowsUsers: boolean;
  readonly isRestoring: boolean;
  readonly clusterId: string;
}

export class Revocations {
  #floor: bigint | null = null;
  readonly #host: RevocationContext;
  readonly #roles: () => Roles;
  readonly #released: () => void;
  #granted: Map<string, Right>;
  readonly #revoked = new Map<string, Right>();
  /** The roles that have one of them, themselves or through a group, and since when they wait. */
  #held = new Map<string, number>();
  readonly #line: Line;
  #base = 0;
  #isAsking = false;
  #hasCompared = false;
  /** Counts the calls of `revokedBySql`: an answer that was asked for before one is no floor. */
  #generation = 0;

  /** `released`: some sessions or log-ins may go on. */
  constructor(host: RevocationContext, roles: () => Roles, released: () => void) {
    this.#host = host;
    this.#line = host.questions.line();
    this.#roles = roles;
    this.#released = released;
    this.#granted = rightsOf(roles());
  }

  /** A position of the log that is behind all revocations; null while that is not known, as without a lease. */
  get floor(): bigint | null {
    return this.#host.knowsUsers ? this.#floor : null;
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

  /** Sessions come from that group, with a copy of its rights. Those that wait there go on waiting. */
  adopt(from: Revocations): void {
    for (const [key, right] of from.#revoked) if (!this.#granted.has(key)) this.#revoked.set(key, right);
    this.#findHeld();
  }

  /** A client has committed a REVOKE. */
  revokedBySql(): void {
    this.#floor = null;
    this.#generation += 1;
    this.sweep();
  }

  /** Ten times a second, and when roles have moved. */
  sweep(): void {
    const { routes, knowsUsers, isRestoring } = this.#host;
    const { primary, epoch } = routes;
    // The restored log has other positions.
    const { base = 0 } = routes.view;
    if (isRestoring || base !== this.#base) this.#floor = null;
    if (base !== this.#base) this.#generation += 1;
    this.#base = base;
    if (isRestoring || !this.#line.leadsTo(primary)) this.#line.close();
    const isDue = this.#revoked.size > 0 || this.#floor === null;
    if (!isDue || !knowsUsers || isRestoring || this.#isAsking || routes.isHeld('primary')) return;
    this.#isAsking = true;
    const query: Query = (sql) =>
      epoch === routes.epoch ? this.#line.query(primary, sql) : Promise.reject(new Error('the primary has changed'));
    this.#ask(query)
      .catch((error: unknown) => this.#host.logger.debug({ error }, 'PostgreSQL did not say which rights it grants'))
      .finally(() => {
        this.#line.close();
        this.#isAsking = false;
        if (epoch !== routes.epoch) this.sweep();
      });
  }

  async #ask(query: Query): Promise<void> {
    if (!this.#hasCompared) await this.#compare(query);
    const asked = [...this.#revoked];
    const rows = asked.length === 0 ? [] : await query(grantsAny(asked.map(([, right]) => right)));
    let generation: number;
    let lsn: bigint | null;
    do {
      generation = this.#generation;
      const position = this.#host.routes.isFed ? 'pg_last_wal_replay_lsn()' : 'pg_current_wal_flush_lsn()';
      lsn = parseLsn((await query(`SELECT ${position}`))[0]?.[0]);
    } while (generation !== this.#generation);
    const stillGranted = new Set(rows.map(([at]) => Number(at)));
    const gone = asked.filter(([key, right], at) => !stillGranted.has(at) && this.#revoked.get(key) === right);
    for (const [key] of gone) this.#revoked.delete(key);
    if (gone.length === 0 && this.#floor !== null) return;
    this.#floor = lsn;
    this.#findHeld();
    this.#released();
  }

  /** What both sides had agreed on and the cluster has no more was revoked. Anything else is new in PostgreSQL. */
  async #compare(query: Query): Promise<void> {
    const { roles } = await readRoles(query, this.#host.clusterId);
    for (const { name, agreed } of roles) {
      for (const right of agreed === null ? [] : rightsIn(name, agreed)) {
        if (!this.#granted.has(keyOf(right))) this.#revoked.set(keyOf(right), right);
      }
    }
    this.#hasCompared = true;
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
  const rights = [...roles.values()]
    .filter(({ name }) => isSqlRoleName(name))
    .flatMap((role) => rightsIn(role.name, stateOf(role, superusers.has(role.name))));
  return new Map(rights.map((right) => [keyOf(right), right]));
}

function rightsIn(member: string, { superuser, memberOf }: RoleState): Right[] {
  return [...memberOf, ...(superuser ? [null] : [])].map((group) => ({ member, group }));
}

function keyOf(right: Right): string {
  return JSON.stringify(right);
}
