/**
 * Users of the Redis door: the cluster's roles with the rules that Redis knows. `default` is whom connections are that have not
 * said who they are; where the cluster has no such role it may do everything if nobody is asked, and nothing otherwise.
 */
import type { Origin } from '../../../base/client-origin.ts';
import type { AccessControl } from '../../../cluster/access/access-control.ts';
import { DEFAULT_REDIS_USER } from '../../../cluster/access/first-users.ts';
import { objectionTo } from '../../../cluster/access/login-rules.ts';
import { hashesOf } from '../../../cluster/access/password-hashes.ts';
import { newRole } from '../../../cluster/access/role.ts';
import { isFirstDefaultUser, WELL_KNOWN_TEXT } from '../../../cluster/access/well-known-logins.ts';
import { ClusterVersion, versionObstacle } from '../../../cluster/cluster-version.ts';
import type { Router } from '../../../cluster/view.ts';
import { ErrorText, replyError } from '../protocol/errors.ts';
import { ACL_CATEGORIES, aclCategories } from '../table/command-reply.ts';
import type { Command, CommandTable } from '../table/command-table.ts';
import type { AclLog } from './acl-log.ts';
import { changePasswords, checkOverlap, givenPasswords, shownHash, userAfter } from './password-rules.ts';
import { Permissions } from './permissions.ts';
import {
  AclRuleError,
  type AclUser,
  FULL_USER,
  hasDatabaseRules,
  NEW_USER,
  parseRule,
  rulesOf,
  userOfRole,
} from './rules.ts';
import { Sight } from './sight.ts';

export { DEFAULT_REDIS_USER } from '../../../cluster/access/first-users.ts';

const PROTECTED_TEXT =
  "the user default has no password, so it is for the node's own machine: log in as another user, or start the node with --auth=off";

export class Acl<Connection> {
  readonly access: AccessControl;
  readonly log: AclLog;
  readonly #table: CommandTable<Connection>;
  readonly #router: Pick<Router, 'view'>;
  readonly #commands: Command<Connection>[] = [];
  /** By user, of the version of the roles that `#version` names. */
  readonly #permissions = new Map<string, Permissions | null>();
  #version = -1;
  #isOpen = false;

  constructor(access: AccessControl, table: CommandTable<Connection>, log: AclLog, router: Pick<Router, 'view'>) {
    this.#router = router;
    this.access = access;
    this.log = log;
    this.#table = table;
    const visit = (command: Command<Connection>): void => {
      this.#commands.push(command);
      for (const child of command.subcommands?.values() ?? []) visit(child);
    };
    for (const command of table.all()) visit(command);
  }

  /** Whether a connection is the default user without a word, where that user's rules allow it. */
  get isOpen(): boolean {
    this.#refresh();
    return this.#isOpen;
  }

  names(): string[] {
    return [...new Set([DEFAULT_REDIS_USER, ...this.access.roles.keys()])].sort();
  }

  user(name: string): AclUser | undefined {
    const role = this.access.roles.get(name);
    if (role !== undefined) return userOfRole(role, this.access.isSuperuser(name), this.knows);
    if (name !== DEFAULT_REDIS_USER) return undefined;
    return this.access.isRequired ? NEW_USER : { ...FULL_USER, noPassword: true };
  }

  /** As hexadecimal digits, as ACL LIST and GETUSER show them. Of a password that was given in clear: of what is kept of it. */
  passwordsOf(name: string): string[] {
    const role = this.access.roles.get(name);
    return role === undefined ? [] : [...role.passwords.map(shownHash), ...hashesOf(role)];
  }

  /** Null: everything. Undefined: there is no such user any more. */
  permissionsOf(name: string): Permissions | null | undefined {
    this.#refresh();
    const known = this.#permissions.get(name);
    if (known !== undefined) return known;
    const user = this.user(name);
    if (user === undefined) return undefined;
    const categories = new Map<Command, readonly string[]>();
    const categoriesOf = (command: Command): readonly string[] => {
      const found = categories.get(command) ?? aclCategories(command);
      categories.set(command, found);
      return found;
    };
    const permissions = Permissions.of(user, this.#commands as Command[], categoriesOf);
    this.#permissions.set(name, permissions);
    return permissions;
  }

  /** Null: it may learn the name of every key. */
  sightOf(name: string): Sight | null {
    const permissions = this.permissionsOf(name);
    return permissions === undefined ? Sight.BLIND : (permissions?.sight ?? null);
  }

  /** Resolves with the error for the client, or with null when the user may come in. */
  async authenticate(name: string, password: string, origin: Origin): Promise<string | null> {
    if (this.access.shutsOut(origin)) return `DENIED ${this.access.refuseShutOut(origin)}`;
    if (this.takesAnyPassword(name, origin)) {
      this.access.audit?.record({ event: 'login', door: 'redis', user: name, from: origin.address });
      return null;
    }
    const result = await this.access.authenticate(name, password, origin, 'redis');
    if (typeof result === 'object') return null;
    return result === 'well-known' ? `DENIED ${WELL_KNOWN_TEXT}` : ErrorText.wrongPassword;
  }

  /** The error for a command without a login. Where only a rule keeps the client from being the default user, that is a refused login. */
  refuseStranger(origin: Origin, usualText = 'NOAUTH Authentication required.'): string {
    const { access } = this;
    if (access.shutsOut(origin)) return `DENIED ${access.refuseShutOut(origin)}`;
    if (!this.isOpen || this.mayBeDefault(origin)) return usualText;
    if (this.#isProtected(DEFAULT_REDIS_USER, origin)) {
      access.noteRefusedConnection(origin.address, 'redis', PROTECTED_TEXT);
      // Clients that have a login wait for this word before they send it.
      return `NOAUTH ${PROTECTED_TEXT}`;
    }
    access.noteRefusal(DEFAULT_REDIS_USER, origin, 'redis');
    return usualText;
  }

  /** Whether the rules let a client from there be the default user. */
  mayBeDefault(origin: Origin): boolean {
    return this.#rulesAllow(DEFAULT_REDIS_USER, origin);
  }

  /** What Redis's `protected-mode` promises: another machine does not get in without a password. */
  get isInProtectedMode(): boolean {
    return !this.takesAnyPassword(DEFAULT_REDIS_USER, { address: '', door: 'redis', isRemote: true });
  }

  /** `nopass` stands in for the password, and for no other rule. */
  takesAnyPassword(name: string, origin: Origin): boolean {
    return this.#needsNoPassword(name) && this.#rulesAllow(name, origin);
  }

  #rulesAllow(name: string, origin: Origin): boolean {
    return objectionTo(this.access.roles.get(name), origin) === null && !this.#isProtected(name, origin);
  }

  /** Nobody has chosen that this user needs no password, so that holds only on this machine. */
  #isProtected(name: string, origin: Origin): boolean {
    const { access } = this;
    if (!access.needsRealLogin(origin)) return false;
    const role = access.roles.get(name);
    return !access.isRequired || (role !== undefined && isFirstDefaultUser(role));
  }

  #needsNoPassword(name: string): boolean {
    const role = this.access.roles.get(name);
    if (role !== undefined && !this.access.mayLogIn(role)) return false;
    const user = this.user(name);
    return user?.enabled === true && user.noPassword;
  }

  readonly knows = (name: string): boolean => {
    if (name.startsWith('@')) return name === '@all' || ACL_CATEGORIES.includes(name.slice(1));
    return this.#table.byName(name) !== undefined;
  };

  /** ACL SETUSER by the user `by`. Rejects with a ReplyError, or as the catalog does. */
  async setUser(by: string, name: string, rules: readonly string[]): Promise<void> {
    this.access.audit?.record({ event: 'statement', door: 'redis', user: by, text: `ACL SETUSER ${name}` });
    const steps = rules.map((rule) => ({ rule, step: inWords(rule, () => parseRule(rule, this.knows)) }));
    const mayOverlap = this.access.overlapObstacle === null;
    const given = await givenPasswords(
      steps.map(({ step }) => step),
      this.access.roles.get(name),
      mayOverlap,
    );
    await this.access.change((roles) => {
      this.#checkMayChange(by, name);
      const before = roles.get(name) ?? null;
      // An MD5 password is salted with the name of its role.
      const copyable = [...roles.values()]
        .filter((other) => this.access.mayChangeInRedis(by, other.name))
        .flatMap((other) => other.passwords.filter(({ md5 }) => md5 === undefined || other === before));
      let role = before ?? newRole(name, { door: 'redis' });
      let user = this.user(name) ?? NEW_USER;
      const implied = before?.redis === null ? rulesOf(user).join(' ') : null;
      for (const { rule, step } of steps) {
        [role, user] = inWords(rule, () => {
          if (step.type === 'edit') return [role, step.edit(user)];
          return [changePasswords(step, role, copyable, given), userAfter(step, user)];
        });
      }
      this.#checkVersion(user);
      // What a superuser may do as such is not written down, or it would outlast being one.
      const isImplied = !user.noPassword && rulesOf(user).join(' ') === implied;
      if (mayOverlap) checkOverlap(before, role);
      const redis = isImplied ? null : { noPassword: user.noPassword, rules: rulesOf(user) };
      return [{ name, before, after: { ...role, login: user.enabled, redis } }];
    });
  }

  /** ACL DELUSER by the user `by`: how many there were. */
  async deleteUsers(by: string, names: readonly string[]): Promise<number> {
    this.access.audit?.record({ event: 'statement', door: 'redis', user: by, text: `ACL DELUSER ${names.join(' ')}` });
    let count = 0;
    await this.access.change((roles) => {
      const found = [...new Set(names)].flatMap((name) => roles.get(name) ?? []);
      for (const { name } of found) this.#checkMayChange(by, name);
      count = found.length;
      return found.map((role) => ({ name: role.name, before: role, after: null }));
    });
    return count;
  }

  /** A node of 0.6 skips the rules that it does not know, and would let the user into every database. */
  #checkVersion(user: AclUser): void {
    if (!hasDatabaseRules(user)) return;
    const obstacle = versionObstacle(this.#router.view(), ClusterVersion.v0_7, 'rules for databases');
    if (obstacle !== null) throw replyError(`ERR ${obstacle}`);
  }

  #checkMayChange(by: string, name: string): void {
    if (this.access.mayChangeInRedis(by, name)) return;
    if (this.access.mayChange(by, name)) {
      throw replyError(
        `NOPERM '${name}' is not a user of the Redis door alone, so only superusers may change it. A superuser can hold it to this door with: folkmoot user doors NAME redis`,
      );
    }
    throw replyError(`NOPERM '${name}' is a superuser of the cluster, whom only superusers may change`);
  }

  #refresh(): void {
    const { version } = this.access;
    if (version === this.#version) return;
    this.#version = version;
    this.#permissions.clear();
    this.#isOpen = this.#needsNoPassword(DEFAULT_REDIS_USER);
  }
}

function inWords<T>(rule: string, run: () => T): T {
  try {
    return run();
  } catch (error) {
    if (!(error instanceof AclRuleError)) throw error;
    throw replyError(`ERR Error in ACL SETUSER modifier '${rule}': ${error.message}`);
  }
}
