/**
 * Users, as every door asks for them: who somebody is, and what they may do. Answers come from this node's own memory; changes go
 * through the catalog and are true on every live node when they are answered.
 */

import { hash, randomBytes } from 'node:crypto';
import type { Audit, AuditDoor, AuditEntry } from '../../base/audit.ts';
import type { Origin } from '../../base/client-origin.ts';
import type { Clock } from '../../base/clock.ts';
import { FolkmootError } from '../../base/errors.ts';
import type { Logger } from '../../base/log.ts';
import type { Catalog } from '../catalog/catalog.ts';
import { isReadOnly, READ_ONLY_TEXT } from '../catalog/standby-record.ts';
import {
  ACCESS_SECTION,
  type AccessExchange,
  exchangeRoles,
  type Grant,
  REQUIRE_LOGINS,
  readRoles,
  readSettings,
} from './access-records.ts';
import { DecoySecret } from './decoy-secret.ts';
import type { WaitingLogin } from './login-lines.ts';
import {
  byCertificateName,
  hasEnded,
  type Login,
  needsOnlyCertificate,
  type Objection,
  objectionTo,
} from './login-rules.ts';
import { LoginThrottle } from './login-throttle.ts';
import { endedPasswords } from './overlap.ts';
import { isHashed } from './password-hashes.ts';
import { type Permission, type Resource, type Role, resourceChain, roleResource } from './role.ts';
import { withConsequences } from './role-invariants.ts';
import { isPasswordOf, makeVerifier, type ScramVerifier } from './scram.ts';
import { SqlRevocations } from './sql-revocations.ts';
import {
  hasWellKnownPassword,
  isFirstDefaultUser,
  isWellKnownPassword,
  NO_LOGINS_TEXT,
  type Openness,
  opennessOf,
  WELL_KNOWN_TEXT,
} from './well-known-logins.ts';

/**
 * `throttled`: so many wrong passwords came from there that it got no turn. `well-known`: it would count only on this machine. In both cases the password
 * was not compared with the user's.
 */
export type LoginRefusal = 'wrong' | 'throttled' | 'well-known';
export type LoginResult = Role | LoginRefusal;

/** Takes the roles as they are and says what they are to be; called again when somebody else was faster. Throws to refuse. */
export type RoleEdit = (roles: ReadonlyMap<string, Role>) => readonly AccessExchange[];

export interface AccessOptions {
  readonly catalog: Catalog;
  readonly clock: Clock;
  readonly logger: Logger;
  /** The node has `--auth=off`: other machines need no login, and may use a well-known one. */
  readonly servesEverybody?: boolean | undefined;
  /** Why passwords cannot overlap at all doors yet; null when they can, as when this is left out. */
  readonly overlapObstacle?: () => string | null;
}

export class AccessControl {
  readonly decoySecret: DecoySecret;
  readonly sqlRevocations: SqlRevocations;
  readonly throttle: LoginThrottle;
  /** Resolves when PostgreSQL, which checks the rights of its sessions itself, has the roles as they are now. */
  untilEnforced: (() => Promise<void>) | null = null;
  /** Also for the doors; null when no audit log is kept. */
  audit: Audit | null = null;
  readonly #options: AccessOptions;
  #roles: ReadonlyMap<string, Role> = new Map();
  #endedPasswords: ReadonlyMap<string, readonly ScramVerifier[]> = new Map();
  #byCertificateName: ReadonlyMap<string, Role> | undefined;
  readonly #listeners = new Set<() => void>();
  #isRequired = false;
  #openness: Openness | undefined;
  #version = -1;
  #decoy: ScramVerifier | null = null;
  /** Passwords that are being looked at: many connections of one program at once are one guess. */
  readonly #checks = new Map<string, Promise<Role | 'wrong'>>();
  readonly #guessKey = randomBytes(32).toString('base64');

  constructor(options: AccessOptions) {
    this.#options = options;
    this.decoySecret = new DecoySecret(options.catalog);
    this.sqlRevocations = new SqlRevocations(options.catalog);
    this.throttle = new LoginThrottle(options.clock);
    options.catalog.serve(ACCESS_SECTION, exchangeRoles);
  }

  /** Whether anybody has to say who they are. */
  get isRequired(): boolean {
    this.#refresh();
    return this.#isRequired;
  }

  get openness(): Openness {
    this.#refresh();
    this.#openness ??= opennessOf(this.#isRequired, this.#roles);
    return this.#openness;
  }

  /** Whether being on this machine is enough to get in, and others have to show more. */
  get trustsOwnMachine(): boolean {
    if (this.#options.servesEverybody === true) return false;
    // `openness` looks only at superusers without a rule.
    const isWellKnown = (role: Role): boolean => role.login && (hasWellKnownPassword(role) || isFirstDefaultUser(role));
    return !this.isRequired || this.roles.values().some(isWellKnown);
  }

  /** Whether a client has to have a login that is not well known. */
  needsRealLogin({ isRemote }: Origin): boolean {
    return isRemote === true && this.#options.servesEverybody !== true;
  }

  /** Whether a client is refused whatever it sends, because the cluster has no logins. */
  shutsOut(origin: Origin): boolean {
    return this.needsRealLogin(origin) && !this.isRequired;
  }

  /** Logs that a client is shut out, and returns what it is told. */
  refuseShutOut({ address, door }: Origin): string {
    this.noteRefusedConnection(address, door, NO_LOGINS_TEXT);
    return NO_LOGINS_TEXT;
  }

  /** Likewise for a well-known login from another machine. */
  refuseWellKnown(name: string, { address, door }: Origin): string {
    this.#warn(name, address, door, `a log-in was refused: ${WELL_KNOWN_TEXT}`);
    return WELL_KNOWN_TEXT;
  }

  /** Goes up with every change. */
  get version(): number {
    this.#refresh();
    return this.#version;
  }

  get roles(): ReadonlyMap<string, Role> {
    this.#refresh();
    return this.#roles;
  }

  get overlapObstacle(): string | null {
    return this.#options.overlapObstacle?.() ?? null;
  }

  /** See `endedPasswords`. */
  endedPasswordsOf(name: string): readonly ScramVerifier[] {
    this.#refresh();
    return this.#endedPasswords.get(name) ?? [];
  }

  /** Calls `listener` after every change of roles on this node, or of the certificates that it trusts. Returns what ends that. */
  watch(listener: () => void): () => void {
    const unwatch = this.#options.catalog.watch(ACCESS_SECTION, listener);
    this.#listeners.add(listener);
    return () => {
      unwatch();
      this.#listeners.delete(listener);
    };
  }

  certificatesChanged(): void {
    for (const listener of this.#listeners) listener();
  }

  /** The password is never kept nor logged. */
  async authenticate(name: string, password: string, origin: Origin, door?: AuditDoor): Promise<LoginResult> {
    const known = this.recognize(name, password, origin, door);
    if (known !== undefined) return known;
    if (this.shutsOut(origin)) return 'wrong';
    if (this.needsRealLogin(origin) && isWellKnownPassword(name, password)) {
      this.refuseWellKnown(name, origin);
      return 'well-known';
    }
    const result = await this.#authenticate(name, password, origin, door);
    if (typeof result !== 'object') return result;
    // A rule or a revocation may have come while the password was looked at.
    if (this.hasEnded({ role: result, origin })) return await this.authenticate(name, password, origin, door);
    this.#loggedIn(name, origin.address, door);
    return result;
  }

  /**
   * Logs in at once who has come from there with this password since roles last changed, and who needs only the certificate shown.
   * All others need `authenticate`.
   */
  recognize(name: string, password: string, origin: Origin, door?: AuditDoor): Role | undefined {
    const { throttle } = this;
    const { address: from } = origin;
    const role = this.roles.get(name);
    if (role === undefined || !this.mayLogIn(role) || objectionTo(role, origin) !== null) return undefined;
    if (this.shutsOut(origin)) return undefined;
    const isRight =
      needsOnlyCertificate(role) ||
      // Through a balancer, a remote client can have the address of one on this machine.
      (!(this.needsRealLogin(origin) && isWellKnownPassword(name, password)) &&
        throttle.isOpen(name, from) &&
        throttle.isKnownRight(this.#guessOf(name, password, from, null)));
    if (!isRight) return undefined;
    this.#loggedIn(name, from, door);
    return role;
  }

  /** For a client that names no user: logs in the one whose certificate it has shown, if that one needs nothing else. */
  logInByCertificate(origin: Origin, door: AuditDoor): Role | undefined {
    if (origin.certificate === undefined) return undefined;
    const { roles } = this;
    this.#byCertificateName ??= byCertificateName(roles);
    const users = this.#byCertificateName;
    const role = origin.certificate.names.map((name) => users.get(name)).find((each) => each !== undefined);
    if (role === undefined) return undefined;
    const known = this.recognize(role.name, '', origin, door);
    if (known === undefined) this.noteRefusal(role.name, origin, door);
    return known;
  }

  #loggedIn(name: string, from: string, door: AuditDoor | undefined): void {
    this.throttle.succeeded(name, from);
    // Each request to the admin port is a log-in.
    if (door !== 'admin') this.audit?.record({ event: 'login', door, user: name, from });
  }

  /** `hasTurn`: it has waited, and the throttle has room for it now. */
  async #authenticate(
    name: string,
    password: string,
    origin: Origin,
    door: AuditDoor | undefined,
    hasTurn = false,
  ): Promise<LoginResult> {
    const { address: from } = origin;
    const role = this.roles.get(name);
    const objection = objectionTo(role, origin);
    const guess = this.#guessOf(name, password, from, objection);
    if (this.throttle.isKnownWrong(guess)) {
      this.#warn(name, from, door, 'a log-in was refused, with the same password as before', objection);
      return 'wrong';
    }
    const running = this.#checks.get(guess);
    if (running !== undefined) return await running;
    if (!hasTurn && !this.throttle.isOpen(name, from))
      return await this.#authenticateInTurn(name, password, origin, door);
    if (role !== undefined && this.mayLogIn(role) && this.throttle.isKnownRight(guess)) return role;
    this.throttle.count(name, from);
    const check = this.#check(name, password, objection).finally(() => this.#checks.delete(guess));
    this.#checks.set(guess, check);
    const result = await check;
    if (result === 'wrong') {
      this.throttle.rememberWrong(guess);
      this.throttle.failed(name, from);
      this.#warn(name, from, door, 'a log-in was refused', objection);
    } else {
      this.throttle.rememberRight(guess);
      this.throttle.takeBack(name, from);
    }
    return result;
  }

  #authenticateInTurn(name: string, password: string, origin: Origin, door?: AuditDoor): Promise<LoginResult> {
    const { promise, resolve } = Promise.withResolvers<LoginResult>();
    const done = (hasTurn: boolean): void =>
      resolve(hasTurn ? this.#authenticate(name, password, origin, door, true) : 'throttled');
    if (name.length + password.length <= WAITING_LOGIN_LENGTH_MAX)
      this.waitForTurn({ user: name, address: origin.address, sends: 'password', done }, door);
    else {
      this.#warn(name, origin.address, door, THROTTLED_TEXT);
      done(false);
    }
    return promise;
  }

  /** For a login to which the throttle is not open. Returns what takes it out of the line; null when the line is full, and it is done. */
  waitForTurn(login: WaitingLogin, door: AuditDoor | undefined): (() => void) | null {
    const { user, address: from } = login;
    const done = (hasTurn: boolean): void => {
      if (!hasTurn) this.#warn(user, from, door, THROTTLED_TEXT);
      login.done(hasTurn);
    };
    const leave = this.throttle.wait({ ...login, done });
    if (leave === null) done(false);
    // These lines have an allowance of their own, so that they push no refusal out of the audit log.
    else if (this.throttle.takeLogLine(`${from} waits`))
      this.#options.logger.warn(
        { user: shownName(user), from },
        'a log-in waits for its turn: too many failed from there',
      );
    return leave;
  }

  /** After an objection the password is not compared with the user's, so the answer tells nothing about it. */
  async #check(name: string, password: string, objection: Objection | null): Promise<Role | 'wrong'> {
    const role = objection === null ? this.roles.get(name) : undefined;
    if (role?.login && (isHashed(role, password) || (await this.#isRight(role.passwords, password)))) {
      // It was changed or removed while the password was looked at.
      if (this.roles.get(name) !== role) return await this.#check(name, password, objection);
      if (this.mayLogIn(role)) return role;
    }
    // A name that nobody has must not be told from a wrong password, by the time that the answer takes either.
    if (!role?.login || role.passwords.length === 0) await this.#isRight([await this.#decoyVerifier()], password);
    return 'wrong';
  }

  /** Whether the right password lets it in now. */
  mayLogIn({ login, validUntil_ms = Number.POSITIVE_INFINITY }: Role): boolean {
    return login && this.#options.clock.wall_ms() < validUntil_ms;
  }

  /** Whether a session is to be closed: its role is gone, also when there is another of its name by now, or the rules forbid it. */
  hasEnded(login: Login): boolean {
    return hasEnded(login, this.roles.get(login.role.name));
  }

  #warn(name: string, from: string, door: AuditDoor | undefined, text: string, objection?: Objection | null): void {
    if (!this.throttle.takeLogLine(from)) return;
    const fields = { user: shownName(name), from, ...(objection && { reason: objection }) };
    this.#options.logger.warn(fields, text);
    this.audit?.record({ event: 'login-failed', door, ...fields });
  }

  /** Logs a refusal that has cost no guess. */
  noteRefusal(name: string, origin: Origin, door: AuditDoor): void {
    this.#warn(name, origin.address, door, 'a log-in was refused', objectionTo(this.roles.get(name), origin));
  }

  /** Logs a connection that was closed before it reached its door. One without an address had ended by itself, and may be anybody's. */
  noteRefusedConnection(from: string, door: AuditDoor | undefined, reason: string): void {
    if (from === '' || !this.throttle.takeLogLine(from)) return;
    this.#options.logger.warn({ door, from, reason }, 'a connection was refused');
    this.audit?.record({ event: 'connection-refused', door, from, reason });
  }

  /**
   * Stands for a password of a user from an address, as long as no role has changed; tells nobody else anything about it. Sent without
   * the certificate that it needs, it is another guess than with it. Which objection there is must not count: an unknown user has none.
   */
  #guessOf(name: string, password: string, from: string, objection: Objection | null): string {
    // The hash never leaves the process, so the key in front does what an HMAC would, without its native objects.
    return hash(
      'sha256',
      JSON.stringify([this.#guessKey, this.version, name, from, password, objection !== null]),
      'base64',
    );
  }

  /** For a door that checks passwords itself: somebody was let in. */
  noteSuccess(name: string, from: string): void {
    this.throttle.succeeded(name, from);
  }

  /** For a door that checks passwords itself: somebody was refused. `isLogged`: by `noteRefusal`. */
  noteFailure(name: string, from: string, door?: AuditDoor, isLogged = false): void {
    this.throttle.count(name, from);
    this.throttle.failed(name, from);
    if (!isLogged) this.#warn(name, from, door, 'a log-in was refused');
  }

  /** For a door that checks passwords itself: somebody was refused for one of `endedPasswordsOf`, which is no guess. */
  noteEndedPassword(name: string, from: string, door: AuditDoor): void {
    this.#warn(name, from, door, 'a log-in was refused, with a password that has ended');
  }

  /** The role itself and all that it is a member of, directly or not. Empty when there is no such role. */
  rolesOf(name: string): Set<string> {
    const found = new Set<string>();
    const visit = (member: string): void => {
      const role = this.roles.get(member);
      if (role === undefined || found.has(member)) return;
      found.add(member);
      for (const parent of role.memberOf) visit(parent);
    };
    visit(name);
    return found;
  }

  /** Superusers are also those who are members of one, as in Cassandra. */
  isSuperuser(name: string): boolean {
    for (const member of this.rolesOf(name)) if (this.roles.get(member)?.superuser) return true;
    return false;
  }

  /**
   * Whether `name` may make, change or remove the role `other`: superusers are changed by superusers only. `postgres` is one in
   * PostgreSQL, whatever its role says, and so are its members.
   */
  mayChange(name: string, other: string): boolean {
    if (!this.isRequired || this.isSuperuser(name)) return true;
    return other !== POSTGRES_SUPERUSER && !this.rolesOf(other).has(POSTGRES_SUPERUSER) && !this.isSuperuser(other);
  }

  /**
   * Whether `name` may make, change or remove the role `other` at the Redis door. A password opens all doors of its user, so whoever is
   * no superuser reaches only the users that have no other door.
   */
  mayChangeInRedis(name: string, other: string): boolean {
    if (!this.isRequired || this.isSuperuser(name)) return true;
    const role = this.roles.get(other);
    return this.mayChange(name, other) && (role === undefined || role.door === 'redis');
  }

  /** For the same reason, a permission on all roles reaches only those of the CQL door. Any other needs one on that very role. */
  reachesInCql(name: string, permission: Permission, other: string): boolean {
    if (!this.isRequired || this.isSuperuser(name)) return true;
    const role = this.roles.get(other);
    if (role === undefined || role.door === 'cql') return true;
    const resource = roleResource(other);
    return this.rolesOf(name)
      .values()
      .some((member) => this.roles.get(member)?.permissions[resource]?.includes(permission));
  }

  /** Whether the role, or one that it is a member of, has the permission on the resource or on what it lies in. */
  isAllowed(name: string, permission: Permission, resource: Resource): boolean {
    const chain = resourceChain(resource);
    for (const member of this.rolesOf(name)) {
      const role = this.roles.get(member);
      if (role?.superuser) return true;
      if (chain.some((part) => role?.permissions[part]?.includes(permission))) return true;
    }
    return false;
  }

  /** As `record`; a right that it takes away is then also gone from open SQL sessions. */
  async change(edit: RoleEdit): Promise<void> {
    if (isReadOnly(this.#options.catalog))
      throw new FolkmootError('BAD_REQUEST', READ_ONLY_TEXT, 'a standby takes its users from its primary');
    const exchanges = await this.record(edit);
    if (exchanges.some(({ before }) => before?.postgres !== undefined)) await this.untilEnforced?.();
  }

  /** Needs cluster version 7. Sessions without a login end. */
  async requireLogins(): Promise<void> {
    await this.#options.catalog.change(ACCESS_SECTION, REQUIRE_LOGINS);
  }

  /** Does nothing if the role is gone. */
  async grant(grant: Grant): Promise<void> {
    if ((await this.#options.catalog.change(ACCESS_SECTION, grant)) === true)
      this.audit?.record({ event: 'role-changed', role: grant.name, fields: ['permissions'] });
  }

  /** Changes roles, and what follows from that (role-invariants.ts). Rejects with what either throws, or as `Catalog.change` does. */
  async record(edit: RoleEdit): Promise<readonly AccessExchange[]> {
    const { catalog, clock } = this.#options;
    for (;;) {
      const { version } = catalog.section(ACCESS_SECTION);
      const exchanges = withConsequences(edit(this.roles), this.roles);
      if (exchanges.length === 0 || (await catalog.change(ACCESS_SECTION, exchanges)) === true) {
        for (const exchange of exchanges) this.audit?.record(auditEntryOf(exchange));
        return exchanges;
      }
      // Somebody else was faster, and this node will hear of it soon if it has not yet.
      if (catalog.section(ACCESS_SECTION).version === version) {
        await new Promise<void>((resolve) => clock.after(RETRY_MS, resolve));
      }
    }
  }

  #refresh(): void {
    const { version, records } = this.#options.catalog.section(ACCESS_SECTION);
    // A replica that is rebuilt begins with no records, which would read as a cluster that asks nobody.
    if (version <= this.#version) return;
    this.#version = version;
    const roles = readRoles(records);
    this.#endedPasswords = endedPasswords(this.#endedPasswords, this.#roles, roles);
    this.#roles = roles;
    this.#byCertificateName = undefined;
    this.#openness = undefined;
    this.#isRequired = readSettings(records).authentication;
  }

  async #isRight(verifiers: readonly ScramVerifier[], password: string): Promise<boolean> {
    // The newest first: it is the one in use.
    for (const verifier of [...verifiers].reverse()) if (await isPasswordOf(verifier, password)) return true;
    return false;
  }

  async #decoyVerifier(): Promise<ScramVerifier> {
    this.#decoy ??= await makeVerifier('');
    return this.#decoy;
  }
}

function auditEntryOf({ name: role, before, after }: AccessExchange): AuditEntry {
  if (before === null || after === null) return { event: before === null ? 'role-created' : 'role-removed', role };
  const names = Object.keys({ ...before, ...after }) as (keyof Role)[];
  const fields = names.filter((name) => JSON.stringify(before[name]) !== JSON.stringify(after[name]));
  return { event: 'role-changed', role, fields };
}

const THROTTLED_TEXT = 'a log-in was not looked at: too many failed from there';
const RETRY_MS = 10;
/** Of name and password together, which stay in memory while they wait. */
const WAITING_LOGIN_LENGTH_MAX = 2_048;
const SHOWN_NAME_MAX = 128;

/** For the log: strangers send names of any length. */
function shownName(name: string): string {
  return name.length > SHOWN_NAME_MAX ? `${name.slice(0, SHOWN_NAME_MAX)}...` : name;
}

const POSTGRES_SUPERUSER = 'postgres';
