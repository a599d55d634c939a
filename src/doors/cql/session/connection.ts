/**
 * One connection of a driver: takes frames off its bytes, does what they ask, and answers each on its stream, in whatever order the
 * answers come.
 *
 *   new -> (OPTIONS) -> STARTUP -> authenticating -> ready -> closed
 *                               \-> ready, where nobody has to say who they are
 *
 * Invariants:
 * 1. Every request gets one answer on its stream, or the connection is closed.
 * 2. At most REQUESTS_MAX requests are unanswered; past that the socket is paused.
 * 3. What is written within one turn of the event loop leaves with one write.
 * 4. The socket is read only while its requests fit into the node's window (common/request-window.ts).
 */

import type { Socket } from 'node:net';
import { originOf } from '../../../base/client-origin.ts';
import type { Link } from '../../../base/link/link.ts';
import { linkOf } from '../../../base/link/links.ts';
import { share_bytes } from '../../../base/memory-shares.ts';
import type { LoginRefusal } from '../../../cluster/access/access-control.ts';
import type { Login } from '../../../cluster/access/login-rules.ts';
import type { Role } from '../../../cluster/access/role.ts';
import { WELL_KNOWN_TEXT } from '../../../cluster/access/well-known-logins.ts';
import { localUserOf, loginAt } from '../../common/local-socket.ts';
import { WindowShare } from '../../common/request-window.ts';
import { CqlError, ErrorCode } from '../errors.ts';
import { CqlSyntaxError } from '../language/syntax-error.ts';
import { ByteReader, ProtocolError } from '../protocol/byte-reader.ts';
import { ByteWriter } from '../protocol/byte-writer.ts';
import { type Frame, FrameFlag, FrameParser, UnsupportedVersion, VERSION_MAX, writeFrame } from '../protocol/frames.ts';
import { Opcode, readBatch, readExecute, readPrepare, readQuery } from '../protocol/messages.ts';
import { encodeSegments } from '../protocol/segments.ts';
import type { SchemaChange } from '../schema/schema-change.ts';
import type { ClientView } from '../schema/system/context.ts';
import { Answer, type AnswerOwner, type Request } from './answer.ts';
import type { ConnectionContext } from './connection-context.ts';
import type { Requester, Statement } from './engine.ts';
import { errorClassOf } from './error-class.ts';
import { LongPages } from './long-pages.ts';
import { metadataId } from './metadata-id.ts';
import { writeError, writePrepared, writeSchemaChange } from './responses.ts';
import { withoutValues } from './without-values.ts';

const REQUESTS_MAX = 8_192;
/** Bytes that wait to be sent; past it no more requests are taken. */
const OUTPUT_BYTES_MAX = Math.min(64 * 1_024 * 1_024, share_bytes('cqlOutput'));
const STRANGER_OUTPUT_BYTES_MAX = 128 * 1_024;
/** What the schema has changed under is done again for about two seconds. */
const REPEATS_MAX = 100;
const REPEAT_DELAY_MS = 20;
const NO_PROXY = 'There is no acting for another user here; log in as that user';
const PASSWORD_AUTHENTICATOR = 'org.apache.cassandra.auth.PasswordAuthenticator';
export type EventType = 'TOPOLOGY_CHANGE' | 'STATUS_CHANGE' | 'SCHEMA_CHANGE';

export class Connection implements Requester, AnswerOwner {
  keyspace: string | null = null;
  user = '';
  version = VERSION_MAX;
  driver = '';
  driverVersion = '';
  readonly remote: string;
  readonly remotePort: number;
  /** Address that the client has connected to. */
  readonly local: string;
  /** Set while it is in the door's list of connections to flush. */
  flushPending = false;
  readonly #opened_ms: number;
  /** Requests since it was opened. */
  requestCount = 0;
  readonly longPages = new LongPages(() => this.#closed || this.#outputBytes() <= OUTPUT_BYTES_MAX);
  readonly #host: ConnectionContext<Connection>;
  readonly #socket: Socket;
  readonly #link: Link;
  readonly #parser = new FrameParser();
  readonly #out = new ByteWriter();
  readonly #events = new Set<EventType>();
  #state: 'new' | 'authenticating' | 'ready' = 'new';
  #login: Login | undefined;
  #requests = 0;
  /** Of those that are unanswered. */
  #requestBytes = 0;
  readonly #share = new WindowShare(() => this.#take());
  #paused = false;
  #isTaking = false;
  #closing = false;
  #closed = false;
  /** How often the request at hand was done before. */
  #attempts = 0;

  constructor(host: ConnectionContext<Connection>, socket: Socket) {
    this.#host = host;
    this.#socket = socket;
    this.remote = socket.remoteAddress ?? '';
    this.remotePort = socket.remotePort ?? 0;
    this.local = socket.localAddress ?? '';
    this.#opened_ms = host.clock.monotonic_ms();
    this.#parser.isStranger = true;
    if (host.access.isRequired) host.lobby.enter(this, this.remote);
    socket.setNoDelay(true);
    this.#link = linkOf(socket);
    socket.on('data', (chunk: Buffer) => this.#onData(chunk));
    socket.on('error', () => this.destroy());
    socket.on('close', () => this.#onClose());
    socket.on('drain', () => {
      this.longPages.admit();
      this.#take();
    });
  }

  /** For `system_views.clients`. */
  get view(): ClientView {
    const { encryption } = this.#link;
    return {
      address: this.remote,
      port: this.remotePort,
      driverName: this.driver === '' ? undefined : this.driver,
      driverVersion: this.driverVersion === '' ? undefined : this.driverVersion,
      protocolVersion: this.version,
      requestCount: this.requestCount,
      user: this.user === '' ? undefined : this.user,
      tlsProtocol: encryption?.protocol,
      tlsCipher: encryption?.cipher,
    };
  }

  get requests(): number {
    return this.#requests;
  }

  /** Closes it when it has had so much time to start up, log-in included, and has not. True while that is undecided. */
  closeUnlessStarted(patience_ms: number): boolean {
    if (this.#state === 'ready') return false;
    if (this.#host.clock.monotonic_ms() - this.#opened_ms < patience_ms) return true;
    this.destroy();
    return false;
  }

  /** Roles have changed. Rights go by name, so a session of a removed user would have those of the next one. */
  accessChanged(): void {
    const { access } = this.#host;
    const login = this.#login;
    if (login === undefined ? this.#state === 'ready' && access.isRequired : access.hasEnded(login))
      this.closeAfterReplies();
  }

  isRegistered(event: EventType): boolean {
    return this.#state === 'ready' && this.#events.has(event);
  }

  // --- input

  #onData(chunk: Buffer): void {
    if (this.#closing) return;
    this.#host.statistics.bytesIn += chunk.length;
    this.#host.memory.noteTraffic(chunk.length);
    this.#parser.push(chunk);
    this.#take();
  }

  /** What `isHeld` kept back may be taken. */
  goOn(): void {
    this.#take();
  }

  #outputBytes(): number {
    return this.#socket.writableLength + this.#out.length;
  }

  #isFull(): boolean {
    const output_bytes = this.#outputBytes();
    // One password at a time.
    if (this.#state !== 'ready') return this.#requests > 0 || output_bytes > STRANGER_OUTPUT_BYTES_MAX;
    return this.#requests >= REQUESTS_MAX || output_bytes > OUTPUT_BYTES_MAX || this.longPages.isFull;
  }

  /** Does what was asked, as far as there is room for answers. What is answered at once calls it again: the loop goes on then. */
  #take(): void {
    if (this.#isTaking) return;
    this.#isTaking = true;
    // All frames have arrived by now, so one look at the leases serves them all.
    const isHeld = this.#host.isHeld();
    if (!isHeld) this.#host.inBatch(this.#takeFrames);
    this.#isTaking = false;
    const stop = !this.#fitsWindow() || isHeld || this.#isFull();
    if (stop !== this.#paused) {
      this.#paused = stop;
      if (stop) this.#socket.pause();
      else this.#socket.resume();
    }
  }

  /** Others are not made to wait for a client that does not read its answers. */
  #fitsWindow(): boolean {
    const { window } = this.#host.memory;
    const parser = this.#parser;
    if (!parser.isStranger && !this.#closing && this.#outputBytes() <= OUTPUT_BYTES_MAX)
      return window.mayRead(this.#share, this.#requestBytes, parser.heldBytes, parser.missingBytes);
    window.leave(this.#share);
    return true;
  }

  readonly #takeFrames = (): void => {
    const whyClosed = this.#host.whyClosed();
    try {
      while (!this.#closing && !this.#isFull()) {
        const frame = this.#parser.next();
        if (frame === undefined) break;
        this.#dispatch(frame, whyClosed);
      }
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      // Where the next frame would begin is not known any more.
      const stream = error instanceof UnsupportedVersion ? error.stream : 0;
      if (error instanceof UnsupportedVersion && this.#state === 'new') this.version = VERSION_MAX;
      this.#respondError(stream, new CqlError(ErrorCode.protocolError, error.message));
      this.closeAfterReplies();
    }
  };

  #dispatch(frame: Frame, whyClosed: string): void {
    const { stream, opcode } = frame;
    this.#host.statistics.requests += 1;
    this.requestCount += 1;
    if (this.#state === 'new') this.version = frame.version;
    try {
      if (frame.version !== this.version) {
        throw new ProtocolError(
          `Invalid message version. Got ${frame.version}/v${frame.version} but previous messages on this connection had version ${this.version}/v${this.version}`,
        );
      }
      if (whyClosed !== '') throw new CqlError(ErrorCode.isBootstrapping, whyClosed);
      if (frame.isForOtherUser) throw new CqlError(ErrorCode.unauthorized, NO_PROXY);
      this.#handle(frame, stream, opcode);
    } catch (error) {
      this.#respondError(stream, errorFor(error));
      // Where nothing can be asked yet, the client connects anew.
      if (error instanceof ProtocolError || whyClosed !== '') this.closeAfterReplies();
    }
  }

  #handle({ body }: Frame, stream: number, opcode: number): void {
    switch (opcode) {
      case Opcode.options:
        this.#respond(stream, Opcode.supported, (writer) => writer.stringMultimap(this.#host.supported));
        return;
      case Opcode.startup:
        this.#startup(stream, body);
        return;
      case Opcode.authResponse:
        this.#authResponse(stream, body);
        return;
      default:
    }
    if (this.#state !== 'ready') {
      throw new ProtocolError(
        `Unexpected message ${opcode}, expecting ${this.#state === 'new' ? 'STARTUP or OPTIONS' : 'AUTH_RESPONSE'}`,
      );
    }
    switch (opcode) {
      case Opcode.prepare:
        this.#prepare(stream, body);
        return;
      case Opcode.register:
        this.#register(stream, body);
        return;
      default:
        this.#do(stream, opcode, body);
    }
  }

  #do(stream: number, opcode: number, body: Buffer): void {
    switch (opcode) {
      case Opcode.query:
        this.#query(stream, body);
        return;
      case Opcode.execute:
        this.#execute(stream, body);
        return;
      case Opcode.batch:
        this.#batch(stream, body);
        return;
      default:
        throw new ProtocolError(`Unknown opcode ${opcode}`);
    }
  }

  /** A little later, since this node may hear of the change after the leader that has refused it. */
  repeat(request: Request): boolean {
    if (this.#closed || request.attempts >= REPEATS_MAX) return false;
    this.#host.clock.after(REPEAT_DELAY_MS, () => this.#repeatNow(request));
    return true;
  }

  /** As it was asked: another keyspace may be in use by now, and requests that came since then are not taken in between. */
  #repeatNow(request: Request): void {
    const { stream, opcode, body, keyspaceInUse, attempts } = request;
    const current = this.keyspace;
    this.keyspace = keyspaceInUse;
    this.#attempts = attempts + 1;
    this.#isTaking = true;
    try {
      this.#do(stream, opcode, body);
      // The place of the earlier attempt.
      this.#requestBytes -= body.length;
      this.#requests -= 1;
    } catch (error) {
      this.answeredError(request, errorFor(error));
    }
    this.keyspace = current;
    this.#attempts = 0;
    this.#isTaking = false;
    if (this.#paused) this.#take();
  }

  // --- start-up

  #startup(stream: number, body: Buffer): void {
    if (this.#state !== 'new')
      throw new ProtocolError('Unexpected message STARTUP, the connection is initialized already');
    const options = new ByteReader(body).stringMap();
    const compression = options.get('COMPRESSION')?.toLowerCase();
    if (compression !== undefined && compression !== 'lz4' && compression !== 'snappy') {
      throw new ProtocolError(`Unknown compression algorithm: ${compression}`);
    }
    if (compression === 'snappy' && this.version >= 5)
      throw new ProtocolError('Snappy compression is not supported with version 5 of the protocol');
    this.driver = options.get('DRIVER_NAME') ?? '';
    this.driverVersion = options.get('DRIVER_VERSION') ?? '';
    const localUser = localUserOf(this.#socket);
    const { access } = this.#host;
    const origin = originOf(this.#socket, 'cql');
    if (access.shutsOut(origin)) {
      this.#respondError(stream, new CqlError(ErrorCode.badCredentials, access.refuseShutOut(origin)));
      this.closeAfterReplies();
      return;
    }
    // A driver without credentials gives up when it is asked for them, so a certificate has to count before that.
    const role = localUser === undefined ? access.logInByCertificate(origin, 'cql') : access.roles.get(localUser);
    if (role !== undefined) this.#become(role);
    const isRequired = access.isRequired && role === undefined;
    if (isRequired) this.#respond(stream, Opcode.authenticate, (writer) => writer.string(PASSWORD_AUTHENTICATOR));
    else this.#respond(stream, Opcode.ready, () => undefined);
    this.#state = isRequired ? 'authenticating' : 'ready';
    this.#parser.isStranger = isRequired;
    // The answer to STARTUP is the last that is neither compressed nor in segments.
    this.#write();
    this.#parser.compression = compression ?? null;
    this.#parser.segmented = this.version >= 5;
  }

  #become(role: Role): void {
    this.user = role.name;
    this.#login = loginAt(this.#socket, role, 'cql');
    this.#host.lobby.leave(this);
  }

  #authResponse(stream: number, body: Buffer): void {
    if (this.#state !== 'authenticating') throw new ProtocolError('Unexpected message AUTH_RESPONSE');
    const token = new ByteReader(body).bytes() ?? Buffer.alloc(0);
    // SASL PLAIN: whom to act for, who it is, the password, with 00 between them.
    const [actsFor, user, password] = token.toString('utf8').split('\0');
    if (user === undefined || password === undefined || user === '') {
      throw new CqlError(ErrorCode.badCredentials, 'Provided username and/or password are incorrect');
    }
    if (actsFor !== '' && actsFor !== user) throw new CqlError(ErrorCode.badCredentials, NO_PROXY);
    this.#requests += 1;
    this.#host.access.authenticate(user, password, originOf(this.#socket, 'cql'), 'cql').then(
      (result) => {
        this.#requests -= 1;
        if (typeof result === 'object') {
          this.#become(result);
          this.#state = 'ready';
          this.#parser.isStranger = false;
          this.#respond(stream, Opcode.authSuccess, (writer) => writer.int(-1));
        } else this.#respondError(stream, new CqlError(ErrorCode.badCredentials, credentialsText(user, result)));
        this.#later();
      },
      (error: unknown) => {
        this.#requests -= 1;
        this.#respondError(stream, errorFor(error));
      },
    );
  }

  #register(stream: number, body: Buffer): void {
    for (const name of new ByteReader(body).stringList()) {
      if (name !== 'TOPOLOGY_CHANGE' && name !== 'STATUS_CHANGE' && name !== 'SCHEMA_CHANGE') {
        throw new ProtocolError(`Invalid value '${name}' for Event.Type`);
      }
      this.#events.add(name);
    }
    this.#respond(stream, Opcode.ready, () => undefined);
  }

  // --- statements

  #query(stream: number, body: Buffer): void {
    const { text, options } = readQuery(body, this.version);
    const statement = this.#host.statements.ofText(text, options.keyspace ?? this.keyspace);
    this.#host.engine.execute(
      statement,
      options,
      this,
      this.#answer(stream, Opcode.query, body, statement, options.skipMetadata, null),
    );
  }

  #prepare(stream: number, body: Buffer): void {
    const { text, keyspace } = readPrepare(body, this.version);
    const statement = this.#host.statements.prepare(text, keyspace ?? this.keyspace);
    this.#host.statistics.prepared += 1;
    this.#respond(stream, Opcode.result, (writer) =>
      writePrepared(writer, statement, metadataId(statement.result), this.version),
    );
  }

  #execute(stream: number, body: Buffer): void {
    const { id, metadataId: known, options } = readExecute(body, this.version);
    const statement = this.#host.statements.find(id);
    if (statement === undefined) throw unprepared(id);
    // Before version 5 a client cannot say which columns it knows.
    const skipMetadata = options.skipMetadata && (known !== null || !this.#host.statements.hasOtherColumns(id));
    this.#host.engine.execute(
      statement,
      options,
      this,
      this.#answer(stream, Opcode.execute, body, statement, skipMetadata, known),
    );
  }

  #batch(stream: number, body: Buffer): void {
    const batch = readBatch(body, this.version);
    const keyspace = batch.keyspace ?? this.keyspace;
    const statements = batch.entries.map((entry): Statement => {
      if (entry.kind === 'text') return this.#host.statements.ofText(entry.text, keyspace);
      const statement = this.#host.statements.find(entry.id);
      if (statement === undefined) throw unprepared(entry.id);
      return statement;
    });
    this.#host.engine.executeBatch(
      statements,
      batch,
      this,
      this.#answer(stream, Opcode.batch, body, null, false, null),
    );
  }

  #answer(
    stream: number,
    opcode: number,
    body: Buffer,
    statement: Statement | null,
    skipMetadata: boolean,
    known: Buffer | null,
  ): Answer {
    this.#requests += 1;
    this.#requestBytes += body.length;
    const answer = new Answer(this, stream, opcode, body, this.#attempts, statement, skipMetadata, known);
    answer.start_ms = this.#host.clock.monotonic_ms();
    return answer;
  }

  timed(statement: Statement | null, start_ms: number): void {
    const { clock, statistics, slowQueries } = this.#host;
    const took_ms = clock.monotonic_ms() - start_ms;
    statistics.monitor.took(took_ms);
    if (statistics.monitor.isSampled()) this.#host.costs.addSample(statement, took_ms);
    if (!slowQueries.takes(took_ms)) return;
    slowQueries.add(statement === null ? 'BATCH' : withoutValues(statement.text), this.user, this.remote, took_ms);
  }

  // --- output

  /** An answer is there. */
  answered(
    request: Request,
    warnings: readonly string[] | null,
    opcode: number,
    body: (writer: ByteWriter) => void,
  ): void {
    this.#requests -= 1;
    this.#requestBytes -= request.body.length;
    this.#respond(request.stream, opcode, body, warnings);
    if (this.#paused) this.#take();
    if (this.#closing) this.#endIfDue();
  }

  answeredError(request: Request, error: CqlError): void {
    const { statistics } = this.#host;
    statistics.errors += 1;
    statistics.monitor.failed(errorClassOf(error.code));
    if (error.code === ErrorCode.writeTimeout || error.code === ErrorCode.casWriteUnknown)
      statistics.unknownOutcomes += 1;
    this.answered(request, null, Opcode.error, (writer) => writeError(writer, error, this.version));
  }

  get isClosed(): boolean {
    return this.#closed;
  }

  useKeyspace(name: string): void {
    this.keyspace = name;
  }

  sendSchemaChange(change: SchemaChange): void {
    this.#respond(-1, Opcode.event, (writer) => {
      writer.string('SCHEMA_CHANGE');
      writeSchemaChange(writer, change);
    });
  }

  sendNodeChange(event: 'TOPOLOGY_CHANGE' | 'STATUS_CHANGE', change: string, address: Buffer, port: number): void {
    this.#respond(-1, Opcode.event, (writer) => {
      writer.string(event);
      writer.string(change);
      writer.inet(address, port);
    });
  }

  #respondError(stream: number, error: CqlError): void {
    this.#host.statistics.errors += 1;
    this.#host.statistics.monitor.failed(errorClassOf(error.code));
    this.#respond(stream, Opcode.error, (writer) => writeError(writer, error, this.version));
  }

  #respond(
    stream: number,
    opcode: number,
    body: (writer: ByteWriter) => void,
    warnings: readonly string[] | null = null,
  ): void {
    if (this.#closed) return;
    const hasWarnings = warnings !== null && warnings.length > 0 && this.version >= 4;
    const compression = this.#parser.segmented ? null : this.#parser.compression;
    const flags = hasWarnings ? FrameFlag.warnings : 0;
    writeFrame(this.#out, { version: this.version, stream, opcode, flags, compression }, (writer) => {
      if (hasWarnings) writer.stringList(warnings);
      body(writer);
    });
    this.#later();
  }

  #later(): void {
    if (this.flushPending || this.#closed) return;
    this.flushPending = true;
    this.#host.flushLater(this);
  }

  flush(): void {
    this.flushPending = false;
    this.#write();
    this.longPages.admit();
    this.#endIfDue();
    if (this.#paused || this.#share.state !== 'free') this.#take();
  }

  #write(): void {
    if (this.#closed || this.#out.length === 0) return;
    const bytes = this.#out.take();
    this.#host.statistics.bytesOut += bytes.length;
    this.#host.memory.noteTraffic(bytes.length);
    if (!this.#parser.segmented) {
      this.#link.write(bytes);
      return;
    }
    for (const segment of encodeSegments(bytes, this.#parser.compression === 'lz4')) this.#link.write(segment);
  }

  closeAfterReplies(): void {
    this.#closing = true;
    this.#later();
  }

  #endIfDue(): void {
    if (this.#closing && this.#requests === 0 && !this.#closed && this.#out.length === 0)
      this.#socket.end(() => this.#socket.destroy());
  }

  get bufferedBytes(): number {
    return this.#parser.heldBytes + this.#outputBytes();
  }

  get freeableBytes(): number {
    return this.#share.hasTurn ? 0 : this.bufferedBytes;
  }

  evict(reason: string): void {
    const stream = this.#parser.awaitedStream;
    if (stream !== undefined) this.#respondError(stream, new CqlError(ErrorCode.overloaded, reason));
    this.#write();
    this.destroy();
  }

  destroy(): void {
    this.#closing = true;
    this.#socket.destroy();
  }

  #onClose(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#closing = true;
    // Those that wait end at their turn, and give their memory back.
    this.longPages.admit();
    this.#host.lobby.leave(this);
    this.#host.memory.window.leave(this.#share);
    this.#host.closed(this);
  }
}

function unprepared(text: string): CqlError {
  const id = Buffer.from(text, 'latin1');
  return new CqlError(
    ErrorCode.unprepared,
    `Prepared query with ID ${id.toString('hex')} not found (either the query was not prepared on this host (maybe the host has been restarted?) or you have prepared too many queries and it has been evicted from the internal cache)`,
    { statementId: id },
  );
}

function credentialsText(user: string, result: LoginRefusal): string {
  if (result === 'well-known') return WELL_KNOWN_TEXT;
  if (result === 'throttled') return 'Too many failed log-ins from this address; try again in some seconds';
  return `Provided username ${user} and/or password are incorrect`;
}

/**
 * What a client is told of what it has asked wrongly. Anything else is a bug of the session or the protocol, in state that all
 * connections share, and ends the node; a defect of a plan is answered by the engine and does not come here.
 */
function errorFor(error: unknown): CqlError {
  if (error instanceof CqlError) return error;
  if (error instanceof ProtocolError) return new CqlError(ErrorCode.protocolError, error.message);
  if (error instanceof CqlSyntaxError) return new CqlError(ErrorCode.syntaxError, error.message);
  throw error;
}
