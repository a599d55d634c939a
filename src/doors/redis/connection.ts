/**
 * One client connection: takes requests off its bytes, sends each on its way, and writes the replies in the order of the
 * requests.
 *
 * Invariants:
 * 1. Replies leave in the order of their requests, whatever order they are finished in.
 * 2. At most IN_FLIGHT_MAX requests and IN_FLIGHT_BYTES_MAX bytes of them are unanswered; past that the socket is paused.
 * 3. When the door has done enough in this turn of the event loop, no request is taken until the next one.
 * 4. While `#holds` is above zero (WATCH under way, CLIENT PAUSE) no request is taken, so what follows sees its effect.
 * 5. Nor is one taken behind a blocking command, but the socket is still read, to notice a client that leaves.
 */

import type { Socket } from 'node:net';
import type { Lobby } from '../../base/lobby.ts';
import type { Role } from '../../cluster/access/role.ts';
import { RESTORING_TEXT } from '../../cluster/backup/records.ts';
import type { ClientMemory } from '../common/client-memory.ts';
import { DEFAULT_REDIS_USER } from './acl/acl.ts';
import type { AclLogEntry } from './acl/acl-log.ts';
import type { Denial, Permissions } from './acl/permissions.ts';
import { BlockedCommand } from './blocking/blocked-command.ts';
import { type Command, CommandKind } from './command-table.ts';
import { clientLine } from './commands/client-line.ts';
import type { ClientConnection, DoorServices, PortKind, ReplyMode } from './connection-view.ts';
import { arityText, clientErrorText, ErrorText, oneLine, unknownCommandText, unknownSubcommandText } from './errors.ts';
import { startSplit } from './fan-out.ts';
import { infoText } from './info.ts';
import { monitorLine } from './monitor-line.ts';
import type { TrackedClient } from './notifications/tracking.ts';
import { CommandOperation, WhenElsewhere } from './operation.ts';
import type { OutputAssembler } from './output.ts';
import { PendingReply, type ReplyOwner } from './pending-reply.ts';
import type { Listener } from './pubsub/listeners.ts';
import { Subscriptions } from './pubsub/subscriptions.ts';
import { Constant, ReplyForm, type ReplyWriter } from './reply-writer.ts';
import { Request } from './request.ts';
import { ProtocolError, RespParser } from './resp-parser.ts';
import { CROSS_SLOT, commonSlot, hasKeysIn } from './routing.ts';
import { type TransactionContext, TransactionState } from './transaction-state.ts';
import type { TurnBudget, Waiter } from './turn-budget.ts';

type ConnectionCommand = Command<ClientConnection>;

/** A command becomes one log entry, which has to fit into one frame between nodes (1 GiB): the largest value, and its key. */
const REQUEST_BYTES_MAX = 513 * 1_048_576;
/** How the first line of an HTTP request with a body begins, and a line of each. */
const HTTP_WORDS = ['POST', 'HOST:'];
const HTTP_WORD_MAX = 5;
export const IN_FLIGHT_MAX = 16_384;
export const IN_FLIGHT_BYTES_MAX = 64 * 1_048_576;

/** Ends a wait that is to go on in another physical database. */
const SWAPPED = Buffer.from('-SWAPPED\r\n');

/** What all connections of a door share. */
export interface ConnectionContext {
  readonly door: DoorServices;
  readonly lobby: Lobby<Connection>;
  readonly memory: ClientMemory;
  readonly output: OutputAssembler;
  readonly turn: TurnBudget;
  /** For replies of commands that this node answers itself. */
  readonly writer: ReplyWriter;
  /** Asks for `connection.flush()` at the end of this turn. */
  flushLater(connection: Connection): void;
  closed(connection: Connection): void;
}

/** What a client of RESP2 may send while it listens: it could not tell other answers from messages. */
const WHILE_LISTENING = new Set(
  'subscribe unsubscribe psubscribe punsubscribe ssubscribe sunsubscribe ping quit reset'.split(' '),
);

function notWhileListeningText(name: string): string {
  return `ERR Can't execute '${name}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context`;
}

export class Connection implements TransactionContext, ReplyOwner, Waiter, Listener {
  readonly id: number;
  readonly requester = this;
  readonly kind: PortKind;
  readonly door: DoorServices;
  readonly remote: string;
  readonly remoteHost: string;
  readonly local: string;
  readonly created_ms: number;
  name = '';
  libraryName = '';
  libraryVersion = '';
  resp3 = false;
  database = 0;
  tracked: TrackedClient | undefined;
  fence: TransactionContext['fence'] = 'none';
  readOnly = false;
  authenticated = false;
  /** Since when it has been expected to log in; never where it need not. */
  strangerSince_ms = Number.POSITIVE_INFINITY;
  isLoading = true;
  isRestoring = false;
  user: string = DEFAULT_REDIS_USER;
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
  /** As it was at the log-in; the default user may have none. */
  #role: Role | undefined;
  /** Null: whatever there is. */
  #permissions: Permissions | null = null;
  /** Undefined as long as it has never listened to anything. */
  #subscriptions: Subscriptions | undefined;
  /** Still in the queue: what is pushed goes behind it. */
  #pushesBehind: PendingReply | undefined;
  #head: PendingReply | undefined;
  #tail: PendingReply | undefined;
  #inFlight = 0;
  #inFlightBytes = 0;
  #holds = 0;
  /** A request that CLIENT PAUSE or the fence has held back, until it is taken. */
  #held: Request | undefined;
  #isHeldByPause = false;
  #isHeldByFence = false;
  #paused = false;
  #waitsForTurn = false;
  /** The client has closed its side. */
  #ended = false;
  /** Set while input is taken: replies are written when it is over. */
  #taking = false;
  /** The physical database of the blocking command. */
  #blockedIn = 0;
  #skipReplies = 0;
  #closing = false;
  /** What was refused while the node started, and later commands of the client may count on. */
  #missedTransaction = false;
  #missedSelect = false;
  #closed = false;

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
    this.#beNobody();
    this.#transaction = new TransactionState(this);
    socket.setNoDelay(true);
    socket.on('data', (chunk: Buffer) => this.#onData(chunk));
    socket.on('end', () => this.#onEnd());
    socket.on('error', () => this.destroy());
    socket.on('close', () => this.#onClose());
    socket.on('drain', () => this.#take());
  }

  get physicalDatabase(): number {
    return this.door.executor.databases.physicalOf(this.database);
  }

  get noLoopId(): number {
    return this.tracked?.options.noLoop ? this.id : 0;
  }

  get queuedCount(): number {
    return this.#transaction.queuedCount;
  }

  get watchedCount(): number {
    return this.#transaction.watchedCount;
  }

  get inFlightCount(): number {
    return this.#inFlight;
  }

  get inputBytes(): number {
    return this.#parser.heldBytes;
  }

  get outputBytes(): number {
    return this.#socket.writableLength;
  }

  get bufferedBytes(): number {
    return this.inputBytes + this.#transaction.queuedBytes + this.#inFlightBytes + this.outputBytes;
  }

  evict(reason: string): void {
    if (this.#inFlight === 0) this.#socket.write(`-OOM ${reason}\r\n`);
    this.destroy();
  }

  // --- input

  #onData(chunk: Buffer): void {
    if (this.#closing) return;
    this.bytesIn += chunk.length;
    this.lastActive_ms = this.door.clock.wall_ms();
    const statistics = this.door.statistics;
    statistics.bytesIn += chunk.length;
    statistics.readsProcessed += 1;
    this.#host.memory.noteTraffic(chunk.length);
    this.#parser.push(chunk);
    if (this.#parser.heldBytes > this.door.configuration.queryBytes_max) {
      this.destroy();
      return;
    }
    this.#take();
  }

  /** It may be told while requests that have arrived still wait to be taken. */
  #onEnd(): void {
    this.#ended = true;
    this.#take();
  }

  /** Takes requests while there are any and the limits allow. */
  #take(): void {
    if (this.#taking || this.#closed) return;
    this.#taking = true;
    if (this.#host.turn.isSpent) this.#waitForTurn();
    try {
      while (this.#mayTake()) {
        const request = this.#held ?? this.#parser.next();
        if (request === undefined) break;
        this.#held = undefined;
        this.#dispatchOrRefuse(request);
        if (this.#host.turn.isSpent) this.#waitForTurn();
      }
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      this.replyError(`ERR Protocol error: ${oneLine(error.message)}`);
      this.closeAfterReplies();
    } finally {
      this.#taking = false;
    }
    this.#regulate();
    if (this.#ended) this.#endInput();
    this.flush();
  }

  #endInput(): void {
    if (this.blocked !== undefined) this.#abandonWait();
    else if (!this.#paused) this.#closing = true;
  }

  #mayTake(): boolean {
    return this.#holds === 0 && this.blocked === undefined && !this.#closing && !this.#isFull() && !this.#waitsForTurn;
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
      this.#inFlight >= IN_FLIGHT_MAX ||
      this.#inFlightBytes >= IN_FLIGHT_BYTES_MAX ||
      this.#socket.writableLength > this.#socket.writableHighWaterMark * 64
    );
  }

  /** Back-pressure: reads from the socket only while requests are being taken. */
  #regulate(): void {
    const stop = this.#holds > 0 || this.#waitsForTurn || this.#isFull();
    if (stop === this.#paused) return;
    this.#paused = stop;
    if (stop) this.#socket.pause();
    else this.#socket.resume();
  }

  #dispatchOrRefuse(request: Request): void {
    try {
      this.#dispatch(request);
    } catch (error) {
      const text = clientErrorText(error);
      if (text === undefined) throw error;
      this.#refuse(text);
    }
  }

  #dispatch(request: Request): void {
    const table = this.door.table;
    this.commandCount += 1;
    this.door.statistics.commandsProcessed += 1;
    let command = table.find(request);
    if (command === undefined) {
      if (request.length(0) <= HTTP_WORD_MAX && HTTP_WORDS.includes(request.word(0))) {
        this.#closeBrowser();
        return;
      }
      this.#refuse(unknownCommandText(request.string(0), request.rest(1).map(latin1)));
      return;
    }
    if (command.subcommands !== undefined && request.count >= 2) {
      const sub = command.subcommands.get(request.word(1));
      if (sub !== undefined) command = sub;
      else if (command.kind === CommandKind.container) {
        this.#refuse(unknownSubcommandText(request.string(1), command.spec.name));
        return;
      }
    }
    if (!command.arityFits(request.count)) {
      this.#refuseArity(command);
      return;
    }
    if (this.isLoading) {
      this.#answerWhileLoading(command);
      return;
    }
    if (!this.authenticated && command.needsAuth) {
      this.#refuse('NOAUTH Authentication required.');
      return;
    }
    const refusal = this.refusalOf(command, request);
    if (refusal !== undefined) {
      this.#refuse(refusal);
      return;
    }
    if (this.isListening && !this.resp3 && !WHILE_LISTENING.has(command.fullName)) {
      this.#refuse(notWhileListeningText(command.fullName));
      return;
    }
    this.#admit(command, request);
  }

  #admit(command: ConnectionCommand, request: Request): void {
    const isQueued = this.#transaction.active && command.kind !== CommandKind.control;
    this.#isHeldByPause = this.#isPausedFor(command);
    this.#isHeldByFence = !this.#isHeldByPause && !isQueued && this.#isFenced(command);
    if (this.#isHeldByPause || this.#isHeldByFence) {
      this.commandCount -= 1;
      this.door.statistics.commandsProcessed -= 1;
      this.#held = request;
      this.hold();
      return;
    }
    command.calls += 1;
    this.lastCommand = command.fullName;
    if (isQueued) this.#transaction.queue(command, request);
    else {
      const { fence } = this;
      this.#perform(command, request);
      if (this.#tail?.done !== false) this.fence = fence;
      else if (this.fence === 'none' && (command.isWrite || command.fullName === 'exec')) this.fence = 'messages';
      this.observe(command, request);
    }
    if (this.tracked !== undefined && !this.#transaction.active && command.parent?.fullName !== 'client')
      this.tracked.isException = false;
    if (this.#skipReplies > 0) this.#skipReplies -= 1;
  }

  #isFenced(command: ConnectionCommand): boolean {
    if (this.fence === 'none') return false;
    return this.fence === 'all' || command.isPublish || command.fullName === 'swapdb';
  }

  observe(command: ConnectionCommand, request: Request): void {
    const { monitors, tracking } = this.door;
    if (monitors.size > 0 && !command.spec.flags.includes('admin')) {
      const line = monitorLine(this, command, request);
      for (const monitor of monitors) monitor.push(line);
    }
    if (this.tracked === undefined) return;
    // An invalidation that overtook the value would leave it in the client's cache for good.
    if (command.isReadOnly && this.blocked === undefined) this.#pushesBehind = this.#tail;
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

  /** As in Redis: a page of some site has made a browser send commands here, in the body of an HTTP request. */
  #closeBrowser(): void {
    this.door.logger.warn({ client: this.remote }, 'redis: a connection was closed, it spoke HTTP');
    this.destroy();
  }

  refusalOf(command: ConnectionCommand, request: Request): string | undefined {
    const denial = this.#permissions === null ? null : this.#permissions.check(command, request);
    if (denial === null) return undefined;
    this.noteDenial(denial.reason, denial.object);
    return deniedText(denial);
  }

  /** Clients ask INFO whether they have to wait. It tells no more than that: nobody has logged in. */
  #answerWhileLoading(command: ConnectionCommand): void {
    if (command.fullName === 'info') this.replyBytes(bulkOf(infoText(this, ['persistence'], [])));
    else {
      const starting = this.door.topology.view().clusterId === '' ? ErrorText.noCluster : ErrorText.loading;
      this.replyError(this.isRestoring ? `LOADING ${RESTORING_TEXT}` : starting);
      const name = command.fullName;
      if (name === 'quit') this.closeAfterReplies();
      else if (name === 'select') this.#missedSelect = true;
      else if (name === 'multi' || name === 'watch') this.#missedTransaction = true;
      else if (name === 'exec' || name === 'discard') this.#missedTransaction = false;
    }
  }

  /** The node has learned what it needs for this connection's port. */
  portOpened(): void {
    this.isLoading = false;
    this.#beNobody();
    // The rest of a pipeline would run outside its transaction, or in the wrong database.
    if (this.#missedTransaction || this.#missedSelect) this.closeAfterReplies();
  }

  /** An error before the command is run: it also spoils a transaction under way. */
  #refuse(text: string): void {
    this.#transaction.spoil();
    this.replyError(text);
  }

  #refuseArity(command: ConnectionCommand): void {
    const text = arityText(command.fullName);
    if (command.fullName !== 'exec') {
      this.#refuse(text);
      return;
    }
    // An EXEC that is itself wrong ends the transaction, as in Redis.
    this.#transaction.reset();
    this.replyError(`EXECABORT Transaction discarded because of: ${text.slice('ERR '.length)}`);
  }

  #isPausedFor(command: ConnectionCommand): boolean {
    const mode = this.door.clients.pauseMode;
    if (mode === 'none' || command.fullName.startsWith('client|')) return false;
    return mode === 'all' || command.isWrite || command.fullName === 'exec';
  }

  #perform(command: ConnectionCommand, request: Request): void {
    if (command.kind === CommandKind.keyed && !command.startsIf?.(this, request)) this.#submit(command, request);
    else if (command.spec.start !== undefined) this.#start(command, request);
    else if (command.kind === CommandKind.here) this.#answer(command, request);
    else if (command.kind === CommandKind.refused) this.replyError(command.spec.refusal as string);
    else if (command.kind === CommandKind.control) this.#transaction.control(command, request);
    else this.replyError(arityText(command.fullName));
  }

  #submit(command: ConnectionCommand, request: Request): void {
    if (request.weight() > REQUEST_BYTES_MAX) {
      this.#refuse(
        `ERR the command has ${request.weight()} bytes, the limit is ${REQUEST_BYTES_MAX}; nothing was executed`,
      );
      return;
    }
    const isFree = command.isScript && this.physicalDatabase === 0 && !hasKeysIn(command, request);
    if (isFree) this.fence = 'all';
    const slot = isFree ? this.door.topology.ownSlot() : commonSlot(command, request, this.physicalDatabase);
    if (slot === CROSS_SLOT) {
      if (this.kind === 'single' && command.spec.split !== undefined) {
        startSplit(this, command, request, this.newReply(request.weight()));
      } else this.replyError(ErrorText.crossSlot);
      return;
    }
    if (command.mayBlock?.(request) === true) {
      this.#block(command, request, slot, this.newReply(request.weight()));
      return;
    }
    const sent = this.withRights(command, request);
    const operation = new CommandOperation(
      this,
      this.door.executor,
      sent === request ? command : this.door.table.internal('@ASUSER'),
      sent,
      slot,
      this.resp3,
      this.readOnly && command.isReadOnly && this.tracked === undefined && this.#isLedElsewhere(slot),
      this.kind === 'cluster' ? WhenElsewhere.redirect : WhenElsewhere.forward,
    );
    operation.weight = request.weight();
    this.#append(operation);
    operation.submit();
  }

  #block(command: ConnectionCommand, request: Request, slot: number, reply: PendingReply): void {
    this.#blockedIn = this.physicalDatabase;
    this.blocked = new BlockedCommand(this, command, request, slot, (bytes) => {
      this.blocked = undefined;
      this.lastActive_ms = this.door.clock.wall_ms();
      if (bytes.length === 0) this.#closing = true;
      if (bytes === SWAPPED) this.#blockAgain(command, request, reply);
      else reply.finishWith(bytes);
      // Not at once: this may be the middle of another client's command, whose reply is in the shared writer.
      if (!this.#taking) this.door.clock.endOfTurn(() => this.#take());
    });
    this.blocked.wake();
  }

  databasesSwapped(): void {
    if (this.#blockedIn !== this.physicalDatabase) this.blocked?.interrupt(SWAPPED);
  }

  #blockAgain(command: ConnectionCommand, request: Request, reply: PendingReply): void {
    const slot = commonSlot(command, request, this.physicalDatabase);
    const refusal = slot === CROSS_SLOT ? ErrorText.crossSlot : this.refusalOf(command, request);
    if (this.#closing || this.#ended) reply.finishWith(Constant.empty);
    else if (refusal !== undefined) reply.finishError(refusal);
    else this.#block(command, request, slot, reply);
  }

  /** Closes without a reply unless an element was taken already: clients send such a command again when they reconnect. */
  #abandonWait(): void {
    this.blocked?.interrupt(Constant.empty);
  }

  /** A script may run on another node, and what it does there is what its user may do. */
  withRights(command: ConnectionCommand, request: Request): Request {
    if (!command.isScript || this.#permissions === null) return request;
    return Request.from(['@ASUSER', Buffer.from(this.user, 'utf8'), ...request.rest(0)]);
  }

  /** The leader itself answers readers of replicas as it answers all others: with what is newest. */
  #isLedElsewhere(slot: number): boolean {
    const { topology } = this.door;
    return topology.tabletOf(slot)?.leader !== topology.view().self;
  }

  #answer(command: ConnectionCommand, request: Request): void {
    const writer = this.#host.writer;
    const reply = this.newReply(0);
    writer.begin(this.resp3);
    this.answerInto(command, request, writer);
    // Decided before the command may have changed it: CLIENT REPLY OFF is silent, ON is not.
    reply.silent = this.isSilent;
    if (writer.isEmpty) reply.finishWith(Constant.empty);
    else reply.finishFrom(writer);
  }

  /** Runs a command that this node answers itself and writes its reply, or its error. */
  answerInto(command: ConnectionCommand, request: Request, writer: ReplyWriter): void {
    const mark = writer.mark();
    try {
      command.spec.answer?.(this, request, writer);
    } catch (error) {
      const text = clientErrorText(error);
      if (text === undefined) throw error;
      writer.rewind(mark);
      writer.error(text);
    }
  }

  #start(command: ConnectionCommand, request: Request): void {
    const reply = this.newReply(request.weight());
    try {
      command.spec.start?.(this, request, reply);
    } catch (error) {
      const text = clientErrorText(error);
      if (text === undefined) throw error;
      reply.finishError(text);
    }
  }

  // --- replies

  /** Takes the next place in the order of replies. */
  newReply(weight: number): PendingReply {
    const reply = new PendingReply(this);
    reply.weight = weight;
    this.#append(reply);
    return reply;
  }

  #append(reply: PendingReply): void {
    reply.silent = this.isSilent;
    if (this.#tail === undefined) this.#head = reply;
    else this.#tail.next = reply;
    this.#tail = reply;
    this.#inFlight += 1;
    this.#inFlightBytes += reply.weight;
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
    if (this.#taking || this.flushPending || this.#head !== reply) return;
    this.flushPending = true;
    this.#host.flushLater(this);
  }

  push(bytes: Buffer): void {
    if (this.#closed) return;
    const pushed = new PendingReply(this);
    pushed.replyForm = ReplyForm.bytes;
    pushed.replyBuffer = bytes;
    pushed.done = true;
    const before = this.#pushesBehind;
    pushed.next = before === undefined ? this.#head : before.next;
    if (before === undefined) this.#head = pushed;
    else before.next = pushed;
    if (pushed.next === undefined) this.#tail = pushed;
    this.#pushesBehind = pushed;
    this.#inFlight += 1;
    this.replyReady(pushed);
  }

  pushBehind(reply: PendingReply): void {
    this.#pushesBehind = reply;
  }

  get subscriptions(): Subscriptions {
    this.#subscriptions ??= new Subscriptions(this.door.pubsub, this);
    return this.#subscriptions;
  }

  get isListening(): boolean {
    return this.#subscriptions !== undefined && !this.#subscriptions.isEmpty;
  }

  /** Writes the replies that are due. */
  flush(): void {
    this.flushPending = false;
    let reply = this.#head;
    if (reply?.done !== true || this.#closed) {
      this.#endIfDue();
      return;
    }
    const output = this.#host.output;
    const statistics = this.door.statistics;
    output.begin(this.#socket);
    while (reply?.done === true) {
      this.#inFlight -= 1;
      this.#inFlightBytes -= reply.weight;
      if (reply.replyForm === ReplyForm.bytes && reply.replyBuffer[0] === 0x2d) statistics.errorReplies += 1;
      if (!reply.silent) output.add(reply);
      if (reply === this.#pushesBehind) this.#pushesBehind = undefined;
      reply = reply.next;
    }
    this.#head = reply;
    if (reply === undefined) this.#allReplied();
    const bytes = output.end();
    this.bytesOut += bytes;
    this.#host.memory.noteTraffic(bytes);
    statistics.bytesOut += bytes;
    statistics.writesProcessed += 1;
    const { outputBytes_max, listenerOutputBytes_max } = this.door.configuration;
    const limit = this.isListening ? listenerOutputBytes_max : outputBytes_max;
    if (limit > 0 && this.#socket.writableLength > limit) {
      statistics.outputLimitDisconnections += 1;
      this.destroy();
      return;
    }
    this.#endIfDue();
    if (this.#paused) this.#take();
  }

  #allReplied(): void {
    this.#tail = undefined;
    this.fence = 'none';
    if (this.#isHeldByFence) this.#holds -= 1;
    this.#isHeldByFence = false;
  }

  // --- holding and closing

  /** Takes no more requests until `release`. */
  hold(): void {
    this.#holds += 1;
  }

  holdBehind(reply: PendingReply): boolean {
    if (this.#tail !== reply) return false;
    this.hold();
    return true;
  }

  release(): void {
    this.#holds -= 1;
    if (!this.#taking) this.#take();
  }

  resume(): void {
    if (!this.#isHeldByPause) return;
    this.#isHeldByPause = false;
    this.release();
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
    this.#beNobody();
  }

  // --- users

  becomeUser(name: string): void {
    this.user = name;
    this.authenticated = true;
    this.strangerSince_ms = Number.POSITIVE_INFINITY;
    this.#parser.isStranger = false;
    this.#host.lobby.leave(this);
    this.#role = this.door.acl.access.roles.get(name);
    const permissions = this.door.acl.permissionsOf(name);
    if (permissions === undefined) this.closeAfterReplies();
    else this.#permissions = permissions;
  }

  /** Roles have changed. A user who is gone has nothing left to do here. */
  accessChanged(): void {
    if (!this.authenticated || this.isLoading) {
      this.#beNobody();
      return;
    }
    const { acl } = this.door;
    const isRemoved = this.#role !== undefined && acl.access.isRemoved(this.#role);
    const permissions = isRemoved ? undefined : acl.permissionsOf(this.user);
    if (permissions === undefined || this.#subscriptions?.areAllowed(permissions) === false) this.closeAfterReplies();
    else this.#permissions = permissions;
    const monitor = this.door.monitors.has(this) ? this.door.table.byName('monitor') : undefined;
    if (monitor && this.#permissions?.check(monitor, Request.of('MONITOR'))) this.closeAfterReplies();
    const { blocked } = this;
    const denial = blocked && this.#permissions?.check(blocked.command, blocked.request);
    if (denial) blocked?.fail(deniedText(denial));
  }

  #beNobody(): void {
    this.user = DEFAULT_REDIS_USER;
    this.authenticated = this.door.acl.isOpen;
    this.#parser.isStranger = !this.authenticated;
    this.#role = undefined;
    if (this.authenticated) this.#host.lobby.leave(this);
    else this.#host.lobby.enter(this, this.remoteHost);
    if (this.authenticated || this.isLoading) this.strangerSince_ms = Number.POSITIVE_INFINITY;
    else this.strangerSince_ms = Math.min(this.strangerSince_ms, this.door.clock.monotonic_ms());
    this.#permissions = this.door.acl.permissionsOf(DEFAULT_REDIS_USER) ?? null;
  }

  noteDenial(reason: AclLogEntry['reason'], object: string, user = this.user): void {
    const context = this.#transaction.active ? 'multi' : 'toplevel';
    const client = clientLine(this, this.door.clock.wall_ms());
    this.door.acl.log.add({ reason, context, object, username: user, client });
  }

  closeAfterReplies(): void {
    this.#closing = true;
    this.#abandonWait();
    if (!this.#taking) this.flush();
  }

  #endIfDue(): void {
    if (this.#closing && this.#head === undefined && !this.#closed) this.#socket.end(() => this.#socket.destroy());
  }

  destroy(): void {
    this.#closing = true;
    this.#socket.destroy();
    this.#abandonWait();
  }

  #onClose(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#closing = true;
    this.#abandonWait();
    this.#detach();
    this.#host.lobby.leave(this);
    this.#host.closed(this);
  }
}

function deniedText({ reason, object }: Denial): string {
  if (reason === 'command') return `NOPERM this user has no permissions to run the '${object}' command`;
  if (reason === 'channel')
    return 'NOPERM this user has no permissions to access one of the channels used as arguments';
  return 'NOPERM this user has no permissions to access one of the keys used as arguments';
}

function bulkOf(text: string): Buffer {
  return Buffer.from(`$${text.length}\r\n${text}\r\n`, 'latin1');
}

function latin1(bytes: Buffer): string {
  return bytes.latin1Slice();
}

function bracketed(address: string | undefined): string {
  if (address === undefined) return '';
  return address.includes(':') ? `[${address}]` : address;
}
