/**
 * One client connection: takes requests off its bytes, sends each on its way, and writes the replies. Its parts: who it is
 * (connection/authentication.ts), what it may run (connection/admission.ts), when a command may start (order/command-order.ts), where it
 * goes (connection/dispatcher.ts), the order of replies (connection/reply-queue.ts), and its state (connection/connection-state.ts).
 *
 * Invariants:
 * 1. At most IN_FLIGHT_MAX requests and IN_FLIGHT_BYTES_MAX bytes of them are unanswered; past that none is taken.
 * 2. When the door has done enough in this turn of the event loop, no request is taken until the next one.
 * 3. No request is taken behind one that is held back, or behind an exclusive command.
 * 4. Behind a blocking command the socket is still read, to notice a client that leaves.
 * 5. While the node's lease on its users is being renewed, no request is taken and no message is delivered.
 * 6. While the client does not read its replies, no request is taken but the socket is read, up to the limit of the query buffer: many
 *    clients send a whole pipeline before they read.
 * 7. Otherwise it is read only while its requests fit into the node's window (common/request-window.ts).
 * 8. Once it is closed, the reads that it has taken end early, and its writes are still done (order/lane.ts).
 */

import type { Socket } from 'node:net';
import type { Origin } from '../../../base/client-origin.ts';
import { copyOf, type Link } from '../../../base/link/link.ts';
import { linkOf } from '../../../base/link/links.ts';
import type { Lobby } from '../../../base/lobby.ts';
import { unpooled } from '../../../base/slab.ts';
import { threshold } from '../../../base/thresholds.ts';
import type { LeaseState } from '../../../cluster/catalog/catalog-lease.ts';
import type { ClientMemory } from '../../common/client-memory.ts';
import type { HotKeys } from '../../common/hot-keys.ts';
import { WindowShare } from '../../common/request-window.ts';
import type { AclLogEntry } from '../acl/acl-log.ts';
import type { ExplainedDenial } from '../acl/denial.ts';
import type { Denial } from '../acl/permissions.ts';
import type { Sight } from '../acl/sight.ts';
import { BlockedCommand } from '../blocking/blocked-command.ts';
import { bracketed, clientLine } from '../commands/client-line.ts';
import { CROSS_SLOT, commonSlot } from '../execution/routing.ts';
import { queuedHeapBytes, TransactionState } from '../execution/transaction-state.ts';
import type { TrackedClient } from '../notifications/tracking.ts';
import { CommandOrder, Effect } from '../order/command-order.ts';
import { clientErrorText, crossSlotText, ErrorText, oneLine } from '../protocol/errors.ts';
import type { OutputAssembler } from '../protocol/output.ts';
import { PendingReply } from '../protocol/pending-reply.ts';
import { Constant, type ReplyWriter } from '../protocol/reply-writer.ts';
import { Request } from '../protocol/request.ts';
import { ProtocolError, RespParser } from '../protocol/resp-parser.ts';
import type { TurnBudget, Waiter } from '../protocol/turn-budget.ts';
import { Heard, type Listener } from '../pubsub/listeners.ts';
import { Subscriptions } from '../pubsub/subscriptions.ts';
import type { ClientConnection, DoorServices, PortKind, ReplyMode } from '../server/connection-view.ts';
import { monitorLine } from '../server/monitor-line.ts';
import type { OutputLimit } from '../server/output-limits.ts';
import { type Command, CommandKind } from '../table/command-table.ts';
import { Admission } from './admission.ts';
import { Authentication, deniedText } from './authentication.ts';
import { ConnectionState, Flow, flowOf, Stage } from './connection-state.ts';
import { type DispatchContext, Dispatcher } from './dispatcher.ts';
import type { ReadRun, RunReader } from './read-run.ts';
import { Push, ReplyQueue } from './reply-queue.ts';

type ConnectionCommand = Command<ClientConnection>;

const IN_FLIGHT_MAX = threshold('redis.inFlightCommands', 16_384, 4);
const IN_FLIGHT_BYTES_MAX = threshold('redis.inFlightBytes', 64 * 1_048_576, 256);
const UNSENT_BYTES_MAX = threshold('redis.unsentBytes', 1_048_576);

/** More input is taken at once, so that reading stops in time when the node is behind. */
const JOINING_BYTES_MAX = 8_192;

/** Ends a wait that is to go on in another physical database. */
const SWAPPED = Buffer.from('-SWAPPED\r\n');

/** For a database it begins as in Valkey. */
function refusalText(denial: Denial | ExplainedDenial): string {
  return 'text' in denial ? `NOPERM No permissions to access ${denial.text}` : deniedText(denial);
}

/** What all connections of a door share. */
export interface ConnectionContext {
  readonly door: DoorServices;
  readonly lobby: Lobby<Connection>;
  /** A connection has entered the lobby. */
  readonly awaitLogin: () => void;
  readonly hotKeys: HotKeys;
  readonly memory: ClientMemory;
  readonly output: OutputAssembler;
  readonly reads: ReadRun;
  readonly turn: TurnBudget;
  /** For replies of commands that this node answers itself. */
  readonly writer: ReplyWriter;
  /** Asks for `connection.flush()` at the end of this turn. */
  flushLater(connection: Connection): void;
  closed(connection: Connection): void;
}

export class Connection implements DispatchContext, Waiter, Listener, RunReader {
  id: number;
  readonly requester = this;
  readonly kind: PortKind;
  readonly door: DoorServices;
  readonly remote: string;
  readonly remoteHost: string;
  readonly local: string;
  readonly created_ms: number;
  readonly link: Link;
  name = '';
  libraryName = '';
  libraryVersion = '';
  resp3 = false;
  database = 0;
  tracked: TrackedClient | undefined;
  readonly order: CommandOrder;
  readonly heard = new Heard();
  readOnly = false;
  isLoading = true;
  /** Why clients are kept out while data is being restored or copied; empty at other times. */
  restoringText = '';
  noEvict = false;
  noTouch = false;
  replyMode: ReplyMode = 'on';
  lastCommand = 'NULL';
  lastActive_ms: number;
  commandCount = 0;
  bytesIn = 0;
  bytesOut = 0;
  /** Set while it is in the door's list of connections to flush. */
  flushPending = false;
  blocked: BlockedCommand | undefined;

  readonly #host: ConnectionContext;
  readonly #socket: Socket;
  readonly #parser: RespParser;
  readonly #transaction: TransactionState;
  readonly #authentication: Authentication;
  readonly #admission: Admission;
  readonly #dispatcher: Dispatcher;
  readonly #state = new ConnectionState();
  readonly #replies = new ReplyQueue();
  readonly #share = new WindowShare(() => this.#wake());
  /** Undefined as long as it has never listened to anything. */
  #subscriptions: Subscriptions | undefined;
  /** A request that is held back, until it is taken. */
  #held: Request | undefined;
  /** It is a read that a run could not answer. */
  #isHeldRefused = false;
  #heldBy: 'pause' | 'order' | undefined;
  /** As it was after the requests at hand had arrived. */
  #lease: LeaseState = 'held';
  #waitsForTurn = false;
  /** Its input waits for that of the other connections of this turn. */
  #hasJoined = false;
  /** Set while input is taken: replies are written when it is over. */
  #taking = false;
  /** The physical database of the blocking command. */
  #blockedIn = 0;
  #skipReplies = 0;
  #aboveSoftLimitSince_ms: number | undefined;

  constructor(host: ConnectionContext, socket: Socket, kind: PortKind, now_ms: number) {
    this.#host = host;
    this.door = host.door;
    this.#socket = socket;
    this.kind = kind;
    this.id = host.door.clients.nextId();
    this.remoteHost = socket.remoteAddress ?? '';
    this.remote = `${bracketed(socket.remoteAddress)}:${socket.remotePort ?? 0}`;
    this.local = `${bracketed(socket.localAddress)}:${socket.localPort ?? 0}`;
    this.created_ms = now_ms;
    this.lastActive_ms = now_ms;
    const configuration = host.door.configuration;
    this.#parser = new RespParser(configuration);
    this.order = new CommandOrder(host.door.executor, kind === 'cluster', this);
    this.#authentication = new Authentication(host.door, socket);
    this.#beNobody();
    this.#transaction = new TransactionState(this);
    this.#admission = new Admission(this, this.#transaction);
    this.#dispatcher = new Dispatcher(this, this.#transaction, this.#admission, host);
    socket.setNoDelay(true);
    this.link = linkOf(socket);
    this.link.lendTo((bytes, from, to) => this.#onData(copyOf(bytes, from, to)));
    socket.on('end', () => this.#onEnd());
    socket.on('error', () => this.destroy());
    socket.on('close', () => this.#onClose());
    socket.on('drain', () => {
      this.lastActive_ms = this.door.clock.wall_ms();
      this.#take();
    });
  }

  get user(): string {
    return this.#authentication.user;
  }

  get origin(): Origin {
    return this.#authentication.origin;
  }

  get authenticated(): boolean {
    return this.#authentication.isAuthenticated;
  }

  get loginExpectedSince_ms(): number {
    return this.#authentication.expectedSince_ms;
  }

  get physicalDatabase(): number {
    return this.door.executor.databases.physicalOf(this.database);
  }

  get hearsOwnKeysOnly(): boolean {
    return this.kind === 'cluster' && !this.door.configuration.hasClusterWideEvents;
  }

  get sight(): Sight | null {
    return this.#authentication.permissions?.sight ?? null;
  }

  get noLoopId(): number {
    return this.tracked?.options.noLoop ? this.id : 0;
  }

  get isGone(): boolean {
    return this.#state.isClosed;
  }

  get queuedCount(): number {
    return this.#transaction.queuedCount;
  }

  get watchedCount(): number {
    return this.#transaction.watchedCount;
  }

  get inFlightCount(): number {
    return this.#replies.count;
  }

  get inputBytes(): number {
    return this.#parser.heldBytes;
  }

  get outputBytes(): number {
    return this.#socket.writableLength + this.#replies.pushedBytes;
  }

  /** Without queued messages, whose bytes all their subscribers share. */
  get bufferedBytes(): number {
    return (
      this.inputBytes +
      this.#parser.heapBytes +
      this.#transaction.queuedBytes +
      this.#keptBytes() +
      this.#unansweredBytes() +
      this.#socket.writableLength
    );
  }

  get freeableBytes(): number {
    return this.#share.hasTurn ? 0 : this.bufferedBytes - this.#replies.bytes;
  }

  /** What earlier commands have left. */
  #keptBytes(): number {
    const prefixBytes = this.tracked?.options.prefixBytes ?? 0;
    const texts = this.name.length + this.libraryName.length + this.libraryVersion.length + prefixBytes;
    return (
      texts + this.#transaction.watchedBytes + (this.blocked?.keptBytes ?? 0) + (this.#subscriptions?.keptBytes ?? 0)
    );
  }

  noteKept(bytes: number): void {
    this.#host.memory.noteTraffic(bytes);
  }

  #unansweredBytes(): number {
    return this.#replies.bytes + (this.#held?.weight() ?? 0);
  }

  get waitsForMemory(): boolean {
    return this.#share.state === 'waiting';
  }

  evict(reason: string): void {
    if (this.#replies.count === 0) this.#socket.write(`-OOM ${reason}\r\n`);
    this.destroy();
  }

  // --- input

  #onData(chunk: Buffer): void {
    if (this.#state.isClosing) return;
    this.lastActive_ms = this.door.clock.wall_ms();
    const statistics = this.door.statistics;
    this.bytesIn += chunk.length;
    statistics.bytesIn += chunk.length;
    statistics.readsProcessed += 1;
    this.#host.memory.noteTraffic(chunk.length + this.#parser.heapBytes);
    // Many chunks may be kept for long.
    this.#parser.push(this.#state.isPaused || this.blocked || this.#transaction.active ? unpooled(chunk) : chunk);
    if (this.#parser.heldBytes > this.door.configuration.queryBytes_max) {
      this.door.logger.warn(
        { client: this.remote },
        'redis: a connection was closed, its waiting requests exceed client-query-buffer-limit: send shorter pipelines, or raise it',
      );
      this.destroy();
      return;
    }
    const mayJoin = this.#replies.head === undefined && this.#parser.heldBytes <= JOINING_BYTES_MAX;
    if (mayJoin) this.#hasJoined ||= this.#host.reads.join(this);
    if (!mayJoin || !this.#hasJoined) this.#take();
  }

  /** It may be told while requests that have arrived still wait to be taken. */
  #onEnd(): void {
    this.#state.advanceTo(Stage.ended);
    this.#take();
  }

  #wake(): void {
    this.lastActive_ms = this.door.clock.wall_ms();
    this.#take();
  }

  /** Takes requests while there are any and the limits allow. */
  #take(): void {
    if (this.#taking) return;
    while (!this.#state.isClosed) {
      this.door.router.inBatch(this.#takeArrived);
      if (!this.#write()) return;
    }
  }

  readonly #takeArrived = (): void => {
    this.#taking = true;
    this.#lease = this.isLoading ? 'held' : this.door.lease.state;
    if (this.order.waitsForTurn) this.#waitForTurn();
    try {
      if (this.#readsAtOnce()) this.#answerReads();
      while (this.#mayTake()) {
        const request = this.#held ?? this.#parser.next();
        if (request === undefined) break;
        this.#held = undefined;
        this.#isHeldRefused = false;
        this.#dispatchOrRefuse(request);
        if (this.order.waitsForTurn) this.#waitForTurn();
      }
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      this.replyError(`ERR Protocol error: ${oneLine(error.message)}`);
      this.closeAfterReplies();
    } finally {
      this.order.startGathered();
      this.#taking = false;
    }
    if (this.#transaction.active) this.#transaction.ownQueue();
    else if (this.blocked !== undefined) this.#parser.ownRest();
    this.#regulate();
    if (this.#state.stage === Stage.ended) this.#endInput();
  };

  /** Nothing is in flight, and nothing but its user's rights stands between a read and its reply. */
  #readsAtOnce(): boolean {
    if (this.#replies.head !== undefined || this.#lease !== 'held' || this.isLoading || !this.authenticated)
      return false;
    if (!this.#mayTake() || this.order.waitsForTurn || this.#isHeldRefused) return false;
    if (this.#transaction.active || this.isSilent || this.isListening || this.tracked !== undefined) return false;
    return this.door.monitors.size === 0 && this.door.clients.pauseMode === 'none';
  }

  /** Answers the reads at the front of the input (read-run.ts). */
  #answerReads(): void {
    const { reads, turn } = this.#host;
    this.#held ??= this.#parser.next();
    while (this.#addReads()) {
      reads.answer();
      if (turn.isSpent) this.#waitForTurn();
      if (this.#held !== undefined || !this.#mayTake()) return;
      this.#held = this.#parser.next();
    }
  }

  offerReads(lease: LeaseState): void {
    const { reads } = this.#host;
    if (reads.isFull) reads.answer();
    this.#lease = lease;
    if (this.#held !== undefined || !this.#readsAtOnce()) return;
    this.#held = this.#parser.nextAtHand();
    this.#addReads();
  }

  /** Adds the request that is held to the run, and the reads behind it. False when it is none for a run. */
  #addReads(): boolean {
    const parser = this.#parser;
    // A pipeline that will mostly be forwarded stays together, and so do its replies.
    if (this.#held === undefined || (parser.heldBytes > 0 && this.#isSpread()) || !this.#addRead(this.#held))
      return false;
    this.#held = undefined;
    while (!this.#host.reads.isFull) {
      const { position } = parser;
      const request = parser.nextAtHand();
      if (request !== undefined && this.#addRead(request)) continue;
      parser.goBackTo(position);
      break;
    }
    return true;
  }

  #isSpread(): boolean {
    return this.kind === 'single' && this.physicalDatabase === 0 && this.door.topology.view().nodes.length > 1;
  }

  #addRead(request: Request): boolean {
    const command = this.door.table.find(request);
    if (command?.isPlainRead !== true || !command.arityFits(request.count)) return false;
    if (this.#denialOf(command, request) !== null) return false;
    return this.#host.reads.add(this, command, request, this.#parser.position);
  }

  readsAnswered(count: number, last: Command, bytes: number): void {
    this.#count(count);
    this.lastCommand = last.fullName;
    this.#sent(bytes);
  }

  takeBack(request: Request, position: number, isRefused: boolean): void {
    this.#held = request;
    this.#isHeldRefused = isRefused;
    this.#parser.goBackTo(position);
  }

  goOn(): void {
    this.#hasJoined = false;
    const isAtRest = this.#held === undefined && this.#state.flow === Flow.free && this.#share.state === 'free';
    // Without input, `next` only lets go of the last chunk.
    if (isAtRest && this.#parser.heldBytes === 0) this.#parser.next();
    else this.#take();
  }

  #endInput(): void {
    if (this.blocked !== undefined) this.#abandonWait();
    else if (!this.#state.isPaused) this.#state.advanceTo(Stage.closing);
  }

  #mayTake(): boolean {
    return (
      !this.#isHeld() && this.blocked === undefined && !this.#state.isClosing && !this.#isFull() && !this.#waitsForTurn
    );
  }

  #isHeld(): boolean {
    return this.#heldBy !== undefined || this.order.isClosed || this.#lease === 'renewing';
  }

  #waitForTurn(): void {
    if (this.#waitsForTurn) return;
    this.#waitsForTurn = true;
    this.#host.turn.wait(this);
  }

  nextTurn(): void {
    this.#waitsForTurn = false;
    this.#take();
  }

  #isFull(): boolean {
    return (
      this.#replies.answers >= IN_FLIGHT_MAX.value ||
      this.#replies.bytes >= IN_FLIGHT_BYTES_MAX.value ||
      this.awaitsClient
    );
  }

  /** It has to read its replies first; `drain` tells when it has. */
  get awaitsClient(): boolean {
    return this.#socket.writableLength > UNSENT_BYTES_MAX.value && this.#socket.writableNeedDrain;
  }

  /** It is the client's turn. The reads of one that is behind stay in flight until `drain` (order/lane.ts), however little is left to send. */
  get isIdle(): boolean {
    if (this.isListening || this.blocked !== undefined) return false;
    return this.inFlightCount === 0 || this.#socket.writableNeedDrain;
  }

  /** Back-pressure: the socket is not read while the node is behind. Who has not logged in gets no buffer either. */
  #regulate(): void {
    const state = this.#state;
    const isPaused = (this.#isHeld() && this.blocked === undefined) || this.#waitsForTurn || this.#isFull();
    const awaitsClient = isPaused && this.awaitsClient;
    const wasReading = state.readsSocket;
    state.flow = flowOf(isPaused, awaitsClient && this.authenticated, this.#fitsWindow(awaitsClient));
    if (state.readsSocket === wasReading) return;
    if (state.readsSocket) this.#socket.resume();
    else this.#socket.pause();
  }

  /** Others are not made to wait for a connection that may itself wait for ever. */
  #fitsWindow(awaitsClient: boolean): boolean {
    const { window } = this.#host.memory;
    const parser = this.#parser;
    // Until EXEC, a transaction is like one request that is still arriving.
    const arrived_bytes = parser.heldBytes + this.#transaction.queuedBytes;
    if (this.blocked === undefined && !parser.isStranger && !this.#state.isClosed && !awaitsClient)
      return window.mayRead(this.#share, this.#unansweredBytes(), arrived_bytes, parser.missingBytes);
    window.leave(this.#share);
    return true;
  }

  #dispatchOrRefuse(request: Request): void {
    try {
      this.#dispatch(request);
    } catch (error) {
      const text = clientErrorText(error);
      if (text === undefined) throw error;
      this.#admission.refuse(text);
    }
  }

  #dispatch(request: Request): void {
    const command = this.#admission.admit(request, this.#lease === 'held');
    if (command === undefined) {
      this.#count();
      return;
    }
    const isQueued = this.#transaction.active && command.kind !== CommandKind.control;
    const effect = isQueued ? Effect.none : this.#dispatcher.effectOf(command, request);
    if (this.#admission.isPaused(command)) this.#heldBy = 'pause';
    else if (!this.order.mayStart(effect)) this.#heldBy = 'order';
    if (this.#heldBy !== undefined) {
      this.#held = request;
      return;
    }
    this.#count();
    command.calls += 1;
    this.lastCommand = command.fullName;
    if (isQueued) {
      this.#host.memory.noteTraffic(queuedHeapBytes(request));
      this.#transaction.queue(command, request);
    } else {
      this.#dispatcher.perform(command, request, effect);
      if (this.#replies.lastAnswer?.done === false) this.order.started(effect);
      this.observe(command, request);
    }
    if (this.tracked !== undefined && !this.#transaction.active && command.parent?.fullName !== 'client')
      this.tracked.isException = false;
    if (this.#skipReplies > 0) this.#skipReplies -= 1;
  }

  #count(commands = 1): void {
    this.commandCount += commands;
    this.door.statistics.noteCommands(this.database, commands);
  }

  observe(command: ConnectionCommand, request: Request): void {
    const { monitors, tracking, acl } = this.door;
    if (monitors.size > 0 && !command.spec.flags.includes('admin')) {
      const line = monitorLine(this, command, request);
      for (const monitor of monitors) {
        const permissions = acl.permissionsOf(monitor.user);
        if (permissions === null || permissions?.mayObserve(command, request, this.database)) monitor.push(line);
      }
    }
    // As in Redis, the messages of a script or transaction reach their own sender behind its reply. Nor does a message
    // pass a reply that only waits for a subscription before it.
    if (this.isListening && (command.isScript || command.isPublish || this.order.isSubscribing))
      this.#replies.pushesBehind = this.#replies.tail;
    if (this.tracked === undefined) return;
    // So do the invalidations of a write. One that overtook a value would leave it in the client's cache for good.
    if ((command.isReadOnly || command.isWrite) && this.blocked === undefined)
      this.#replies.pushesBehind = this.#replies.tail;
    tracking.note(this.tracked, command, request);
  }

  stopTracking(): void {
    if (this.tracked !== undefined) this.door.tracking.remove(this.tracked);
    this.tracked = undefined;
  }

  /** Ends all that other parts of the door keep for it. */
  #detach(): void {
    this.#transaction.reset();
    this.#subscriptions?.leaveAll();
    this.stopTracking();
    this.door.monitors.delete(this);
  }

  refusalOf(command: ConnectionCommand, request: Request): string | undefined {
    const denial = this.#denialOf(command, request);
    if (denial === null) return this.#writesToStandby(command) ? ErrorText.readOnly : undefined;
    this.noteDenial(denial.reason, denial.object);
    return refusalText(denial);
  }

  #denialOf(command: ConnectionCommand, request: Request): Denial | ExplainedDenial | null {
    const { permissions } = this.#authentication;
    return permissions === null
      ? null
      : permissions.checkIn(this.database, this.door.executor.databases, command, request);
  }

  /** A script is refused only when it calls a write. */
  #writesToStandby({ isWrite, isScript }: Command): boolean {
    return isWrite && this.door.phase.isReadOnly && !isScript;
  }

  phaseChanged(isDemoted: boolean): void {
    if (this.blocked !== undefined && this.#writesToStandby(this.blocked.command))
      this.blocked.fail(ErrorText.readOnly);
    // Publishers go to the new primary, and nothing else would tell a subscriber.
    if (isDemoted && this.isListening) this.missedMessage();
  }

  /** The node has learned what it needs for this connection's port. */
  portOpened(): void {
    this.isLoading = false;
    this.door.clients.completeId(this);
    this.#beNobody();
    if (this.#admission.hasMissedContext) this.closeAfterReplies();
  }

  block(command: ConnectionCommand, sent: Request, slot: number, reply: PendingReply): void {
    const request = sent.owned();
    this.#blockedIn = this.physicalDatabase;
    this.blocked = new BlockedCommand(this, command, request, slot, (bytes) => {
      this.blocked = undefined;
      this.lastActive_ms = this.door.clock.wall_ms();
      if (bytes.length === 0) this.#state.advanceTo(Stage.closing);
      if (bytes === SWAPPED) this.#blockAgain(command, request, reply);
      else reply.finishWith(bytes);
    });
    this.noteKept(this.blocked.keptBytes);
    this.blocked.wake();
  }

  databasesSwapped(): void {
    if (this.#blockedIn !== this.physicalDatabase) this.blocked?.interrupt(SWAPPED);
  }

  #blockAgain(command: ConnectionCommand, request: Request, reply: PendingReply): void {
    const slot = commonSlot(command, request, this.physicalDatabase);
    const refusal = slot === CROSS_SLOT ? crossSlotText(this) : this.refusalOf(command, request);
    if (this.#state.stage !== Stage.open) reply.finishWith(Constant.empty);
    else if (refusal !== undefined) reply.finishError(refusal);
    else this.block(command, request, slot, reply);
  }

  /** Closes without a reply unless an element was taken already: clients send such a command again when they reconnect. */
  #abandonWait(): void {
    this.blocked?.interrupt(Constant.empty);
  }

  withRights(command: ConnectionCommand, request: Request): Request {
    return this.#authentication.withRights(command, request);
  }

  answerInto(command: ConnectionCommand, request: Request, writer: ReplyWriter): void {
    this.#dispatcher.answerInto(command, request, writer);
  }

  startInto(command: ConnectionCommand, request: Request, reply: PendingReply): void {
    this.#dispatcher.startInto(command, request, reply);
  }

  // --- replies

  /** Takes the next place in the order of replies. */
  newReply(weight: number): PendingReply {
    const reply = new PendingReply(this);
    reply.weight = weight;
    this.append(reply);
    return reply;
  }

  append(reply: PendingReply): void {
    reply.silent = this.isSilent;
    this.#replies.append(reply);
  }

  get isSilent(): boolean {
    return this.replyMode === 'off' || this.#skipReplies > 0;
  }

  /** CLIENT REPLY SKIP: this command and the next are silent. */
  skipNext(): void {
    this.#skipReplies = 2;
  }

  replyBytes(bytes: Buffer): void {
    this.newReply(0).finishWith(bytes);
  }

  replyError(text: string): void {
    this.newReply(0).finishError(oneLine(text));
  }

  replyReady(reply: PendingReply): void {
    if (this.#taking || this.flushPending || this.#replies.head !== reply) return;
    this.flushPending = true;
    this.#host.flushLater(this);
  }

  push(bytes: Buffer): void {
    this.replyReady(this.#queue(new Push(this, bytes, true)));
  }

  prepare(bytes: Buffer): Push {
    return this.#queue(new Push(this, bytes, false));
  }

  #queue(pushed: Push): Push {
    // Its user may have lost the right to hear it, and it closes only when its queue is empty.
    if (this.#state.isClosing) return pushed;
    this.#replies.push(pushed);
    if (this.#replies.head?.done === false) this.#limitOutput(this.#replies.pushedBytes);
    return pushed;
  }

  lostPrepared(): void {
    if (!this.#state.isClosing) this.missedMessage();
    this.destroy();
  }

  pushBehind(reply: PendingReply): void {
    this.#replies.pushesBehind = reply;
  }

  missedMessage(): void {
    this.door.logger.warn({ client: this.remote }, 'redis: a subscriber was closed, it may have missed a message');
    this.#subscriptions?.leaveAll();
    this.#state.advanceTo(Stage.closing);
    // Not at once: this may be the middle of another client's command.
    this.door.clock.endOfTurn(() => this.closeAfterReplies());
  }

  get subscriptions(): Subscriptions {
    this.#subscriptions ??= new Subscriptions(this.door.pubsub, this, (bytes) => this.noteKept(bytes));
    return this.#subscriptions;
  }

  get isListening(): boolean {
    return this.#subscriptions !== undefined && !this.#subscriptions.isEmpty;
  }

  #getsMessages(): boolean {
    return this.isListening || (this.door.monitors.size > 0 && this.door.monitors.has(this));
  }

  flush(): void {
    if (this.#write()) this.#take();
  }

  /** Writes the replies that are due. True when that may let further requests be taken. */
  #write(): boolean {
    this.flushPending = false;
    const replies = this.#replies;
    if (replies.head?.done !== true || this.#state.isClosed) {
      this.#endIfDue();
      return false;
    }
    if (this.#getsMessages() && this.door.lease.state !== 'held') return false;
    const output = this.#host.output;
    const statistics = this.door.statistics;
    output.begin(this.link);
    const hasFailedOver = replies.drainInto(output, statistics, this.door.configuration.closesAtFailover);
    if (!this.#sent(output.end())) return false;
    if (hasFailedOver) {
      this.#onClose();
      this.#socket.end(() => this.#socket.destroy());
      return false;
    }
    this.#endIfDue();
    const wasHeld = this.#isHeld();
    if (replies.answers === 0) {
      this.order.allAnswered();
      if (this.#heldBy === 'order') this.#heldBy = undefined;
    }
    return this.#state.isPaused || this.#share.state !== 'free' || (wasHeld && !this.#isHeld());
  }

  /** Counts what the socket was given. False when the client has been closed for leaving too much unread. */
  #sent(bytes: number): boolean {
    const { statistics } = this.door;
    this.bytesOut += bytes;
    this.#host.memory.noteTraffic(bytes);
    statistics.bytesOut += bytes;
    statistics.writesProcessed += 1;
    const unsentBytes = this.#socket.writableLength;
    // The wait for the client begins now, however long these replies have taken.
    if (unsentBytes > 0 && unsentBytes <= bytes) this.lastActive_ms = this.door.clock.wall_ms();
    return this.#limitOutput(unsentBytes);
  }

  #limitOutput(unsentBytes: number): boolean {
    const { statistics, configuration } = this.door;
    const limit = this.isListening ? configuration.outputLimits.pubsub : configuration.outputLimits.normal;
    if ((limit.hard_bytes === 0 || unsentBytes <= limit.hard_bytes) && !this.#staysAbove(limit, unsentBytes))
      return true;
    statistics.outputLimitDisconnections += 1;
    this.destroy();
    return false;
  }

  #staysAbove({ soft_bytes, soft_s }: OutputLimit, unsentBytes: number): boolean {
    if (soft_bytes === 0 || unsentBytes <= soft_bytes) {
      this.#aboveSoftLimitSince_ms = undefined;
      return false;
    }
    const now_ms = this.door.clock.monotonic_ms();
    this.#aboveSoftLimitSince_ms ??= now_ms;
    return now_ms - this.#aboveSoftLimitSince_ms > soft_s * 1_000;
  }

  // --- state

  resume(): void {
    if (this.#heldBy !== 'pause') return;
    this.#heldBy = undefined;
    this.#take();
  }

  resetState(): void {
    this.#detach();
    this.database = 0;
    this.name = '';
    this.resp3 = false;
    this.readOnly = false;
    this.noEvict = false;
    this.noTouch = false;
    this.replyMode = 'on';
    this.order.isAcrossTablets = undefined;
    this.#beNobody();
  }

  // --- users

  becomeUser(name: string): void {
    const exists = this.#authentication.logIn(name);
    this.#authenticationChanged();
    if (!exists) this.closeAfterReplies();
  }

  /** Roles have changed. A user who is gone, or forbidden from here, has nothing left to do here. */
  accessChanged(): void {
    if (!this.authenticated || this.isLoading) {
      this.#beNobody();
      return;
    }
    this.order.hurry();
    const authentication = this.#authentication;
    if (!authentication.refresh() || this.#subscriptions?.areAllowed(authentication.permissions) === false)
      this.closeAfterReplies();
    const monitor = this.door.monitors.has(this) ? this.door.table.byName('monitor') : undefined;
    if (monitor && this.#denialOf(monitor, Request.of('MONITOR'))) this.closeAfterReplies();
    const { blocked } = this;
    const denial = blocked && this.#denialOf(blocked.command, blocked.request);
    if (denial) blocked?.fail(refusalText(denial));
    this.#updateTracking();
  }

  #updateTracking(): void {
    if (this.tracked !== undefined) this.door.tracking.setSight(this.tracked, this.sight);
  }

  /** The lease is back, or has been missing for too long. Messages that were kept back may not be for this user any more. */
  leaseChanged(): void {
    if (this.#getsMessages() && (this.#state.isClosing || this.door.lease.state === 'lost')) this.destroy();
    else this.#take();
  }

  #beNobody(): void {
    this.#authentication.reset(this.isLoading);
    this.#authenticationChanged();
  }

  #authenticationChanged(): void {
    this.#parser.isStranger = !this.authenticated;
    this.#updateTracking();
    if (this.authenticated) this.#host.lobby.leave(this);
    else {
      this.#host.lobby.enter(this, this.remoteHost);
      this.#host.awaitLogin();
    }
  }

  noteDenial(reason: AclLogEntry['reason'], object: string, user = this.user): void {
    const context = this.#transaction.active ? 'multi' : 'toplevel';
    const client = clientLine(this, this.door.clock.wall_ms());
    this.door.acl.log.add({ reason, context, object, username: user, client });
  }

  // --- closing

  closeAfterReplies(): void {
    this.#state.advanceTo(Stage.closing);
    this.#abandonWait();
    if (!this.#taking) this.flush();
  }

  #endIfDue(): void {
    if (this.#state.stage === Stage.closing && this.#replies.head === undefined)
      this.#socket.end(() => this.#socket.destroy());
  }

  destroy(): void {
    this.#state.advanceTo(Stage.closing);
    this.#socket.destroy();
    this.#abandonWait();
  }

  #onClose(): void {
    if (this.#state.isClosed) return;
    this.#state.advanceTo(Stage.closed);
    this.#abandonWait();
    this.#detach();
    this.#host.lobby.leave(this);
    this.#host.memory.window.leave(this.#share);
    this.#host.closed(this);
    this.order.clientLeft();
  }
}
