/**
 * One session of a client, from the end of its log-in. It has a connection to PostgreSQL while a transaction is open, or for good
 * where it has to.
 *
 *   resting -> waiting (for a connection) -> attached -> settling (its settings are read) -> resting
 *                                                    \-> attached, for good: session pooling, or pinned
 *
 * Here are its states and its ends. `ConnectionWait` gets it a connection, `ClientInput` takes what the client sends, `ClientOutput` tells
 * it, and `Settling` does what the end of a transaction takes.
 *
 * Invariants:
 * 1. A message is sent to PostgreSQL at most once. Whether one that was sent has had an effect is never guessed: what is lost with its
 *    connection is told as 57P01 when it cannot have committed, and as 08007 when it may have.
 * 2. What a client is told comes in the order of its requests.
 * 3. Bytes in memory are bounded: reading stops on either side while the other one does not take them.
 */

import type { Socket } from 'node:net';
import { readDirectly } from '../../../base/direct-socket.ts';
import {
  cancelled,
  connectionEnded,
  type Failure,
  noServer,
  notReplayed,
  outcomeUnknown,
  outOfMemory,
  shuttingDown,
  tooManyNotifications,
} from '../errors.ts';
import { BLOCKS_REPLAY, NO_ANSWER } from '../pool/causal-reads.ts';
import type { PoolMode } from '../pool/kinds.ts';
import type { Pool } from '../pool/pool.ts';
import type { ClientIdentity, Served, ServerConnection } from '../pool/server-connection.ts';
import { Status } from '../protocol/codes.ts';
import type { FrameReader } from '../protocol/frame-reader.ts';
import { channelOf, errorResponse, READY_IDLE } from '../protocol/messages.ts';
import type { Effects, PinReason } from '../sql/statement-effects.ts';
import { hidesWarnings } from '../sql/weak-commits.ts';
import { Cancellation } from './cancellation.ts';
import { ClientInput, type SendingSession } from './client-input.ts';
import { ClientOutput } from './client-output.ts';
import { ConnectionWait, type WaitingSession } from './connection-wait.ts';
import { errorClassOf } from './error-class.ts';
import { idleFailure, idleInTransactionFailure } from './idle-limits.ts';
import { LastStatement } from './last-statement.ts';
import { Notices } from './notices.ts';
import type { Prepared } from './prepared-statements.ts';
import { ReplayWait } from './replay-wait.ts';
import type { SessionContext } from './session-context.ts';
import type { SessionSettings } from './settings.ts';
import { Settling, type SettlingSession } from './settling.ts';
import type { Welcomed } from './welcome.ts';

/** For so long after its last statement a session can ask for the last value of a sequence, also while others wait. */
const SEQUENCE_MS = 1_000;
/** Notifications that wait for the end of a transaction. */
const NOTIFICATIONS_MAX = 10_000;

export interface SessionStart extends Welcomed {
  readonly socket: Socket;
  readonly pool: Pool;
  readonly processId: number;
  readonly key: Buffer;
  readonly settings: SessionSettings;
  /** What the client has asked for; null for what the role or database says. */
  readonly causalReads: boolean | null;
}

export class ClientSession implements Served, SendingSession, WaitingSession, SettlingSession {
  readonly pool: Pool;
  readonly processId: number;
  readonly key: Buffer;
  readonly mode: PoolMode;
  /** What it waits to hear of (LISTEN). */
  readonly channels = new Set<string>();
  readonly lastStatement = new LastStatement();
  readonly #host: SessionContext;
  readonly #socket: Socket;
  readonly #wait: ConnectionWait;
  readonly #input: ClientInput;
  readonly #output: ClientOutput;
  readonly #cancellation: Cancellation;
  readonly #settling: Settling;
  readonly #notices: Notices;
  /** When it was last seen to wait for an answer. */
  #busyAt_ms = 0;
  /** When the request that runs was first taken; 0 while there is none. */
  #requestAt_ms = 0;
  readonly #identity: ClientIdentity;
  #connection: ServerConnection | null = null;
  #state: 'resting' | 'waiting' | 'attached' | 'settling' | 'closed' = 'resting';
  readonly #replay = new ReplayWait();
  #pinned: PinReason | null = null;
  /** It needs its connection for something that PostgreSQL does not tell. */
  #isPinnedForGood = false;
  /** It has asked for the last value of a sequence, and may again. */
  #wantsSequences = false;
  /** What it needs its connection for was there after the last transaction. */
  #hasRest = false;
  /** What has come behind a DISCARD ALL that has failed is taken when the client has been told of that. */
  #resumesAfterBurst = false;
  /** The client has said goodbye and gone. As in PostgreSQL, what it has sent before is still run. */
  #isLeaving = false;

  constructor(host: SessionContext, start: SessionStart) {
    this.#host = host;
    this.#socket = start.socket;
    this.pool = start.pool;
    this.processId = start.processId;
    this.#identity = { processId: start.processId };
    this.key = start.key;
    this.mode = start.mode;
    this.#wait = new ConnectionWait(this, host, start.causalReads);
    this.#input = new ClientInput(this, host, start.socket);
    this.#output = new ClientOutput(start.socket, host.statistics, start.pool.kind === 'read');
    this.#notices = new Notices(host, this.#output, start.pool);
    this.#cancellation = new Cancellation(host);
    this.#settling = new Settling(this, host, this.#output, this.#cancellation, start.settings);
    this.#output.reported = start.reported;
    if (start.connection !== null) this.#attach(start.connection);
    this.pool.sessions += 1;
  }

  get identity(): ClientIdentity {
    return this.#identity;
  }

  get database(): string {
    return this.pool.database;
  }

  get address(): string {
    return this.#socket.remoteAddress ?? '';
  }

  get lastConnection(): ServerConnection | null {
    return this.#wait.last;
  }

  /** What it has set. */
  get settings(): SessionSettings {
    return this.#settling.settings;
  }

  get knownSettings(): SessionSettings | null {
    return this.#settling.settingsChanged ? null : this.settings;
  }

  /** The idle backend that may have something of it. */
  get claimed(): ServerConnection | null {
    return this.#settling.claim.connection;
  }

  get connection(): ServerConnection | null {
    return this.#connection;
  }

  /** It has a connection, or will have it in a moment. */
  get isActive(): boolean {
    return this.#connection !== null || this.#wait.isPreparing;
  }

  get isClosed(): boolean {
    return this.#state === 'closed';
  }

  /** It keeps its connection between transactions. */
  get keepsConnection(): boolean {
    return this.#pinned !== null || this.mode === 'session';
  }

  /** A transaction of it is open or running. */
  get isInTransaction(): boolean {
    const connection = this.#connection;
    return connection !== null && (connection.isBusy || connection.status !== Status.idle);
  }

  /** From now on what the client sends is the session's. `first`: what has come already. */
  run(first: Buffer): void {
    const socket = this.#socket;
    const input = this.#input;
    readDirectly(socket);
    socket.on('data', (chunk: Buffer) => input.received(chunk));
    socket.on('error', () => this.#socketEnded());
    socket.on('end', () => this.#socketEnded());
    socket.on('close', () => this.#socketEnded());
    socket.on('drain', () => this.#connection?.resume());
    if (first.length > 0) input.received(first);
    socket.resume();
  }

  #socketEnded(): void {
    if (this.#input.endsWithTerminate) this.leave();
    else this.destroy();
  }

  // --- as `SendingSession`

  /** Ends the session when its whole requests have been answered; the answers go nowhere. */
  leave(): void {
    const connection = this.#connection;
    this.#isLeaving = true;
    connection?.resume();
    const isRunning = connection?.isBusy === true && !connection.isUnsynced && !connection.isCopyingIn;
    if (!isRunning && !this.#input.isWaiting) this.destroy();
  }

  /** Behind a DISCARD ALL messages are taken only when it has ended, since it ends what came before it, not after it. */
  get takesMessages(): boolean {
    if (this.#state !== 'resting' && this.#state !== 'attached') return false;
    if (this.#replay.isWaiting || this.#host.isPaused || this.#host.revocations.holds(this.pool.user)) return false;
    // The cancel of a statement that has ended meanwhile must not hit the next one.
    if (this.#cancellation.isUnderWay && this.#connection?.isBusy === false) return false;
    return !this.#settling.discards || this.#connection?.isUnsynced === true;
  }

  /** Its role's messages are taken again. */
  resume(): void {
    if (this.#input.isWaiting) this.#input.resume();
  }

  connectionToSend(message: FrameReader): ServerConnection | null {
    if (this.#host.isDraining && this.#requestAt_ms === 0 && this.#connection?.isQuiet !== false) {
      // The stop could cut a new transaction off, so it waits for `endWhenIdle`.
      this.#state = 'waiting';
      return null;
    }
    this.#requestAt_ms ||= this.#host.clock.monotonic_ms();
    if (this.#connection === null) {
      this.#state = 'waiting';
      this.#replay.freshChunks = this.#input.chunksArrived;
      this.#wait.begin();
    } else if (this.keepsConnection && this.#connection.isQuiet && this.#host.routes.isHeld(this.pool.kind)) {
      // It has a connection of its own, but no new transaction may begin now.
      this.#state = 'waiting';
      this.#host.transactionEnded();
      return null;
    }
    const connection = this.#connection;
    if (connection === null || this.pool.kind === 'primary') return connection;
    const isFresh = this.#input.chunksTaken <= this.#replay.freshChunks || this.#wait.mayReadAtOnce(connection.node);
    if (!this.#replay.holds(message, isFresh, this.knownSettings)) return connection;
    this.#awaitReplay(connection);
    return null;
  }

  #awaitReplay(connection: ServerConnection): void {
    this.#replay.begin(this.#host.causalReads, connection, this.#input.chunksArrived, (node) => {
      if (this.isClosed) return;
      if (node === connection.node) this.#input.resume();
      else if (node === NO_ANSWER) this.#input.failNext(noServer(this.#host.routes.view.reason));
      else if (!connection.isQuiet) this.#input.failNext(notReplayed(node === BLOCKS_REPLAY));
      else this.fail(connectionEnded('The standby of this session does not follow the primary.'));
    });
  }

  /** What a statement does beside its transaction. */
  note(effects: Effects, connection: ServerConnection): void {
    for (const text of effects.definitions) {
      this.#host.access.audit?.record({
        event: 'statement',
        door: 'postgres',
        user: this.pool.user,
        from: this.address,
        database: this.database,
        text,
      });
    }
    if (effects.mayCommit) connection.mayHaveCommitted = true;
    // A function may be called and dropped before any survey sees it.
    if (effects.mayLowerCommits || effects.functions || effects.readsSlot) connection.mayCommitAlone = true;
    if (effects.runsDynamicSql && !this.#host.ownsRoles) connection.mayCommitAlone = true;
    if (effects.readsSlot) connection.rowsReportCommits = true;
    if (effects.drawsNumber) connection.mayHaveDrawn = true;
    // Within a transaction it has its connection anyway.
    const isKept = effects.pin === 'sequence' && connection.status !== Status.idle;
    if (effects.pin === 'sequence' && !isKept) this.pool.sequenceAskedFor();
    if (effects.pin !== null && !isKept) this.pin(effects.pin);
    this.#settling.note(effects);
    this.#notices.note(effects, this.mode === 'transaction');
  }

  noteCalls(leaves: number, effects: Effects | null): void {
    this.#settling.noteCalls(leaves, effects);
  }

  /** It keeps the connection that it has. */
  pin(reason: PinReason): void {
    if (reason === 'load' || reason === 'setting') this.#isPinnedForGood = true;
    if (reason === 'sequence') this.#wantsSequences = true;
    if (this.keepsConnection) return;
    this.#pinned = reason;
    this.#host.statistics.pinned[reason] += 1;
  }

  say(bytes: Buffer): void {
    this.#output.add(bytes);
    this.#flush();
  }

  // --- as `WaitingSession`

  attached(connection: ServerConnection): void {
    this.#attach(connection);
    if (connection.reported !== this.#output.reported) this.#output.addReported(connection.reported);
    this.#input.resume();
  }

  #attach(connection: ServerConnection, asOf = this.#wait.asOf): void {
    this.#settling.claim.suspend();
    connection.serve(this);
    connection.usedBy = this.#identity;
    connection.asOf = asOf;
    this.#connection = connection;
    this.#state = 'attached';
    if (this.pool.kind === 'read') this.#host.routes.readBegins(connection.node);
  }

  refused(why: Failure | Buffer): void {
    this.#state = 'resting';
    if (!Buffer.isBuffer(why)) this.#refuse(why);
    else if (why.length > 0) {
      // PostgreSQL does not take this role or database any more.
      this.#end(why);
    } else {
      // Nothing of it has been sent, so it tries another connection.
      this.#state = 'waiting';
      this.#wait.begin();
    }
  }

  // --- as `Served`

  passNotification(bytes: Buffer): void {
    const { handover } = this.#settling;
    const isOwn = !this.channels.has(channelOf(bytes));
    if (handover?.tells(bytes) || isOwn) this.#output.pass(bytes, 0, bytes.length);
    if (handover !== null && handover.count > NOTIFICATIONS_MAX) this.fail(tooManyNotifications());
  }

  get followsTags(): boolean {
    return this.#settling.followsTags;
  }

  noteTag(tag: string): void {
    this.#settling.noteTag(tag);
  }

  pass(chunk: Buffer, from: number, to: number): void {
    this.#output.pass(chunk, from, to);
  }

  passNotice(chunk: Buffer, from: number, to: number): void {
    this.#notices.pass(chunk, from, to);
  }

  requestsEnd(): void {
    this.#cancellation.isUnseen = false;
    this.#endRequest();
    this.#notices.requestsEnd(this.settings);
  }

  #endRequest(): void {
    if (this.#requestAt_ms === 0) return;
    const { clock, statistics, slow } = this.#host;
    const took_ms = clock.monotonic_ms() - this.#requestAt_ms;
    const { claim } = this.#settling;
    claim.pause_ms = this.#requestAt_ms - claim.answeredAt_ms;
    claim.answeredAt_ms = this.#requestAt_ms + took_ms;
    statistics.monitor.took(took_ms);
    if (slow.takes(took_ms)) slow.add(this.lastStatement.text, this.pool.user, this.address, took_ms);
    this.lastStatement.set(null);
    this.#requestAt_ms = 0;
  }

  get needsCurrentUser(): boolean {
    return this.#notices.holdsSignals && !this.#input.isCut;
  }

  currentUserIs(name: string): void {
    this.#notices.sendSignals(name);
  }

  endOfBurst(): void {
    this.#flush();
    if (!this.#resumesAfterBurst) return;
    this.#resumesAfterBurst = false;
    this.#input.resume();
  }

  reported(chunk: Buffer, from: number, to: number, name: string): void {
    this.#output.passReported(chunk, from, to, name);
    this.#settling.noteReported();
  }

  writable(): void {
    this.#input.writable();
  }

  errorPassed(sqlState: string): void {
    this.#host.statistics.monitor.failed(errorClassOf(sqlState));
    this.#cancellation.isUnseen = false;
    this.#notices.noteError();
    if (this.#settling.discards) this.#resumesAfterBurst = true;
    this.#settling.noteError(this.#connection);
  }

  parseFailed(name: string, prepared: Prepared): void {
    this.#input.forget(name, prepared);
  }

  described(isOther: boolean): void {
    this.#input.described(isOther);
  }

  transactionEnded(connection: ServerConnection): void {
    const { statistics } = this.#host;
    this.#hasRest = false;
    this.#replay.end();
    statistics.transactions += 1;
    if (this.pool.kind === 'read') statistics.standbyTransactions += 1;
    this.#settling.transactionEnded(connection);
    this.#host.transactionEnded();
  }

  doubtsCommits(connection: ServerConnection): boolean {
    if (this.pool.kind !== 'primary') return false;
    if (this.#cancellation.isUnseen && connection.mayHaveCommitted) return true;
    const level = this.settings.get('client_min_messages');
    if (level !== undefined && hidesWarnings(level)) connection.mayCommitAlone = true;
    return this.#host.commits.doubts(connection) || this.#settling.definesFunctions;
  }

  confirmCommits(connection: ServerConnection, done: (isSafe: boolean) => void): void {
    if (this.#settling.definesFunctions) this.#host.functionsChanged(this.database);
    if (this.#cancellation.isUnseen && connection.mayHaveCommitted) {
      this.#output.drop();
      this.committedAlone(connection);
      return;
    }
    this.#host.commits.confirm(connection, (isSafe, remarks) => {
      const failure = remarks?.find(
        ({ until_ms }) => this.#requestAt_ms > 0 && this.#requestAt_ms <= until_ms,
      )?.failure;
      if (isSafe && failure !== undefined && this.#connection === connection) {
        if (failure.severity === 'FATAL') this.#leaveWith(connection, failure);
        else this.#output.add(errorResponse(failure));
      }
      done(isSafe);
    });
  }

  committedAlone(connection: ServerConnection): void {
    const why =
      'The commit was cancelled while it waited for standbys: it is in the primary, but perhaps nowhere else.';
    this.#leaveWith(connection, outcomeUnknown(why));
  }

  #leaveWith(connection: ServerConnection, failure: Failure): void {
    this.#connection = null;
    if (this.pool.kind === 'read') this.#host.routes.readEnds(connection.node);
    connection.leave();
    connection.destroy();
    this.fail(failure);
  }

  connectionLost(connection: ServerConnection, lastWords: boolean): void {
    if (this.#state === 'closed') return;
    this.#connection = null;
    if (this.pool.kind === 'read') this.#host.routes.readEnds(connection.node);
    // PostgreSQL has said itself what has become of it.
    if (lastWords) this.#end(null);
    else if (connection.mayHaveCommitted && connection.isBusy && this.pool.kind === 'primary') {
      this.#host.statistics.unknownOutcomes += 1;
      this.fail(outcomeUnknown('The connection to the primary was lost.'));
    } else {
      this.#host.statistics.interrupted += 1;
      this.fail(connectionEnded('The connection to PostgreSQL was lost.'));
    }
  }

  // --- as `SettlingSession`

  pinTo(connection: ServerConnection, reason: PinReason): void {
    this.#wait.end();
    // The wait was for another server, or has not ended.
    this.#replay.freshChunks = 0;
    this.pin(reason);
    this.#attach(connection, connection.asOf);
    this.#settling.readSettings(connection);
  }

  beginSettling(): void {
    this.#state = 'settling';
  }

  tellEnd(): void {
    this.#output.addNotifications();
    this.#flush();
  }

  discarded(): void {
    this.#input.forgetAll();
    this.#unpin();
  }

  #unpin(): void {
    this.#pinned = null;
    this.#isPinnedForGood = false;
    this.#wantsSequences = false;
  }

  /** A connection that was kept for something goes back when that is there no more. */
  #lookForRest(connection: ServerConnection): void {
    if (this.#pinned === null || this.mode === 'session' || this.#state !== 'attached') return;
    if (this.#isPinnedForGood || this.#hasRest || !connection.isQuiet || this.#input.isCut) return;
    if (this.#input.needsConnection || (this.#wantsSequences && !this.#isWanted)) return;
    this.#settling.lookForRest(connection, (isFree) => {
      if (isFree) this.#unpin();
      else this.#hasRest = true;
    });
  }

  /** Others wait for a connection, and this session has done nothing with its own for a while. */
  get #isWanted(): boolean {
    return this.pool.waitingCount > 0 && this.#host.now_ms - this.#input.lastActive_ms > SEQUENCE_MS;
  }

  settled(connection: ServerConnection): void {
    if (this.#state === 'closed') {
      this.#connection = null;
      this.#settling.release(connection, this.#input.isCut);
    } else if (this.keepsConnection) {
      this.#output.reported = connection.reported;
      this.#state = 'attached';
      this.#input.resume();
    } else this.#detach(connection);
    if (this.#isLeaving) this.leave();
    this.#host.transactionEnded();
  }

  #detach(connection: ServerConnection): void {
    this.#input.detached();
    this.#output.reported = connection.reported;
    this.#connection = null;
    this.#state = 'resting';
    connection.leave();
    if (this.pool.kind === 'read') this.#host.routes.readEnds(connection.node);
    this.#settling.claim.begin(connection);
    this.pool.giveBack(connection);
    if (this.#input.isWaiting) this.#input.resume();
  }

  /** A NotificationResponse for a channel that it listens to; it gets it between its transactions, as from PostgreSQL. */
  notify(bytes: Buffer): void {
    if (this.#state === 'closed' || this.#settling.handover?.keeps(bytes)) return;
    // Results wait in PostgreSQL for a client that does not read; notifications pile up here.
    this.#host.memory.noteTraffic(bytes.length);
    const count = this.#output.keepNotification(bytes);
    if (!this.isInTransaction) {
      this.#output.addNotifications();
      this.#flush();
    } else if (count > NOTIFICATIONS_MAX) this.fail(tooManyNotifications());
  }

  #flush(): void {
    if (this.#isLeaving) this.#output.drop();
    else if (!this.#output.flush()) this.#connection?.pause();
  }

  // --- errors and ends

  /** The statement that has begun is answered with an error; nothing of it was sent. The session goes on. */
  #refuse(failure: Failure): void {
    this.#host.statistics.refused += 1;
    this.#host.statistics.monitor.failed(errorClassOf(failure.code));
    this.#endRequest();
    this.#output.add(errorResponse(failure));
    if (this.#input.passOver()) this.#output.add(READY_IDLE);
    this.#flush();
    this.#input.resume();
  }

  /** Says why and ends. */
  fail(failure: Failure): void {
    // The end of an idle session, as when the node stops, fails no request.
    if (this.#requestAt_ms !== 0) this.#host.statistics.monitor.failed(errorClassOf(failure.code));
    this.#end(errorResponse(failure));
  }

  /** Ends it from outside, at any moment: a statement that is running may still commit. */
  terminate(failure: Failure = shuttingDown()): void {
    const connection = this.#connection;
    const isOpen = connection?.mayHaveCommitted && connection.isBusy && this.pool.kind === 'primary';
    if (connection?.isMidMessage) this.destroy();
    else this.fail(isOpen ? outcomeUnknown('The session was ended by an administrator.') : failure);
  }

  get bufferedBytes(): number {
    return this.#input.bufferedBytes + this.#socket.writableLength;
  }

  evict(reason: string): void {
    this.terminate(outOfMemory(reason));
    this.#socket.destroy();
  }

  /** A cancel request with its key has come. */
  cancel(): void {
    const connection = this.#connection;
    if (this.#wait.end()) {
      this.#state = 'resting';
      this.#refuse(cancelled());
      return;
    }
    if (connection === null) return;
    const { isBusy, isUnsynced } = connection;
    // Behind a whole request, the cancel is for that. Within one, an earlier part may still run, so both are ended.
    if (this.#replay.isWaiting && (!isBusy || isUnsynced)) {
      this.#replay.end();
      this.#input.failNext(cancelled());
    }
    if (!isBusy) return;
    if (connection.awaitsStandby) {
      this.#output.drop();
      this.committedAlone(connection);
      return;
    }
    if (this.#settling.settingsChanged) this.#cancellation.isUnseen = true;
    this.#cancellation.send(connection, (isCommitting) => {
      // PostgreSQL goes on waiting without this client.
      if (isCommitting && this.#connection === connection && connection.isBusy) this.committedAlone(connection);
      else this.#input.resume();
    });
  }

  /** Ten times a second. */
  sweep(): void {
    const { limits, now_ms } = this.#host;
    const connection = this.#connection;
    if (this.#state === 'closed') return;
    if (this.#host.revocations.isOverdue(this.pool.user) && this.#input.isWaiting) {
      this.terminate(connectionEnded('Rights of the role were revoked, and PostgreSQL has not confirmed that yet.'));
      return;
    }
    if (this.#isLeaving) this.leave();
    if (this.isClosed) return;
    if (connection !== null && this.#state === 'waiting') this.#sweepHeld();
    if (connection !== null && !this.#replay.isWaiting) this.#lookForRest(connection);
    if (this.#state === 'waiting' || this.#replay.isWaiting || connection?.isBusy) this.#busyAt_ms = now_ms;
    const idle_ms = now_ms - Math.max(this.#busyAt_ms, this.#input.lastActive_ms);
    const failure = this.isInTransaction
      ? idleInTransactionFailure(this.settings, limits.idleInTransaction_ms, idle_ms)
      : idleFailure(this.settings, this.pool.idleTimeout, idle_ms);
    if (failure !== null) this.fail(failure);
  }

  /** A session with a connection of its own that may not begin a transaction now. */
  #sweepHeld(): void {
    const { limits, now_ms, routes } = this.#host;
    if (!routes.isHeld(this.pool.kind)) {
      this.#state = 'attached';
      this.#input.resume();
    } else if (now_ms - this.#input.lastActive_ms > limits.wait_ms) {
      this.#state = 'attached';
      this.#refuse(noServer(routes.view.reason));
    }
  }

  /** The node stops: ends when nothing is open. True when it has ended. */
  endWhenIdle(): boolean {
    if (this.#state === 'closed') return true;
    // One that was in a queue before the drain is still served.
    const isHeld = this.#state === 'waiting' && (this.#requestAt_ms === 0 || this.#host.routes.isHeld(this.pool.kind));
    if (this.isInTransaction || this.#replay.isWaiting || !(isHeld || /^(resting|attached)$/.test(this.#state)))
      return false;
    this.fail(shuttingDown());
    return true;
  }

  #end(lastWords: Buffer | null): void {
    if (this.#state === 'closed') return;
    this.#output.release();
    if (lastWords !== null) this.#output.add(lastWords);
    this.#flush();
    const socket = this.#socket;
    this.#close();
    // What was said has to arrive, but nobody is waited for who does not read.
    socket.end(() => socket.destroy());
    socket.resume();
  }

  destroy(): void {
    if (this.#state === 'closed') return;
    this.#close();
    this.#socket.destroy();
  }

  #close(): void {
    const before = this.#state;
    this.#state = 'closed';
    this.pool.sessions -= 1;
    this.#wait.end();
    this.#input.end();
    this.#host.listeners.unlisten(this, '*');
    this.#settling.claim.suspend();
    this.#host.closed(this);
    this.pool.clientGone(this.#identity);
    const connection = this.#connection;
    if (connection === null) return;
    if (this.pool.kind === 'read') this.#host.routes.readEnds(connection.node);
    if (before === 'settling') {
      // The end of that releases the connection.
      connection.leave();
      return;
    }
    this.#connection = null;
    this.#settling.release(connection, this.#input.isCut);
  }
}
