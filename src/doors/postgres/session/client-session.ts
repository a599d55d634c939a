/**
 * One session of a client, from the end of its log-in. It has a connection to PostgreSQL while a transaction is open, or for good
 * where it has to.
 *
 * `SessionMachine` has its state and decides; this class tells it what happens and acts. `ConnectionWait` gets it a connection,
 * `ClientInput` and `ServerAnswers` carry the messages, and `Settling` takes the steps that follow a transaction.
 *
 * Invariants:
 * 1. A message is sent to PostgreSQL at most once. Whether one that was sent has had an effect is never guessed: what is lost with its
 *    connection is told as 57P01 when it cannot have committed, and as 08007 when it may have.
 * 2. What a client is told comes in the order of its requests.
 * 3. Bytes in memory are bounded: reading stops on either side while the other one does not take them.
 */

import type { Socket } from 'node:net';
import { linkOf } from '../../../base/link/links.ts';
import type { Login } from '../../../cluster/access/login-rules.ts';
import type { Backend } from '../../common/door-activity.ts';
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
import { Mark, marksAfter } from '../pool/backend-marks.ts';
import { BLOCKS_REPLAY, NO_ANSWER } from '../pool/causal-reads.ts';
import type { PoolMode } from '../pool/kinds.ts';
import type { Pool } from '../pool/pool.ts';
import type { ClientIdentity, Served, ServerConnection } from '../pool/server-connection.ts';
import { Status } from '../protocol/codes.ts';
import type { FrameReader } from '../protocol/frame-reader.ts';
import { channelOf, errorResponse, READY_IDLE } from '../protocol/messages.ts';
import { Leaves } from '../sql/session-state.ts';
import type { Effects, PinReason } from '../sql/statement-effects.ts';
import { hidesWarnings } from '../sql/weak-commits.ts';
import { Due } from './after-transaction.ts';
import { BackendClaim } from './backend-claim.ts';
import { ClientInput, type SendingSession } from './client-input.ts';
import { ClientOutput } from './client-output.ts';
import { CommandTracker } from './command-tracker.ts';
import { ConnectionWait, type WaitingSession } from './connection-wait.ts';
import { errorClassOf } from './error-class.ts';
import { LastStatement } from './last-statement.ts';
import { Notices } from './notices.ts';
import { ReplayWait } from './replay-wait.ts';
import { type AnsweredSession, ServerAnswers } from './server-answers.ts';
import { SessionChannels } from './session-channels.ts';
import type { SessionContext } from './session-context.ts';
import { Pin, pinFor, SessionMachine } from './session-machine.ts';
import type { SessionSettings } from './settings.ts';
import { SettingsReader } from './settings-reader.ts';
import { Settling, type SettlingSession } from './settling.ts';
import { StatementNames } from './statement-names.ts';
import { idleFailure, waitFailure } from './time-limits.ts';
import type { Welcomed } from './welcome.ts';

/** For so long after its last statement a session can ask for the last value of a sequence, also while others wait. */
const SEQUENCE_MS = 1_000;
/** Notifications that wait for the end of a transaction. */
const NOTIFICATIONS_MAX = 10_000;
const AFTER_LOGIN_TRIGGER = Due.survey | Due.settings | Leaves.settings | Leaves.unmovable;

export interface SessionStart extends Welcomed {
  readonly socket: Socket;
  readonly login: Login | null;
  readonly pool: Pool;
  readonly processId: number;
  readonly key: Buffer;
  readonly settings: SessionSettings;
  /** What the client has asked for; null for what the role or database says. */
  readonly causalReads: boolean | null;
}

export class ClientSession implements Served, SendingSession, AnsweredSession, WaitingSession, SettlingSession {
  readonly pool: Pool;
  readonly processId: number;
  readonly login: Login | null;
  readonly identity: ClientIdentity;
  readonly key: Buffer;
  readonly mode: PoolMode;
  readonly machine = new SessionMachine();
  /** What the shared listener hears for it. */
  readonly channels = new Set<string>();
  readonly lastStatement = new LastStatement();
  readonly statements: StatementNames;
  readonly commands: CommandTracker;
  readonly input: ClientInput;
  readonly output: ClientOutput;
  readonly notices: Notices;
  readonly listening: SessionChannels;
  readonly reader: SettingsReader;
  readonly #host: SessionContext;
  readonly #socket: Socket;
  readonly #wait: ConnectionWait;
  readonly #answers: ServerAnswers;
  readonly #settling: Settling;
  readonly #claim: BackendClaim;
  readonly #replay = new ReplayWait();
  #connection: ServerConnection | null = null;
  /** Why it keeps `#connection`, as its pool was told. Session pooling is no pin in this sense. */
  #pinReason: PinReason | null = null;
  /** When the request that runs was first taken; 0 while there is none. */
  #requestAt_ms = 0;
  requestCount = 0;
  /** The client has gone, with a goodbye or with nothing left to run. As in PostgreSQL, what it has sent before is still run. */
  #isLeaving = false;
  wasKeptReadOnly = false;
  isEndExpected = false;

  constructor(host: SessionContext, { socket, pool, ...start }: SessionStart) {
    this.#host = host;
    this.#socket = socket;
    this.pool = pool;
    this.processId = start.processId;
    this.identity = { processId: start.processId, knowsBackendId: false };
    this.key = start.key;
    this.login = start.login;
    this.mode = start.mode;
    this.statements = new StatementNames(host.prepared);
    this.commands = new CommandTracker(this);
    this.input = new ClientInput(this, host, socket);
    this.output = new ClientOutput(socket, host.statistics, pool.kind === 'read');
    this.output.reported = start.reported;
    this.notices = new Notices(host, this.output, pool, () => this.endOfBurst());
    this.listening = new SessionChannels(this, host, this.output);
    this.reader = new SettingsReader(start.settings, pool, host.limits.sessionStateBytes_max);
    this.#wait = new ConnectionWait(this, host, start.causalReads);
    this.#answers = new ServerAnswers(this, host);
    this.#settling = new Settling(this, host);
    this.#claim = new BackendClaim(this, host, this.reader);
    pool.sessions += 1;
  }

  get database(): string {
    return this.pool.database;
  }

  get address(): string {
    return this.#socket.remoteAddress ?? '';
  }

  /** What it has set. */
  get settings(): SessionSettings {
    return this.reader.settings;
  }

  get knownSettings(): SessionSettings | null {
    return this.machine.due & Due.settings ? null : this.settings;
  }

  get connection(): ServerConnection | null {
    return this.#connection;
  }

  get backend(): Backend | undefined {
    const connection = this.#connection;
    return connection === null ? undefined : { node: connection.node, pid: connection.processId };
  }

  get lastConnection(): ServerConnection | null {
    return this.#wait.last;
  }

  /** The idle backend that may have something of it. */
  get claimed(): ServerConnection | null {
    return this.#claim.connection;
  }

  /** It has a connection, or will have it in a moment. */
  get isActive(): boolean {
    return this.#connection !== null || this.#wait.isPreparing;
  }

  get isClosed(): boolean {
    return this.machine.phase === 'closed';
  }

  get bufferedBytes(): number {
    const keptBytes = this.statements.keptBytes + this.reader.keptBytes + this.listening.keptBytes;
    return this.input.bufferedBytes + keptBytes + this.#socket.writableLength;
  }

  /** From now on what the client sends is the session's. `first`: what has come already. `connection`: that of its log-in. */
  run(first: Buffer, connection: ServerConnection | null): void {
    const socket = this.#socket;
    const { input } = this;
    const ended = (): void => (input.endsWithTerminate || this.#onlySettles ? this.leave() : this.destroy());
    linkOf(socket);
    socket.on('data', (chunk: Buffer) => input.received(chunk));
    for (const event of ['error', 'end', 'close']) socket.on(event, ended);
    socket.on('drain', () => this.#connection?.resume());
    if (connection !== null) {
      this.#wait.last = connection;
      this.machine.adopt(connection.pipeline, this.pool.hasLoginTrigger ? AFTER_LOGIN_TRIGGER : 0);
      if (this.mode === 'session') this.machine.pin(Pin.always);
      this.#hold(connection, this.#wait.asOf);
      this.#settling.run(connection);
    }
    if (first.length > 0) input.received(first);
    socket.resume();
  }

  /** Nothing of the client runs or waits. To end now would cost the backend, and a survey that is cut off falls to the next client. */
  get #onlySettles(): boolean {
    return this.machine.phase === 'settling' && !this.input.isWaiting;
  }

  // --- from the client

  get takesMessages(): boolean {
    return this.machine.takesMessages && !this.#host.isPaused && !this.#host.revocations.holds(this.pool.user);
  }

  /** Messages that have waited may be taken now. */
  resume(): void {
    if (this.input.isWaiting) this.input.resume();
  }

  connectionToSend(message: FrameReader): ServerConnection | null {
    const { machine, input } = this;
    const action = machine.message(machine.isInTransaction || this.#mayBegin());
    if (action === 'hold') {
      if (!this.#host.isDraining) this.#requestAt_ms ||= this.#host.clock.monotonic_ms();
      return null;
    }
    this.#requestAt_ms ||= this.#host.clock.monotonic_ms();
    if (action === 'enqueue') {
      this.#replay.freshChunks = input.chunksArrived;
      this.#wait.begin();
    }
    const connection = machine.phase === 'attached' ? this.#connection : null;
    if (connection === null || this.pool.kind === 'primary') return connection;
    const isFresh = input.chunksTaken <= this.#replay.freshChunks || this.#wait.mayReadAtOnce(connection.node);
    if (!this.#replay.holds(message, isFresh, this.knownSettings)) return connection;
    this.#awaitReplay(connection, message);
    return null;
  }

  /** A stop could cut a new transaction off. A session without a backend waits for a primary in its pool's queue. */
  #mayBegin(): boolean {
    if (this.#host.isDraining && this.#requestAt_ms === 0) return false;
    return !this.machine.keepsBackend || !this.#host.routes.isHeld(this.pool.kind);
  }

  #awaitReplay(connection: ServerConnection, message: FrameReader): void {
    const { machine, input } = this;
    machine.awaitReplay();
    const { turn } = machine;
    const isWanted = (): boolean => machine.turn === turn;
    this.#replay.begin(this.#host.causalReads, connection, message, input.chunksArrived, isWanted, (node) => {
      machine.waitEnded();
      if (node === connection.node) input.resume();
      else if (node === NO_ANSWER) input.failNext(noServer(this.#host.routes.view.reason));
      else if (machine.isInTransaction) input.failNext(notReplayed(node === BLOCKS_REPLAY));
      else this.fail(connectionEnded('The standby of this session does not follow the primary.'));
    });
  }

  /** What a statement does beside its transaction. */
  note(effects: Effects, connection: ServerConnection): void {
    const { pool, database } = this;
    const { access, ownsRoles } = this.#host;
    for (const text of effects.definitions)
      access.audit?.record({
        event: 'statement',
        door: 'postgres',
        user: pool.user,
        from: this.address,
        database,
        text,
      });
    connection.marks |= marksAfter(effects, pool.kind, ownsRoles);
    if (effects.mayCommit) connection.pipeline.mayHaveCommitted = true;
    if (effects.wantsCausalReads) this.#wait.causalReads = true;
    if (effects.showsBackendId) this.identity.knowsBackendId = true;
    // Within a transaction it has its connection anyway.
    const isKept = effects.pin === 'sequence' && connection.pipeline.status !== Status.idle;
    if (effects.pin === 'sequence' && !isKept) pool.sequenceAskedFor();
    if (effects.pin !== null && !isKept) this.pin(effects.pin);
    this.#settling.note(effects);
    this.notices.note(effects, this.mode === 'transaction');
  }

  noteCalls(leaves: number, effects: Effects | null): void {
    this.#settling.noteCalls(leaves, effects);
  }

  /** It keeps the connection that it has. */
  pin(reason: PinReason): void {
    const isNew = this.machine.pin(pinFor(reason));
    if (isNew) this.#host.statistics.pinned[reason] += 1;
    const lastsLonger = this.#pinReason !== null && pinFor(reason) > pinFor(this.#pinReason);
    if (this.#connection === null || !(isNew || lastsLonger)) return;
    this.#pinReason = reason;
    this.pool.pinned(this.#connection, reason);
  }

  /** A cancel request with its key has come. */
  cancel(): void {
    const connection = this.#connection;
    if (connection?.awaitsStandby) {
      this.output.drop();
      this.committedAlone();
      return;
    }
    const action = this.machine.cancel();
    if (action === 'refuse' || (action === 'dequeue' && this.#wait.end())) this.#refuse(cancelled());
    if (action === 'failMessage' || action === 'failMessageAndSend') {
      this.#replay.end();
      this.input.failNext(cancelled());
    }
    if (connection !== null && (action === 'send' || action === 'failMessageAndSend')) this.#sendCancel(connection);
  }

  #sendCancel(connection: ServerConnection): void {
    this.#host.statistics.cancels += 1;
    this.#host.cancelOn(connection, (isCommitting) => {
      if (this.machine.cancelArrived()) this.#settling.run(connection);
      // PostgreSQL goes on waiting without this client.
      else if (isCommitting && connection.pipeline.isBusy) this.committedAlone();
      else this.resume();
    });
  }

  /** Ends the session when its whole requests have been answered; the answers go nowhere. */
  leave(): void {
    const pipeline = this.#connection?.pipeline;
    this.#isLeaving = true;
    this.#connection?.resume();
    const isRunning = pipeline?.isBusy === true && !pipeline.isUnsynced && !pipeline.isCopying;
    if (!isRunning && !this.input.isWaiting && this.machine.phase !== 'settling') this.destroy();
  }

  // --- from the pool

  attached(connection: ServerConnection): void {
    this.machine.attach(connection.pipeline);
    this.#hold(connection, this.#wait.asOf);
    if (connection.reported !== this.output.reported) this.output.addReported(connection.reported);
    this.input.resume();
  }

  refused(why: Failure | Buffer): void {
    if (!Buffer.isBuffer(why)) this.#refuse(why);
    // PostgreSQL does not take this role or database any more.
    else if (why.length > 0) this.#end(why);
    // Nothing of it has been sent, so it tries another connection.
    else this.#wait.begin();
  }

  pinTo(connection: ServerConnection, reason: PinReason): void {
    this.#wait.end();
    // The wait was for another server, or has not ended.
    this.#replay.freshChunks = 0;
    this.machine.adopt(connection.pipeline, Due.settings);
    this.#hold(connection, connection.asOf);
    this.pin(reason);
    this.#settling.run(connection);
  }

  #hold(connection: ServerConnection, asOf: number): void {
    this.#claim.suspend();
    connection.serve(this, this.identity);
    connection.asOf = asOf;
    this.#connection = connection;
    if (this.pool.kind === 'read') this.#host.routes.readBegins(connection.node);
  }

  #letGo(connection: ServerConnection): void {
    this.#connection = null;
    if (this.#pinReason !== null) this.pool.unpinned(connection);
    this.#pinReason = null;
    connection.leave();
    if (this.pool.kind === 'read') this.#host.routes.readEnds(connection.node);
  }

  // --- from the backend

  take(connection: ServerConnection, message: FrameReader): void {
    this.#answers.take(connection, message);
  }

  endOfBurst(): void {
    if (!(this.machine.due & Due.reply)) this.flush();
    this.input.answersCame();
    this.resume();
  }

  writable(): void {
    this.input.writable();
  }

  requestsEnd(): void {
    this.machine.outcomeKnown();
    this.#endRequest();
    this.notices.requestsEnd(this.settings);
  }

  #endRequest(): void {
    if (this.#requestAt_ms === 0) return;
    const { clock, statistics, slow } = this.#host;
    const took_ms = clock.monotonic_ms() - this.#requestAt_ms;
    const claim = this.#claim;
    claim.pause_ms = this.#requestAt_ms - claim.answeredAt_ms;
    claim.answeredAt_ms = this.#requestAt_ms + took_ms;
    this.requestCount += 1;
    statistics.monitor.took(took_ms);
    if (slow.takes(took_ms)) slow.add(this.lastStatement.text, this.pool.user, this.address, took_ms);
    this.lastStatement.set(null);
    this.#requestAt_ms = 0;
  }

  transactionEnded(connection: ServerConnection): void {
    const { statistics } = this.#host;
    statistics.transactions += 1;
    this.isEndExpected = false;
    if (this.pool.kind === 'read') statistics.standbyTransactions += 1;
    this.#replay.end();
    this.machine.transactionEnded();
    this.#settling.run(connection);
  }

  settled(connection: ServerConnection): void {
    this.output.reported = connection.reported;
    if (!this.machine.keepsBackend) {
      this.input.detached();
      this.#letGo(connection);
      this.#claim.begin(connection);
      this.pool.giveBack(connection);
    }
    this.resume();
    if (this.#isLeaving) this.leave();
    this.#host.transactionEnded();
  }

  doubtsCommits(connection: ServerConnection): boolean {
    const { routes } = this.#host;
    if (this.pool.kind !== 'primary') return routes.losesCommits && connection.node === routes.primary;
    if (routes.isFed) return false;
    if (this.#mayHaveCancelledCommit()) return true;
    const level = this.settings.get('client_min_messages');
    if (level !== undefined && hidesWarnings(level)) connection.marks |= Mark.weakCommits;
    return this.#host.commits.doubts(connection) || (this.machine.due & Due.functions) !== 0;
  }

  #mayHaveCancelledCommit(): boolean {
    return (this.machine.due & Due.hiddenCancel) !== 0 && this.machine.isCommitInDoubt;
  }

  confirmCommits(connection: ServerConnection, done: (isSafe: boolean) => void): void {
    if (this.machine.due & Due.functions) this.#host.functionsChanged(this.database);
    if (this.#mayHaveCancelledCommit()) {
      this.output.drop();
      this.committedAlone();
      return;
    }
    this.#host.commits.confirm(connection, (isSafe, remarks) => {
      const failure = remarks?.find(
        ({ until_ms }) => this.#requestAt_ms > 0 && this.#requestAt_ms <= until_ms,
      )?.failure;
      if (isSafe && failure?.severity === 'FATAL') this.#abandon(failure);
      else if (isSafe && failure !== undefined) this.output.add(errorResponse(failure));
      done(isSafe);
    });
  }

  committedAlone(): void {
    const why =
      'The commit was cancelled while it waited for standbys: it is in the primary, but perhaps nowhere else.';
    this.#abandon(outcomeUnknown(why));
  }

  /** Ends it without cancelling what its backend does. */
  #abandon(failure: Failure): void {
    this.#connection?.leave();
    this.#connection?.destroy();
    this.fail(failure);
  }

  connectionLost(connection: ServerConnection): void {
    if (this.isClosed) return;
    if (this.#answers.hasLastWords) this.#end(null);
    else if (this.machine.backendLost()) this.settled(connection);
    else if (this.#isOutcomeUnknown()) {
      this.#host.statistics.unknownOutcomes += 1;
      this.fail(outcomeUnknown('The connection to the primary was lost.'));
    } else {
      this.#host.statistics.interrupted += 1;
      this.fail(connectionEnded('The connection to PostgreSQL was lost.'));
    }
  }

  #isOutcomeUnknown(): boolean {
    return this.pool.kind === 'primary' && this.machine.isCommitInDoubt;
  }

  notified(bytes: Buffer): void {
    const { handover } = this.listening;
    const isOwn = !this.channels.has(channelOf(bytes));
    if (handover?.tells(bytes) || isOwn) this.output.pass(bytes, 0, bytes.length);
    if (handover !== null && handover.count > NOTIFICATIONS_MAX) this.fail(tooManyNotifications());
  }

  // --- to the client

  /** A NotificationResponse for a channel that it listens to; it gets it between its transactions, as from PostgreSQL. */
  notify(bytes: Buffer): void {
    if (this.isClosed || this.listening.handover?.keeps(bytes)) return;
    // Results wait in PostgreSQL for a client that does not read; notifications pile up here.
    this.#host.memory.noteTraffic(bytes.length);
    const count = this.output.keepNotification(bytes);
    if (!this.machine.isInTransaction && !(this.machine.due & Due.reply)) {
      this.output.addNotifications();
      this.flush();
    } else if (count > NOTIFICATIONS_MAX) this.fail(tooManyNotifications());
  }

  say(bytes: Buffer): void {
    this.output.add(bytes);
    this.flush();
  }

  flush(): void {
    if (this.#isLeaving || this.isClosed) this.output.drop();
    else if (this.notices.awaitedSignals === 0 && !this.output.flush()) this.#connection?.stream.pause();
  }

  /** The message that waits is answered with an error; nothing of its statement was sent. The session goes on. */
  #refuse(failure: Failure): void {
    this.machine.waitEnded();
    this.#host.statistics.refused += 1;
    this.#host.statistics.monitor.failed(errorClassOf(failure.code));
    this.#endRequest();
    this.output.add(errorResponse(failure));
    if (this.input.passOver()) this.output.add(READY_IDLE);
    this.flush();
    this.input.resume();
  }

  // --- time, and ends

  /** Ten times a second. */
  sweep(): void {
    if (this.wasKeptReadOnly && !this.#host.routes.refusesWrites) this.endWhenIdle();
    const { machine, input, pool } = this;
    const { now_ms, revocations } = this.#host;
    if (revocations.isOverdue(pool.user) && input.isWaiting)
      this.terminate(connectionEnded('Rights of the role were revoked, and PostgreSQL has not confirmed that yet.'));
    if (this.#isLeaving) this.leave();
    if (machine.phase === 'held') this.#sweepHeld();
    if (machine.phase === 'held' || machine.phase === 'queued') this.#sweepWait();
    if (!machine.takesMessages || machine.isInTransaction) return;
    const idle_ms = now_ms - Math.max(this.#claim.answeredAt_ms, input.lastActive_ms);
    const failure = idleFailure(this.settings, pool.idleTimeout, idle_ms);
    if (failure !== null) this.fail(failure);
    const isWanted = (pool.waitingCount > 0 || pool.size > pool.size_max) && idle_ms > SEQUENCE_MS;
    if (this.#connection === null || !machine.needsPinCheck(isWanted) || input.isCut || input.needsConnection) return;
    machine.beginPinCheck();
    this.#settling.run(this.#connection);
  }

  #sweepWait(): void {
    // Until its claimed backend has been read, the session may have another timeout than is known.
    if (this.#requestAt_ms === 0 || this.claimed?.has(Mark.unreadSettings)) return;
    const failure = waitFailure(this.settings, this.pool.statementTimeout, this.#host.now_ms - this.#requestAt_ms);
    if (failure !== null && (this.machine.phase === 'held' || this.#wait.end())) this.#refuse(failure);
  }

  #sweepHeld(): void {
    const { limits, now_ms, routes } = this.#host;
    if (this.#mayBegin()) {
      this.machine.waitEnded();
      this.input.resume();
    } else if (now_ms - this.input.lastActive_ms > limits.wait_ms) this.#refuse(noServer(routes.view.reason));
  }

  /** The node stops: it ends if nothing is open. One that was in a queue before is still served. */
  endWhenIdle(): void {
    const { phase, isInTransaction } = this.machine;
    if (isInTransaction || phase === 'catchingUp' || phase === 'settling') return;
    if (phase !== 'queued' || this.#host.routes.isHeld(this.pool.kind)) this.fail(shuttingDown());
  }

  /** Ends it from outside, at any moment: a statement that is running may still commit. */
  terminate(failure: Failure = shuttingDown()): void {
    if (this.#connection?.isMidMessage) this.destroy();
    else this.fail(this.#isOutcomeUnknown() ? outcomeUnknown('The session was ended by an administrator.') : failure);
  }

  evict(reason: string): void {
    this.terminate(outOfMemory(reason));
    this.#socket.destroy();
  }

  /** Says why and ends. */
  fail(failure: Failure): void {
    if (this.isClosed) return;
    // The end of an idle session, as when the node stops, fails no request.
    if (this.#requestAt_ms !== 0) this.#host.statistics.monitor.failed(errorClassOf(failure.code));
    this.#end(errorResponse(failure));
  }

  destroy(): void {
    if (this.isClosed) return;
    this.#close();
    this.#socket.destroy();
  }

  #end(lastWords: Buffer | null): void {
    const socket = this.#socket;
    if (lastWords !== null) this.output.add(lastWords);
    if (!this.#isLeaving) this.output.flush();
    this.#close();
    // What was said has to arrive, but nobody is waited for who does not read.
    socket.end(() => socket.destroy());
    socket.resume();
  }

  #close(): void {
    const connection = this.#connection;
    const disposal = this.machine.close(this.input.isCut);
    if (connection !== null) this.#letGo(connection);
    this.pool.sessions -= 1;
    this.#wait.end();
    this.input.end();
    this.statements.end();
    this.listening.unlistenAll();
    this.#claim.suspend();
    this.#host.closed(this);
    this.pool.clientGone(this.identity, this.reader.atStart);
    if (connection === null || connection.isClosed) return;
    if (disposal === 'cancelAndDestroy') this.#host.cancelOn(connection, () => undefined);
    if (disposal === 'clean' || disposal === 'discard') this.pool.release(connection, disposal === 'discard');
    else connection.destroy();
  }
}
