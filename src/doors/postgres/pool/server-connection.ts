/**
 * One connection to a PostgreSQL server, as one role in one database. Its state says who gets what the server says.
 *
 *   opening -> ready <-> working      a query of the gateway's own runs
 *              ready <-> confirming   the report of a commit is kept back until a standby has it
 *   any state -> closed
 *
 * Invariants:
 * 1. While it is ready, all goes to the session that it serves, if there is one (session/session-machine.ts).
 * 2. It gets a session, and runs a query of the gateway's own, only while it is ready and its pipeline is quiet.
 */
import type { Duplex } from 'node:stream';
import { assert } from '../../../base/assert.ts';
import { writeTo } from '../../../base/link/links.ts';
import type { NodeId } from '../../../cluster/view.ts';
import { Server } from '../protocol/codes.ts';
import { FrameReader, frameSizes } from '../protocol/frame-reader.ts';
import {
  BOOLEAN_ROW_BYTES,
  cancelRequest,
  fieldOf,
  query,
  rowOf,
  senderOf,
  setSender,
  startup,
  textAt,
} from '../protocol/messages.ts';
import { FIND_PREPARED, MAKE_CLEAN, readCommitted, SessionSettings, UNLOCK_ALL } from '../session/settings.ts';
import { Mark, OUTLAST_CLEANING } from './backend-marks.ts';
import { isCommittedAlone, mayReportCommit, reportsWrite } from './commit-reports.ts';
import { setHiddenValue } from './hidden-value.ts';
import { Pipeline } from './pipeline.ts';
import { ServerStatements } from './server-statements.ts';

/** Whole in any case: what is read here. Everything else is passed on in pieces as it comes. */
const WHOLE_MAX = 1_024 * 1_024;
const SMALL_MAX = 16 * 1_024;
const SIZES = frameSizes(0, {
  [Server.error]: WHOLE_MAX,
  [Server.notice]: WHOLE_MAX,
  [Server.notification]: SMALL_MAX,
  [Server.parameterStatus]: SMALL_MAX,
  [Server.readyForQuery]: SMALL_MAX,
  [Server.authentication]: SMALL_MAX,
  [Server.backendKeyData]: SMALL_MAX,
  [Server.parseComplete]: SMALL_MAX,
  [Server.closeComplete]: SMALL_MAX,
  [Server.commandComplete]: SMALL_MAX,
  [Server.parameterDescription]: WHOLE_MAX,
  [Server.rowDescription]: WHOLE_MAX,
  [Server.noData]: SMALL_MAX,
  [Server.functionCallResponse]: SMALL_MAX,
  [Server.dataRow]: BOOLEAN_ROW_BYTES,
});
/** For answers to the gateway itself, rows are whole, too. */
const WORK_SIZES = SIZES.slice();
WORK_SIZES[Server.dataRow] = WHOLE_MAX;
const ADMIN_SHUTDOWN = '57P01';
const NO_WORDS = Buffer.alloc(0);

/** Where a connection leads, and as whom. */
export interface Place {
  readonly node: NodeId;
  readonly epoch: number;
  readonly user: string;
  readonly database: string;
  /** Settings that PostgreSQL takes only here. */
  readonly atStart?: ReadonlyMap<string, string>;
}

/** The identity of one client, as long as it is connected. */
export interface ClientIdentity {
  readonly processId: number;
  /** It has asked for `pg_backend_pid()`, so that is the id by which it knows its notifications. */
  knowsBackendId: boolean;
}

/** The session that a connection serves. */
export interface Served {
  /** The reader's message. What it makes the session say is flushed by `endOfBurst`. */
  take(connection: ServerConnection, message: FrameReader): void;
  endOfBurst(): void;
  /** A NotificationResponse has come here. */
  notified(bytes: Buffer): void;
  /** A commit that is reported now may not have waited for standbys. */
  doubtsCommits(connection: ServerConnection): boolean;
  /** `done`: whether a standby has all commits so far. Never called at once. */
  confirmCommits(connection: ServerConnection, done: (isSafe: boolean) => void): void;
  connectionLost(connection: ServerConnection): void;
  /** There is room to write to it again. */
  writable(): void;
}

/** A session's hold on the idle backend that it has used last. */
export interface Claim {
  /** When its last request ended, and how long its client had paused before that one. */
  readonly answeredAt_ms: number;
  readonly pause_ms: number;
  /** When its first transaction on this backend ended, and how many there were. */
  readonly since_ms: number;
  readonly transactions: number;
  /** Ends the claim, later: the backend is given back, pinned or closed. Unless `isThorough`, asks only for locks. */
  ask(connection: ServerConnection, isThorough: boolean): void;
  notified(bytes: Buffer): void;
  lost(): void;
}

/** Who owns it. */
export interface ConnectionOwner {
  /** It can serve now. */
  opened(connection: ServerConnection): void;
  /** `error`: the ErrorResponse that the server has sent, or why there was no connection. */
  failed(connection: ServerConnection, error: Buffer | Error): void;
  closed(connection: ServerConnection): void;
  /** A NotificationResponse has come while nobody was served. */
  notified?(bytes: Buffer): void;
}

export type Rows = readonly (readonly (string | null)[])[];
export type WorkDone = (error: Buffer | null, rows: Rows) => void;

type State =
  | { readonly name: 'opening' | 'ready' | 'closed' }
  | { readonly name: 'working'; readonly done: WorkDone; readonly rows: (string | null)[][] }
  /** `chunks`: what has come behind the report. */
  | { readonly name: 'confirming'; readonly chunks: Buffer[] };

const READY: State = { name: 'ready' };

export class ServerConnection {
  readonly node: NodeId;
  readonly epoch: number;
  readonly user: string;
  readonly database: string;
  readonly stream: Duplex;
  readonly pipeline = new Pipeline();
  /** Bits of `Mark`. */
  marks = 0;
  /** What the session of this connection has set. */
  settings = SessionSettings.none;
  /** Whose statements have run here since the connection was as new: what functions may have left is that client's. */
  usedBy: ClientIdentity | null = null;
  /** Whose notifications from this backend may still be on their way to the node's listener. */
  sender: ClientIdentity | null = null;
  /** Null unless it is between two transactions of a session, and has not been asked what that has left. */
  claim: Claim | null = null;
  /** By name; what PostgreSQL has reported of itself, a character for each byte. */
  readonly reportedValues = new Map<string, string>();
  /** Named ones that are prepared here. */
  readonly statements = new ServerStatements();
  /** Its server had seen all that was done before this many named statements had been made. */
  asOf = 0;
  /** Whose statement without a name it has: an object that the session made for it, or null for none. */
  unnamed: object | null = null;
  /** When it was given back last. */
  idleSince_ms: number;
  readonly openedAt_ms: number;
  /** The OID of current_user at its start, which a setting `role` can make another one than `user`. */
  roleOid = '0';
  processId = 0;
  #key: Buffer = NO_WORDS;
  readonly #owner: ConnectionOwner;
  readonly #reader = new FrameReader(SIZES);
  #state: State = { name: 'opening' };
  #served: Served | null = null;
  /** The last error that went to no session, since the gateway's last query began. */
  #error: Buffer | null = null;
  #reported: SessionSettings | null = null;

  constructor(owner: ConnectionOwner, place: Place, stream: Duplex, now_ms: number) {
    this.#owner = owner;
    this.node = place.node;
    this.epoch = place.epoch;
    this.user = place.user;
    this.database = place.database;
    this.stream = stream;
    this.idleSince_ms = now_ms;
    this.openedAt_ms = now_ms;
    stream.on('data', (chunk: Buffer) => this.#onData(chunk));
    stream.on('error', (error: Error) => this.#end(error));
    stream.on('end', () => this.destroy());
    stream.on('close', () => this.destroy());
    stream.on('drain', () => this.#served?.writable());
    const atStart = Object.fromEntries(place.atStart ?? []);
    stream.write(startup({ ...atStart, user: place.user, database: place.database }));
  }

  get isOpening(): boolean {
    return this.#state.name === 'opening';
  }

  get isClosed(): boolean {
    return this.#state.name === 'closed';
  }

  get awaitsStandby(): boolean {
    return this.#state.name === 'confirming';
  }

  /** Nothing is owed, to a session or to the gateway, and no transaction is open. */
  get isQuiet(): boolean {
    return this.#state.name !== 'working' && this.pipeline.isQuiet;
  }

  /** The rest of a message is still to come. */
  get isMidMessage(): boolean {
    return this.#reader.rest > 0;
  }

  /** Its backend was told to end while it served nobody. */
  get wasTerminated(): boolean {
    return this.#error !== null && fieldOf(this.#error, 0, this.#error.length, 'C') === ADMIN_SHUTDOWN;
  }

  /** The session that has it. */
  get served(): Served | null {
    return this.#served;
  }

  get reported(): SessionSettings {
    this.#reported ??= SessionSettings.of(this.reportedValues);
    return this.#reported;
  }

  /** Whether it has any of these marks. */
  has(marks: number): boolean {
    return (this.marks & marks) !== 0;
  }

  serve(session: Served, client: ClientIdentity): void {
    assert(this.#served === null && this.claim === null, 'a connection serves one session at a time');
    assert(this.#state === READY && this.pipeline.isQuiet, 'a connection changes hands only while it is quiet');
    this.#served = session;
    this.usedBy = client;
    this.sender = client;
    this.marks &= ~Mark.noLocks;
    this.pipeline.allAnswered();
  }

  /** The session has done with it. */
  leave(): void {
    this.#served = null;
    this.resume();
  }

  resume(): void {
    if (this.stream.isPaused()) this.stream.resume();
  }

  /**
   * Runs a query of the gateway's own. `error`: the ErrorResponse; the connection may have ended then.
   * `hidden`: what `HIDDEN_VALUE` stands for. It stays in the session, so no client may ever get this connection.
   */
  work(sql: string, done: WorkDone, hidden?: string): void {
    if (hidden === undefined) this.request(query(sql), done);
    // Not in one piece: after a failure the query would read an earlier value.
    else this.request(setHiddenValue(hidden), (error) => (error === null ? this.work(sql, done) : done(error, [])));
  }

  /** As `work`, for messages that PostgreSQL answers with one ReadyForQuery. */
  request(message: Buffer, done: WorkDone): void {
    if (this.isClosed) {
      queueMicrotask(() => done(NO_WORDS, []));
      return;
    }
    assert(this.#state === READY && this.pipeline.isQuiet, 'the gateway asks only while nothing is owed');
    this.#state = { name: 'working', done, rows: [] };
    this.#error = null;
    // PostgreSQL drops the statement without a name at a simple query.
    this.unnamed = null;
    this.#reader.sizes = WORK_SIZES;
    writeTo(this.stream, message);
  }

  changeSettings(settings: SessionSettings, done: (error: Buffer | null) => void): void {
    this.work(readCommitted(settings.changeFrom(this.settings)), (error) => {
      if (error === null) this.settings = settings;
      done(error);
    });
  }

  /** Nothing of a client is left in it afterwards but the gateway's prepared statements, and it has these settings. */
  makeClean(settings: SessionSettings, done: (error: Buffer | null) => void): void {
    assert(!this.has(Mark.origin), 'a backend with a replication origin is not cleaned but closed');
    const unlock = this.has(Mark.noLocks) ? '' : UNLOCK_ALL;
    const find = this.has(Mark.mayHavePrepared) ? FIND_PREPARED : '';
    const cleaned = (error: Buffer | null): void => {
      if (error === null) this.#madeClean(settings);
      done(error);
    };
    const sql = `${MAKE_CLEAN}; ${unlock}; ${find}; ${settings.changeFrom(SessionSettings.none)}`;
    this.work(readCommitted(sql), (error, rows) => {
      if (error !== null || rows.every((row) => row.length > 0)) return cleaned(error);
      this.statements.allGone();
      this.work('DEALLOCATE ALL', cleaned);
    });
  }

  /** DISCARD ALL has run here. `usedBy`: the client that goes on using it, if any. */
  discarded(usedBy: ClientIdentity | null): void {
    this.statements.allGone();
    this.#madeClean(SessionSettings.none);
    this.usedBy = usedBy;
  }

  /** Takes a ParameterStatus, and returns its name. */
  noteReported(chunk: Buffer, start: number, end: number): string {
    const name = textAt(chunk, start + 5, end) ?? '';
    const value = chunk.latin1Slice(start + 6 + Buffer.byteLength(name), end - 1);
    this.reportedValues.set(name, value);
    this.#reported = null;
    return name;
  }

  /** A NotificationResponse from this backend gets the process id by which its sender knows itself. */
  nameSender(notification: Buffer): void {
    if (this.sender?.knowsBackendId === false) setSender(notification, this.sender.processId);
  }

  /** What a cancel request for it looks like. */
  cancelMessage(): Buffer {
    return cancelRequest(this.processId, this.#key);
  }

  /** Ends it in order. */
  close(): void {
    if (this.isClosed) return;
    this.stream.end(Buffer.from([0x58, 0, 0, 0, 4]));
    this.destroy();
  }

  destroy(): void {
    if (!this.isClosed) this.#end(new Error('the connection to PostgreSQL was closed'));
  }

  #madeClean(settings: SessionSettings): void {
    this.settings = settings;
    this.usedBy = null;
    this.marks &= OUTLAST_CLEANING;
  }

  #onData(chunk: Buffer): void {
    if (this.#state.name === 'confirming') {
      this.#state.chunks.push(chunk);
      this.stream.pause();
      return;
    }
    this.#reader.push(chunk);
    this.#takeMessages(false);
  }

  /** `areConfirmed`: a standby has all commits that the reader's chunk reports. */
  #takeMessages(areConfirmed: boolean): void {
    const reader = this.#reader;
    let areSafe = areConfirmed;
    while (!this.isClosed && reader.next()) {
      const session = this.#state === READY ? this.#served : null;
      if (session === null || reader.type === Server.notification) {
        this.#read(reader);
        continue;
      }
      if (!areSafe && this.#mayReportCommit()) {
        // All of the chunk had happened before it came, so one verdict holds for it.
        areSafe = !session.doubtsCommits(this);
        if (!areSafe) {
          this.#confirm(session);
          return;
        }
      }
      session.take(this, reader);
    }
    this.#served?.endOfBurst();
    reader.release();
  }

  #mayReportCommit(): boolean {
    const { pipeline } = this;
    return (this.has(Mark.readsSlot) || mayReportCommit(this.#reader, pipeline.status)) && pipeline.isBusy;
  }

  #confirm(session: Served): void {
    const chunks: Buffer[] = [];
    if (this.has(Mark.readsSlot) || reportsWrite(this.#reader)) this.pipeline.snapshotBefore = null;
    this.#reader.unread();
    this.#state = { name: 'confirming', chunks };
    session.confirmCommits(this, (isSafe) => {
      if (!isSafe) this.destroy();
      if (this.isClosed) return;
      this.#state = READY;
      this.resume();
      this.#takeMessages(true);
      for (const chunk of chunks) this.#onData(chunk);
    });
  }

  /** A message that answers no request of a session. */
  #read({ type, chunk, start, end, rest }: FrameReader): void {
    const state = this.#state;
    switch (type) {
      case Server.parameterStatus:
        this.noteReported(chunk, start, end);
        return;
      case Server.backendKeyData:
        this.processId = chunk.readInt32BE(start + 5);
        this.#key = Buffer.from(chunk.subarray(start + 9, end));
        return;
      case Server.authentication:
        if (chunk.readInt32BE(start + 5) !== 0)
          this.#end(new Error('PostgreSQL asks for a password; its pg_hba.conf must not'));
        return;
      case Server.dataRow:
        if (state.name === 'working' && rest === 0) state.rows.push(rowOf(chunk, start));
        return;
      case Server.notice:
        if (isCommittedAlone(chunk, start, end)) this.#error = Buffer.from(chunk.subarray(start, end));
        return;
      case Server.error:
        this.#error = Buffer.from(chunk.subarray(start, end));
        if (state.name === 'opening') this.#end(this.#error);
        return;
      case Server.readyForQuery:
        this.pipeline.status = chunk[start + 5] as number;
        this.#state = READY;
        this.#reader.sizes = SIZES;
        if (state.name === 'working') state.done(this.#error, state.rows);
        else if (state.name === 'opening') this.#owner.opened(this);
        return;
      case Server.notification: {
        const bytes = Buffer.from(chunk.subarray(start, end));
        if (senderOf(bytes) === this.processId) this.nameSender(bytes);
        (this.#served ?? this.claim ?? this.#owner).notified?.(bytes);
        return;
      }
      default:
    }
  }

  #end(error: Buffer | Error): void {
    const state = this.#state;
    const session = this.#served;
    if (state.name === 'closed') return;
    this.#state = { name: 'closed' };
    this.#served = null;
    this.stream.destroy();
    if (state.name === 'opening') this.#owner.failed(this, error);
    else this.#owner.closed(this);
    session?.connectionLost(this);
    if (state.name === 'working') state.done(this.#error ?? NO_WORDS, []);
  }
}
