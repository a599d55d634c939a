/**
 * Keeps the roles of PostgreSQL and those of the cluster the same (role-plan.ts). The gateway on the primary's node does it, one look at a
 * time: when roles have changed in the cluster, when a client of any node has committed a change by SQL, which is told only afterwards, and
 * when PostgreSQL counts changes that nobody could see coming, as those made by functions. In any group but the first, a look
 * copies that one's roles instead (role-mirror.ts).
 */
import type { AccessControl } from '../../../cluster/access/access-control.ts';
import type { NodeId, Router } from '../../../cluster/view.ts';
import { Ask, ask } from '../gateway-peers.ts';
import type { PoolContext } from '../pool/pool-context.ts';
import type { Line } from '../pool/questions.ts';
import type { Rows } from '../pool/server-connection.ts';
import type { GroupId } from '../servers.ts';
import { FIRST_GROUP } from '../servers.ts';
import { LOCK_OUT, type RoleMirror } from './role-mirror.ts';
import { planRoles } from './role-plan.ts';
import { carryOut, readRoles } from './role-statements.ts';

/** What came of a look. */
export const RoleSync = {
  failed: 0,
  done: 1,
} as const;
export type RoleSync = (typeof RoleSync)[keyof typeof RoleSync];

export interface RoleKeeperContext extends PoolContext {
  readonly access: AccessControl;
  readonly groupId: GroupId;
  readonly knowsUsers: boolean;
  readonly isRestoring: boolean;
}

/** A role that a client's open transaction has locked is skipped. The end of that is counted, which brings a new look. */
const LOCK_TIMEOUT = '200ms';
/** Changes of pg_authid and pg_auth_members, as far as PostgreSQL has counted them, which may take it ten seconds. */
const COUNT_CHANGES = `SELECT sum(pg_catalog.pg_stat_get_tuples_inserted(t) + pg_catalog.pg_stat_get_tuples_updated(t)
  + pg_catalog.pg_stat_get_tuples_deleted(t)) FROM (VALUES (1260::oid), (1261::oid)) v(t)`;
const COUNT_EVERY_MS = 1_000;
const RETRY_MS = 100;
/** Other doors must go on changing roles while PostgreSQL hangs. */
const ENFORCE_TIMEOUT_MS = 2_000;
/** Some changes are seen only when others are done: a membership when its group is there. */
const PASSES_MAX = 5;

export class RoleKeeper {
  readonly #host: RoleKeeperContext;
  readonly #router: Router;
  readonly #mirror: RoleMirror | null;
  readonly #line: Line;
  #last: Promise<unknown> = Promise.resolve();
  #waiting: ((result: RoleSync) => void)[] = [];
  #isLooking = false;
  #isEnded = false;
  /** As of the last look that went well: the reign, and the version of the cluster's roles. */
  #epoch = -1;
  #version = -1;
  /** The version of the cluster's roles that PostgreSQL is known to have, on whichever node. */
  #confirmedVersion = -1;
  #changes = '';
  #countAt_ms = 0;
  #notBefore_ms = 0;

  constructor(host: RoleKeeperContext, router: Router, mirror: RoleMirror | null) {
    this.#mirror = mirror;
    this.#host = host;
    this.#router = router;
    this.#line = host.questions.line({ settings: { lock_timeout: LOCK_TIMEOUT } });
  }

  /** Ten times a second, and when roles have moved or changed. `mayLook`: also without being asked. */
  sweep(mayLook = true): void {
    const { access, now_ms, routes } = this.#host;
    if (!this.#isHere) {
      this.#line.close();
      return;
    }
    if (!mayLook || this.#isLooking || now_ms < this.#notBefore_ms || this.#mirror?.isPossible === false) return;
    if (this.#epoch !== routes.epoch || this.#version !== access.version) this.look(() => undefined);
    else if (now_ms >= this.#countAt_ms) void this.#count();
  }

  /** A client has committed a change of roles. `done`: all nodes know of it, unless that could not be had in time. */
  committed(done: (result: RoleSync) => void): void {
    const { clock, limits } = this.#host;
    const until_ms = clock.monotonic_ms() + limits.wait_ms;
    const answered = (result: RoleSync): void => {
      if (result !== RoleSync.failed || this.#isEnded || clock.monotonic_ms() > until_ms) done(result);
      else clock.after(RETRY_MS, () => this.#lookOnPrimary(answered));
    };
    this.#lookOnPrimary(answered);
  }

  /** Before a log-in. `done`: PostgreSQL has what was changed at other doors, unless the primary cannot be reached. */
  whenCurrent(done: (isCurrent: boolean) => void): void {
    const { version } = this.#host.access;
    if (version === this.#confirmedVersion || this.#host.routes.view.isStandby) {
      done(true);
      return;
    }
    this.#lookOnPrimary((result) => {
      if (result === RoleSync.done) this.#confirmedVersion = version;
      done(result === RoleSync.done);
    });
  }

  /** As `whenCurrent`, before another door acknowledges a change. */
  untilEnforced(): Promise<void> {
    return new Promise((resolve) => {
      const timeout = this.#host.clock.after(ENFORCE_TIMEOUT_MS, resolve);
      this.whenCurrent(() => {
        timeout.cancel();
        resolve();
      });
    });
  }

  #lookOnPrimary(done: (result: RoleSync) => void): void {
    const node = this.#host.routes.primary;
    if (this.#isHere) this.look(done);
    else if (node === 0 || node === this.#self) done(RoleSync.failed);
    else {
      const group = this.#mirror === null ? FIRST_GROUP : this.#host.groupId;
      ask(this.#router, node, Ask.roles, group, (isDone) => done(isDone ? RoleSync.done : RoleSync.failed));
    }
  }

  /** `done`: whether both sides were the same after the call. */
  look(done: (result: RoleSync) => void): void {
    this.#waiting.push(done);
    if (!this.#isLooking) void this.#lookAll();
  }

  end(): void {
    this.#isEnded = true;
    this.#mirror?.end();
  }

  get #self(): NodeId {
    return this.#router.view().self;
  }

  /** This node has the primary, and knows the cluster's roles as they are. */
  get #isHere(): boolean {
    const { knowsUsers, isRestoring, routes } = this.#host;
    if (routes.view.isStandby) return false;
    return knowsUsers && !isRestoring && !this.#isEnded && !routes.isHeld('primary') && routes.primary === this.#self;
  }

  async #lookAll(): Promise<void> {
    this.#isLooking = true;
    while (this.#waiting.length > 0) {
      const waiting = this.#waiting;
      this.#waiting = [];
      let result: RoleSync = RoleSync.failed;
      try {
        await this.#makeSame();
        result = RoleSync.done;
      } catch (error) {
        this.#notBefore_ms = this.#host.clock.monotonic_ms() + RETRY_MS;
        if (this.#isHere && this.#mirror?.isPossible !== false)
          this.#host.logger.warn({ error }, 'the roles of PostgreSQL were not compared; trying again');
      }
      for (const done of waiting) done(result);
    }
    this.#isLooking = false;
  }

  async #makeSame(): Promise<void> {
    const { access, routes, logger } = this.#host;
    const { epoch } = routes;
    const cluster = this.#router.view().clusterId ?? '';
    const query = (sql: string, hidden?: string): Promise<Rows> => {
      if (!this.#isHere || routes.epoch !== epoch) throw new Error('this node has no primary any more');
      return this.#query(sql, hidden);
    };
    if (this.#mirror !== null) {
      const { version } = access;
      await (routes.view.hasLostRoles ? query(LOCK_OUT) : this.#mirror.copy(this.#host.groupId, query));
      this.#epoch = epoch;
      this.#version = version;
      this.#countAt_ms = this.#host.now_ms + COUNT_EVERY_MS;
      return;
    }
    const refused = (statement: string, error: unknown): void =>
      logger.warn({ error, statement }, 'PostgreSQL refused a change of roles');
    for (let pass = 0; pass < PASSES_MAX; pass += 1) {
      const { version } = access;
      const found = await readRoles(query, cluster);
      await access.record((roles) => {
        if (!this.#isHere || routes.epoch !== epoch) throw new Error('this node has no primary any more');
        return planRoles(found, roles).exchanges;
      });
      const plan = planRoles(found, access.roles);
      if (plan.exchanges.length > 0) continue;
      if (plan.removed.length + plan.created.length + plan.altered.length === 0) {
        this.#epoch = epoch;
        this.#version = version;
        if (access.version === version) return;
        continue;
      }
      const oids = await carryOut(query, found.version, plan, cluster, refused);
      const { system } = found;
      await access.record((roles) =>
        [...oids]
          .filter(([role]) => roles.get(role.name) === role)
          .map(([role, oid]) => ({ name: role.name, before: role, after: { ...role, postgres: { system, oid } } })),
      );
    }
    // What PostgreSQL has refused is tried again with the next change.
    this.#epoch = epoch;
    this.#version = access.version;
  }

  async #count(): Promise<void> {
    this.#countAt_ms = this.#host.now_ms + COUNT_EVERY_MS;
    // What has changed in the first group is not counted here.
    if (this.#mirror !== null) return this.look(() => undefined);
    const rows = await this.#query(COUNT_CHANGES).catch(() => null);
    const changes = rows?.[0]?.[0] ?? this.#changes;
    if (changes === this.#changes) return;
    this.#changes = changes;
    this.look(() => undefined);
  }

  /** One at a time. */
  #query(sql: string, hidden?: string): Promise<Rows> {
    const answer = this.#last.then(() => this.#line.query(this.#self, sql, hidden));
    this.#last = answer.catch(() => undefined);
    return answer;
  }
}
