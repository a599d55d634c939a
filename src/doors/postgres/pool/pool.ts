/**
 * Connections of one role in one database, for one port: to the primary, or to those who may be read. Sessions take one for a
 * transaction and give it back.
 *
 * Invariants:
 * 1. To one server: at most `pool_max` connections beside those of pinned clients, and no more than the node has room for
 *    (server-room.ts). What pins that have ended leave beyond that is closed after `SURPLUS_MS`.
 * 2. Who waits is served in the order of coming; nobody is served while somebody waits longer, but for a connection that is kept for it.
 *    After an INSERT a connection is kept for its client, who may ask for `lastval()`: while the pool can grow instead, and for a
 *    moment in any case while clients do ask. Once somebody has waited for `KEPT_MS`, a client passes the queue only one more time.
 * 3. A connection is given out only while its server is the one that this pool is for (`Routes.isRight`).
 * 4. A claimed connection goes only to its session, past the queue, and is asked before it is closed (hand-over.ts).
 */

import { assert } from '../../../base/assert.ts';
import type { NodeId } from '../../../cluster/view.ts';
import { type Failure, queueTimeout, serverCrowded } from '../errors.ts';
import { pinnedOut } from '../pin-errors.ts';
import { fieldOf } from '../protocol/messages.ts';
import type { Admission } from '../session/admission.ts';
import { readCommitted, SessionSettings } from '../session/settings.ts';
import { keepsCommitsSafe } from '../sql/commit-level.ts';
import { flagOf, modeOf } from '../sql/own-settings.ts';
import { createsTemporary, Leaves } from '../sql/session-state.ts';
import type { PinReason } from '../sql/statement-effects.ts';
import { hidesWarnings } from '../sql/weak-commits.ts';
import { ensureTrigger } from '../subscription-keeper.ts';
import { ENDS_WITH_CLIENT, Mark } from './backend-marks.ts';
import { HandOver } from './hand-over.ts';
import type { PoolKind, PoolMode } from './kinds.ts';
import {
  codeOf,
  countOf,
  isLasting,
  isPassing,
  isServerFull,
  OF_OLD_COPY,
  OWN_SETTINGS,
  ROLE_IS_FULL,
  TOO_MANY_CONNECTIONS,
} from './opening.ts';
import type { PoolContext } from './pool-context.ts';
import { PoolFunctions } from './pool-functions.ts';
import { type ClientIdentity, type ConnectionOwner, ServerConnection } from './server-connection.ts';

/** A session that wants a connection. */
export interface Waiter {
  readonly identity: ClientIdentity | null;
  /** It can have no other until this one has been asked. */
  readonly claimed?: ServerConnection | null;
  /** It takes only a backend that has started, and so has run the log-in trigger, while it waited. */
  readonly needsNew?: boolean;
  /** It has it from now on. */
  given(connection: ServerConnection): void;
  /** It waits no more. `error`: an ErrorResponse of PostgreSQL, or null for the end of time or the lack of a server. */
  refused(error: Buffer | null): void;
  /** When it began to wait. */
  waitingSince_ms: number;
  /** Where it wants to read; 0 for the primary, whoever that is. */
  readonly node: NodeId;
}

/** How long a role of the cluster may be unknown to PostgreSQL, or a database to a standby. */
const APPEARS_MS = 1_000;
/** Between two attempts to open a connection after one has failed. */
const RETRY_MS = 20;
/** From the first byte to a connection that can serve; past it the way to the server is taken for broken. */
const OPENING_MS = 5_000;

/** How long a read that goes to another server waits for its former one to answer. */
const LEAVING_MS = 300;

const KEPT_MS = 1_000;
const KEPT_WHEN_FULL_MS = 300;
/** For so long after a call of `lastval()` or `currval()` more are expected. */
const ASKING_MS = 10_000;

/** Pins that come and go should not cost a new backend each. */
const SURPLUS_MS = 2_000;

/** Opened to a primary that does not serve yet. Each costs it a process, while its standbys' first answer is waited for. */
const AHEAD_MAX = 2;

/** In `usedBy`: what a log-in trigger has left is for one new client, and is cleaned for any other. */
const LOGIN_TRIGGER: ClientIdentity = { processId: 0, knowsBackendId: true };

export class Pool implements ConnectionOwner {
  readonly kind: PoolKind;
  readonly database: string;
  readonly user: string;
  /** As the role or the database is set (`ALTER ROLE ... SET folkmoot.pool_mode`); null until known. */
  mode: PoolMode | null = null;
  /** As the role or the database is set. */
  causalReads: boolean | null = null;
  /** idle_session_timeout of a session that has not set it. */
  idleTimeout = '0';
  /** The same for statement_timeout. */
  statementTimeout = '0';
  /** As in the view when those two were read. */
  #timeouts: string;
  /** What `createsTemporary` says of the search path of a session that has not set one. */
  createsTemporary = false;
  /** `folkmoot.server_connections`; 0 when it is not set. */
  serverConnections_max = 0;
  /** What PostgreSQL reports to a new session with these settings. */
  welcomes = new WeakMap<SessionSettings, SessionSettings>();
  readonly functions: PoolFunctions;
  readonly handOver: HandOver;
  readonly #host: PoolContext;
  readonly #all = new Set<ServerConnection>();
  /** The one used last is last: a few warm ones do most of the work, and the others can be closed. */
  readonly #idle: ServerConnection[] = [];
  readonly #waiting: Waiter[] = [];
  /** Those of `#all` whose clients are pinned. */
  readonly #pinned = new Map<ServerConnection, PinReason>();
  /** Opened in place of pinned ones, or beyond the node's share. Only its first answer tells whether the server really has that room. */
  readonly #onTrial = new WeakMap<ServerConnection, 'pins' | 'share'>();
  /** When it last had no more connections than it may. */
  #fittedAt_ms = 0;
  /** Settings that PostgreSQL takes only when a connection begins. */
  readonly atStart: SessionSettings;
  /** As the role or the database is set (`folkmoot.pool_size`); 0 for the usual. */
  #size = 0;
  #maySeeOrigin = false;
  readonly #opening = new Set<ServerConnection>();
  #isResting = false;
  /** Since the last sweep it has found no room on a server. */
  #isCramped = false;
  #asksUntil_ms = Number.NEGATIVE_INFINITY;
  /** Their clients have passed a queue that waits for too long: they are not kept again. */
  readonly #outstayed = new WeakSet<ServerConnection>();
  /** Of the last log-in (session/admission.ts). */
  #admission: Admission | null = null;

  constructor(host: PoolContext, kind: PoolKind, database: string, user: string, atStart: SessionSettings) {
    this.#host = host;
    this.kind = kind;
    this.database = database;
    this.user = user;
    this.atStart = atStart;
    this.#timeouts = host.routes.view.timeouts ?? '';
    this.functions = new PoolFunctions(host, kind, database);
    this.handOver = new HandOver(host, this.#idle, () => this.serve());
  }

  /** Sessions that are of this pool. */
  sessions = 0;

  /** Nobody would miss it, or what it knows of its clients' calls of `lastval()`. */
  get isUnused(): boolean {
    const isEmpty = this.sessions === 0 && this.#all.size === 0 && this.#waiting.length === 0;
    return isEmpty && this.#host.now_ms >= this.#asksUntil_ms;
  }

  /** Some function sets up a replication origin, and the role has the right to ask whether a backend has one. */
  get mayHaveOrigins(): boolean {
    return this.#maySeeOrigin && (this.functions.calls.byAnyFunction & Leaves.origin) !== 0;
  }

  get hasLoginTrigger(): boolean {
    return this.#admission?.hasLoginTrigger === true;
  }

  /** Writes fail for lack of disk space, although PostgreSQL only knows that transactions are read-only. */
  get lacksRoom(): boolean {
    return this.kind === 'primary' && this.#host.routes.view.isFull === true;
  }

  get size(): number {
    return this.#all.size;
  }

  /** How many connections it may have to one server, beside those of pinned clients. */
  get size_max(): number {
    return this.#size || this.#host.limits.pool_max;
  }

  get idleCount(): number {
    return this.#idle.length + this.handOver.askedCount;
  }

  get waitingCount(): number {
    return this.#waiting.length;
  }

  get connections(): Iterable<ServerConnection> {
    return this.#all;
  }

  longestWait_ms(now_ms: number): number {
    const first = this.#waiting[0];
    return first === undefined ? 0 : now_ms - first.waitingSince_ms;
  }

  /** Calls `given` now, or later, or `refused`. True when it was given now. */
  take(waiter: Waiter): boolean {
    const { claimed } = waiter;
    waiter.waitingSince_ms = this.#host.now_ms;
    if ((claimed || this.#waiting.length === 0 || this.#keepsOneFor(waiter)) && !this.#host.routes.isHeld(this.kind)) {
      const connection = this.#pick(waiter);
      if (connection !== null) {
        if (this.longestWait_ms(this.#host.now_ms) >= KEPT_MS) this.#outstayed.add(connection);
        waiter.given(connection);
        return true;
      }
    }
    if (claimed) this.handOver.ask(claimed);
    this.#host.statistics.waits += 1;
    this.#waiting.push(waiter);
    this.serve();
    return false;
  }

  /** Its client keeps it between transactions. The next sweep opens another one for those who wait. */
  pinned(connection: ServerConnection, reason: PinReason): void {
    assert(connection.claim === null, 'a pinned backend is with its session, and not claimed in the pool');
    if (this.#all.has(connection)) this.#pinned.set(connection, reason);
  }

  unpinned(connection: ServerConnection): void {
    this.#pinned.delete(connection);
  }

  pinnedOn(node: NodeId): number {
    let count = 0;
    for (const connection of this.#pinned.keys()) if (connection.node === node) count += 1;
    return count;
  }

  get pins(): PinReason[] {
    return [...this.#pinned.values()];
  }

  /** For a client that has waited in vain although there is a server. */
  whyNoConnection(waited_ms: number): Failure {
    const isFull = [...this.#all].some(({ node }) => this.#countOn(node) - this.pinnedOn(node) >= this.size_max);
    if (isFull) return queueTimeout(waited_ms);
    const { pins } = this.#host.room;
    return pins.length > 0 ? pinnedOut(pins, waited_ms) : serverCrowded(waited_ms);
  }

  /** A client calls `lastval()` or `currval()` outside a transaction. */
  sequenceAskedFor(): void {
    this.#asksUntil_ms = this.#host.now_ms + ASKING_MS;
  }

  /** It waits no more, and is not told. */
  forget(waiter: Waiter): void {
    const at = this.#waiting.indexOf(waiter);
    if (at >= 0) this.#waiting.splice(at, 1);
  }

  /** A session has done with it; nothing is owed, no transaction is open. */
  giveBack(connection: ServerConnection, idleSince_ms = this.#host.now_ms): void {
    if (connection.isClosed) return;
    assert(connection.served === null && connection.isQuiet, 'a pool takes back only a quiet connection');
    const isUsable = !connection.has(Mark.spoiled) && this.#host.routes.isRight(this.kind, connection);
    connection.idleSince_ms = idleSince_ms;
    if (connection.claim !== null) {
      this.#idle.push(connection);
      if (!isUsable || this.#host.room.isWanted(connection.node, this)) this.handOver.ask(connection);
      else if (
        this.#waiting.length > 0 &&
        !this.handOver.waitsFor(connection.claim, this.longestWait_ms(this.#host.now_ms))
      )
        this.serve();
      return;
    }
    if (!isUsable) {
      connection.close();
      return;
    }
    // One that has served nobody yet stays, or pools could pass the room around without doing any work.
    const isNew = connection.usedBy === null || connection.usedBy === LOGIN_TRIGGER;
    const needier = isNew ? null : this.#host.room.takeNeedier(connection.node, this);
    if (needier !== null) {
      this.#remove(connection);
      needier.serve();
      connection.close();
      return;
    }
    this.#idle.push(connection);
    if (this.#waiting.length > 0) this.serve();
  }

  /** What a client has left on connections that nobody uses now, as locks that a function has taken, is not kept for the next one. */
  clientGone(client: ClientIdentity, atStart: SessionSettings): void {
    for (const connection of this.#idle.filter(({ usedBy }) => usedBy === client)) {
      // Closing one serves the queue, which may take the next.
      const at = this.#idle.indexOf(connection);
      if (at < 0) continue;
      this.#idle.splice(at, 1);
      if (connection.has(ENDS_WITH_CLIENT)) connection.close();
      else this.makeClean(connection, atStart.ofDrivers);
    }
  }

  /** The client that had it has gone, between two transactions. One that kept it may have prepared statements by any name. */
  release(connection: ServerConnection, wasKept: boolean): void {
    if (this.functions.mayHaveLinks || this.mayHaveOrigins || connection.has(ENDS_WITH_CLIENT)) connection.close();
    else if (!wasKept) this.makeClean(connection);
    else {
      connection.work('DISCARD ALL', (error) => {
        if (error !== null) return connection.destroy();
        connection.discarded(null);
        this.giveBack(connection);
      });
    }
  }

  /** Gives it back with nothing of a client left on it but prepared statements. `expected`: the settings that its next client is likely to want. */
  makeClean(connection: ServerConnection, expected = SessionSettings.none): void {
    connection.makeClean(expected, (error) => {
      if (error === null) this.giveBack(connection);
      else connection.destroy();
    });
  }

  /** Gives connections to who waits, and opens some when there are too few. */
  serve(): void {
    const { routes } = this.#host;
    for (let i = 0; i < this.#waiting.length && !routes.isHeld(this.kind);) {
      const waiter = this.#waiting[i] as Waiter;
      const connection = this.#pick(waiter);
      if (connection !== null) {
        this.#waiting.splice(i, 1);
        if (i > 0 && this.longestWait_ms(this.#host.now_ms) >= KEPT_MS) this.#outstayed.add(connection);
        else this.#outstayed.delete(connection);
        waiter.given(connection);
        // Whoever was given one may have given it back already, and others have been served with it.
        i = 0;
      } else if (waiter.needsNew && this.#replaceIdle(waiter.node || routes.primary)) return;
      else if (waiter.node === 0 && !waiter.claimed && !waiter.needsNew && !this.#keepsAny()) break;
      else i += 1;
    }
    this.#grow();
  }

  /** Called ten times a second: ends waits that took too long, closes what is not used, tries again what failed. */
  sweep(): void {
    const { now_ms, limits, routes } = this.#host;
    this.#isCramped = false;
    while (this.#waiting.length > 0) {
      const first = this.#waiting[0] as Waiter;
      if (now_ms - first.waitingSince_ms < limits.wait_ms && !routes.isHopeless) break;
      this.#waiting.shift();
      this.#host.statistics.waitTimeouts += 1;
      first.refused(null);
    }
    for (let i = 0; i < this.#idle.length;) {
      const connection = this.#idle[i] as ServerConnection;
      const isRight = routes.isRight(this.kind, connection);
      // The last one stands for idle clients in pg_stat_activity.
      const isNeeded = this.sessions > 0 && this.#all.size === 1;
      if (isRight && (isNeeded || now_ms - connection.idleSince_ms < limits.serverIdle_ms)) i += 1;
      else if (connection.claim !== null) this.handOver.ask(connection);
      else connection.close();
    }
    this.#shedSurplus();
    this.handOver.sweep();
    this.#sweepWaiters();
    for (const connection of [...this.#all]) {
      if (connection.isOpening && now_ms - connection.openedAt_ms > OPENING_MS) connection.destroy();
    }
    this.#restartStranded();
    this.serve();
  }

  /** Roles have moved: what leads to a server that is not the right one any more is ended. */
  routesChanged(): void {
    const { routes } = this.#host;
    const { timeouts = '' } = routes.view;
    // Only a new backend tells what a session has that has set nothing.
    if (timeouts !== this.#timeouts) this.renew();
    this.#timeouts = timeouts;
    this.welcomes = new WeakMap();
    for (const connection of [...this.#all]) {
      this.#noteMessageLevel(connection);
      if (routes.isRight(this.kind, connection)) continue;
      // Whoever has it goes on to the end of the transaction where its server is still there and only its role has changed.
      if ((connection.served ?? connection.claim) !== null && routes.mayFinish(this.kind, connection)) {
        this.handOver.ask(connection);
        continue;
      }
      this.#remove(connection);
      connection.destroy();
    }
    this.serve();
  }

  /** Its database is served by another group from now on. */
  disconnect(): void {
    this.#idle.length = 0;
    for (const connection of [...this.#all]) {
      this.#remove(connection);
      connection.destroy();
    }
  }

  /** Those who wait to read have chosen their server too long ago, or in another group. */
  restartWaiters(): void {
    if (this.kind === 'read') for (const waiter of this.#waiting.splice(0)) waiter.refused(Buffer.alloc(0));
  }

  isOpeningOn(node: NodeId): boolean {
    for (const connection of this.#opening) if (connection.node === node) return true;
    return false;
  }

  idleSince_ms(node: NodeId): number {
    return this.#idle[this.#oldestIdle(node)]?.idleSince_ms ?? Number.POSITIVE_INFINITY;
  }

  /** Closes the connection that was used least recently, to make room for another pool. */
  closeOneIdle(node: NodeId): boolean {
    const at = this.#oldestIdle(node);
    if (at < 0) this.handOver.free(node, Number.POSITIVE_INFINITY);
    const [connection] = at < 0 ? [] : this.#idle.splice(at, 1);
    if (connection === undefined) return false;
    this.#remove(connection);
    connection.close();
    return true;
  }

  /** A client logs in. Backends that began under another state of the role or the database are not for it. */
  admit(admission: Admission): void {
    const before = this.#admission;
    this.#admission = admission;
    if (admission.stamp !== before?.stamp || admission.hasLoginTrigger !== before.hasLoginTrigger) this.renew();
    else if (admission.configuredAt !== before.configuredAt) this.welcomes = new WeakMap();
  }

  /** Connections begin with other settings from now on. */
  renew(): void {
    this.welcomes = new WeakMap();
    for (const connection of this.#all) connection.marks |= Mark.spoiled;
    for (const connection of [...this.#idle]) this.#retire(connection);
  }

  /** Its idle connections are in the way: of another pool of the role, or of a statement about the database. */
  spare(): void {
    if (this.#waiting.length > 0) return;
    for (const connection of [...this.#idle]) this.#retire(connection);
  }

  end(): void {
    for (const waiter of this.#waiting.splice(0)) waiter.refused(null);
    for (const connection of [...this.#all]) connection.destroy();
  }

  // --- called by connections

  opened(connection: ServerConnection): void {
    this.#host.statistics.serversOpened += 1;
    connection.work(readCommitted(OWN_SETTINGS), (error, rows) => {
      this.#opening.delete(connection);
      if (error !== null) {
        this.#rest();
        connection.destroy();
        if (isLasting(error)) this.#refuseWaiters(error);
        return;
      }
      const [mode, causal, size, serverSize, idleTimeout, isStandby, oid, roleOid, isSuperuser, ...settings] =
        rows[0] ?? [];
      const [commits, level, lacksTrigger, serverLimit, serverUse, searchPath, maySeeOrigin, timeout] = settings;
      this.#host.room.noteUse(connection.node, countOf(serverLimit), countOf(serverUse));
      if (this.#failsTrial(connection)) {
        this.#remove(connection);
        connection.close();
        return;
      }
      // A standby that is behind may still have an old role of the same name, or a superuser who has been demoted.
      const beganAsSuperuser =
        isSuperuser === 't' || (oid === roleOid && connection.reportedValues.get('is_superuser') === 'on');
      const isDemoted = isStandby === 't' && beganAsSuperuser && !this.#host.mayBeSuperuser(this.user);
      if (isDemoted || oid !== (this.#host.oidOf(this.user) ?? oid)) {
        connection.destroy();
        this.#rest();
        return;
      }
      // A node that is cut off from the others may not have heard that its primary is one no more. As long as the connection lives the
      // server stays what it is: a primary becomes a standby by a restart only.
      if (this.kind === 'primary' && isStandby !== 'f' && !this.#host.routes.isFed) {
        connection.destroy();
        this.#rest();
        return;
      }
      this.mode = modeOf(mode ?? '') ?? 'transaction';
      this.#size = countOf(size);
      this.serverConnections_max = countOf(serverSize);
      this.idleTimeout = idleTimeout ?? '0';
      this.statementTimeout = timeout ?? '0';
      connection.roleOid = roleOid ?? '0';
      this.#maySeeOrigin = maySeeOrigin === 't' && this.kind === 'primary';
      this.createsTemporary = createsTemporary(searchPath ?? '');
      if (!keepsCommitsSafe(commits ?? '') || hidesWarnings(level ?? '')) connection.marks |= Mark.weakDefaults;
      if (this.hasLoginTrigger) connection.usedBy = LOGIN_TRIGGER;
      this.#noteMessageLevel(connection);
      this.causalReads = flagOf(causal ?? '') ?? true;
      if (lacksTrigger === 't' && this.kind === 'primary') void this.#guardFirst(connection);
      else this.giveBack(connection);
      this.#grow();
    });
  }

  #failsTrial(connection: ServerConnection): boolean {
    const { room } = this.#host;
    const trial = this.#onTrial.get(connection);
    if (trial === 'pins') return !room.hasRoomForPins(connection.node, this, 0);
    return trial === 'share' && room.isOverdrawn(connection.node);
  }

  /** A script may reach a new database before the keeper of subscriptions does. */
  async #guardFirst(connection: ServerConnection): Promise<void> {
    this.#opening.add(connection);
    await ensureTrigger(this.#host, this.database);
    this.#opening.delete(connection);
    this.giveBack(connection);
  }

  failed(connection: ServerConnection, error: Buffer | Error): void {
    this.#opening.delete(connection);
    this.#remove(connection);
    this.#host.statistics.serversFailed += 1;
    this.#rest();
    if (error instanceof Error) {
      this.#host.logger.debug({ error: error.message, node: connection.node }, 'no connection to PostgreSQL');
      return;
    }
    if (fieldOf(error, 0, error.length, 'M')?.startsWith(ROLE_IS_FULL) === true) this.#host.spareConnections(this.user);
    if (isServerFull(error)) this.#host.room.noteRefusal(connection.node);
    if (codeOf(error) === TOO_MANY_CONNECTIONS) this.#grow();
    // It starts, or has no room: that passes. Everything else would be the same the next time.
    if (isPassing(error) || this.#isNotThereYet(error)) return;
    if (codeOf(error) === '55000' && this.#host.wasArriving?.(connection.openedAt_ms) === true) return;
    // The database may have moved without this node's hearing of it.
    if (!this.#host.knowsUsers && OF_OLD_COPY.has(codeOf(error) ?? '')) return;
    this.#refuseWaiters(error);
  }

  /** A log-in trigger that refuses a new client ends no session. */
  #refuseWaiters(error: Buffer): void {
    const login = this.#waiting.findIndex(({ needsNew }) => needsNew);
    for (const waiter of login < 0 ? this.#waiting.splice(0) : this.#waiting.splice(login, 1)) waiter.refused(error);
  }

  /** A role or a database that has just been made, or opened after a move, is not everywhere at once. */
  #isNotThereYet(error: Buffer): boolean {
    const code = codeOf(error);
    if (this.longestWait_ms(this.#host.now_ms) > APPEARS_MS) return false;
    return (
      (code === '28000' && this.#host.isRole(this.user)) ||
      ((code === '3D000' || code === '55000') && this.kind === 'read')
    );
  }

  closed(connection: ServerConnection): void {
    const at = this.#idle.indexOf(connection);
    if (at >= 0) this.#idle.splice(at, 1);
    this.#remove(connection);
    const wasIdle = this.handOver.forget(connection) || at >= 0;
    connection.claim?.lost();
    if (wasIdle && connection.wasTerminated) this.#host.idleTerminated(connection, this);
    if (this.#waiting.length > 0) this.serve();
  }

  // --- inside

  /** Its place in `#idle`; -1 without one that nobody claims. */
  #oldestIdle(node: NodeId): number {
    return this.#idle.findIndex((connection) => connection.node === node && connection.claim === null);
  }

  /** A new backend takes the place of an idle one, so that log-ins do not fill the pool. True when that has served the queue again. */
  #replaceIdle(node: NodeId): boolean {
    const old = this.#idle[this.#oldestIdle(node)];
    if (old === undefined || this.#isKept(old) || this.#isResting || this.isOpeningOn(node)) return false;
    this.#all.delete(old);
    this.#open(node);
    old.close();
    return true;
  }

  /** Closes an idle one, which is asked first if it is claimed. */
  #retire(connection: ServerConnection): void {
    connection.marks |= Mark.spoiled;
    if (connection.claim === null) connection.close();
    else this.handOver.ask(connection);
  }

  #shedSurplus(): void {
    const { now_ms } = this.#host;
    const surplus = this.#all.size - this.#pinned.size > this.size_max ? this.#surplus() : [];
    if (surplus.length === 0) this.#fittedAt_ms = now_ms;
    if (now_ms - this.#fittedAt_ms < SURPLUS_MS) return;
    for (const connection of surplus) {
      if (this.#idle.includes(connection)) this.#retire(connection);
      else connection.marks |= Mark.spoiled;
    }
  }

  /** The newest of the connections to each server that are beyond the pool's size. */
  #surplus(): ServerConnection[] {
    const counts = new Map<NodeId, number>();
    return [...this.#all].filter((connection) => {
      if (this.#pinned.has(connection) || connection.has(Mark.spoiled)) return false;
      const count = (counts.get(connection.node) ?? 0) + 1;
      counts.set(connection.node, count);
      return count > this.size_max;
    });
  }

  /** Nobody waits long for a server that it leaves, or for a new connection beside idle ones. */
  #sweepWaiters(): void {
    const { now_ms, routes } = this.#host;
    for (const { node, claimed, waitingSince_ms } of [...this.#waiting]) {
      const waited_ms = now_ms - waitingSince_ms;
      if (waited_ms < LEAVING_MS) break;
      if (!claimed) this.handOver.free(node || routes.primary, waited_ms);
      else if (node !== 0 && node !== claimed.node) claimed.destroy();
    }
  }

  /** Running backends take a changed setting of the servers, each at a time of its own. */
  #noteMessageLevel(connection: ServerConnection): void {
    if (this.#host.routes.view.hidesWarnings === true) connection.marks |= Mark.weakDefaults;
  }

  /** Reads that wait for a server that is gone choose again, once there is another. */
  #restartStranded(): void {
    const { routes } = this.#host;
    const stranded = this.#waiting.filter(({ node }) => node !== 0 && !routes.isReadable(node));
    if (stranded.length === 0 || routes.isHeld(this.kind) || !routes.isReadable(routes.choose(0n))) return;
    for (const waiter of stranded) this.forget(waiter);
    for (const waiter of stranded) waiter.refused(Buffer.alloc(0));
  }

  /** Before the next attempt. */
  #rest(): void {
    if (this.#isResting) return;
    this.#isResting = true;
    this.#host.clock.after(RETRY_MS, () => {
      this.#isResting = false;
      this.serve();
    });
  }

  #remove(connection: ServerConnection): void {
    this.#pinned.delete(connection);
    if (this.#all.delete(connection)) this.#host.room.release(connection.node);
  }

  #pick(waiter: Waiter): ServerConnection | null {
    const idle = this.#idle;
    const { routes } = this.#host;
    let found = -1;
    let oldestKept = -1;
    for (let i = idle.length - 1; i >= 0; i -= 1) {
      const connection = idle[i] as ServerConnection;
      if (waiter.claimed ? connection !== waiter.claimed : connection.claim !== null || connection.has(Mark.spoiled))
        continue;
      if (waiter.node !== 0 && connection.node !== waiter.node) continue;
      if (!routes.isRight(this.kind, connection)) continue;
      if (this.hasLoginTrigger && waiter.needsNew && !isNewFor(waiter, connection)) continue;
      if (!this.#isKept(connection)) {
        if (found < 0) found = i;
      } else if (!this.#isKeptWhenFull(connection)) oldestKept = i;
      // The one that it had last needs nothing; any other has to be made clean.
      if (connection.usedBy !== waiter.identity) continue;
      found = i;
      break;
    }
    if (found < 0 && (this.#all.size - this.#pinned.size >= this.size_max || this.#isCramped || this.#isResting))
      found = oldestKept;
    if (found < 0) return null;
    const connection = idle[found] as ServerConnection;
    for (let i = found + 1; i < idle.length; i += 1) idle[i - 1] = idle[i] as ServerConnection;
    idle.pop();
    return connection;
  }

  #isKept(connection: ServerConnection): boolean {
    return (
      connection.has(Mark.hasDrawn) &&
      this.#host.now_ms - connection.idleSince_ms < KEPT_MS &&
      !this.#outstayed.has(connection)
    );
  }

  #isKeptWhenFull({ idleSince_ms }: ServerConnection): boolean {
    const { now_ms } = this.#host;
    return now_ms < this.#asksUntil_ms && now_ms - idleSince_ms < KEPT_WHEN_FULL_MS;
  }

  /** Its client may be far back in the queue, which it joined while the backend was being asked. */
  #keepsAny(): boolean {
    return this.#idle.some((connection) => connection.claim === null && this.#isKept(connection));
  }

  #keepsOneFor({ identity }: Waiter): boolean {
    return this.#idle.some((connection) => connection.usedBy === identity && this.#isKept(connection));
  }

  /** Reads go to each standby in turn: with one limit for all of them, every turn would replace the backends. */
  #countOn(node: NodeId): number {
    let count = 0;
    for (const connection of this.#all) if (connection.node === node) count += 1;
    return count;
  }

  /** Who waits for a new connection gets one that is kept instead. */
  #foundNoRoom(): void {
    if (this.#isCramped) return;
    this.#isCramped = true;
    if (this.#idle.length > 0) this.serve();
  }

  /**
   * A pool at most doubles at a time. Backends that start together share the processor, so after a failover the first
   * would be ready as late as the last. On the read port, a server that hangs must not keep those to others from starting.
   */
  #opening_max(): number {
    return this.kind === 'primary'
      ? Math.max(AHEAD_MAX, this.#all.size - this.#opening.size)
      : Number.POSITIVE_INFINITY;
  }

  /** Opens connections for those who wait, and frees claimed ones for those whom that does not help. */
  #grow(): void {
    const { routes } = this.#host;
    if (this.#waiting.length === 0) return;
    if (this.kind === 'primary') this.#growOn(routes.nextPrimary);
    else if (!routes.isHeld(this.kind)) for (const { node } of routes.view.servers) this.#growOn(node);
  }

  #growOn(node: NodeId): void {
    const { routes, room, now_ms } = this.#host;
    if (node === 0) return;
    const nextPrimary = this.kind === 'primary' ? node : routes.nextPrimary;
    const isHeld = this.kind === 'primary' && routes.isHeld(this.kind);
    // While transactions are held, those that are there wait for the primary as their sessions do.
    const ready = isHeld ? this.#idle.length : 0;
    const opening_max = isHeld ? AHEAD_MAX - ready : this.#opening_max();
    let wanted = -ready;
    for (const connection of this.#opening) if (connection.node === node) wanted -= 1;
    for (const waiter of this.#waiting) {
      if ((waiter.node || nextPrimary) === node && !waiter.claimed) wanted += 1;
      if (wanted > this.size_max) break;
    }
    let lacksRoom = false;
    while (wanted > 0 && !this.#isResting && this.#opening.size < opening_max) {
      const count = this.#countOn(node);
      if (count - this.pinnedOn(node) >= this.size_max) break;
      if (this.handOver.claimedOn(node) >= wanted && !room.hasPlenty(node)) break;
      const isBeyondSize = count >= this.size_max;
      const isForPins = isBeyondSize || room.hasOnlyRoomForPins(node, this);
      const isBeyondShare = room.growsBeyondShare(node);
      lacksRoom = (isBeyondSize && !room.hasRoomForPins(node, this, 1)) || !room.take(node, this);
      if (lacksRoom) break;
      const connection = this.#open(node);
      if (isForPins || isBeyondShare) this.#onTrial.set(connection, isForPins ? 'pins' : 'share');
      wanted -= 1;
    }
    if (wanted > 0) this.handOver.free(node, this.longestWait_ms(now_ms));
    if (lacksRoom) this.#foundNoRoom();
  }

  #open(node: NodeId): ServerConnection {
    const { routes, servers, now_ms } = this.#host;
    const { user, database } = this;
    const place = { node, epoch: routes.epoch, user, database, atStart: this.atStart.values };
    const connection = new ServerConnection(this, place, servers.connect(node, 'pooled'), now_ms);
    this.#opening.add(connection);
    this.#all.add(connection);
    return connection;
  }
}

function isNewFor({ waitingSince_ms }: Waiter, { usedBy, openedAt_ms }: ServerConnection): boolean {
  return usedBy === LOGIN_TRIGGER && openedAt_ms >= waitingSince_ms;
}
