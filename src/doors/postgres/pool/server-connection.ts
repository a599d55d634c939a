/**
 * One connection to a PostgreSQL server, as one role in one database.
 *
 *   opening -> idle <-> serving (a session has it) -> closed
 *                 \<-> working (a query of the gateway's own) /
 *
 * Invariants:
 * 1. While it serves, whatever comes is passed on to the session in order, except answers to what the session does not know of.
 * 2. It leaves its session only when nothing is owed and no transaction is open.
 * 3. A query of the gateway's own runs only while nothing is owed.
 */
import type { Duplex } from 'node:stream';
import { assert } from '../../../base/assert.ts';
import type { NodeId } from '../../../cluster/view.ts';
import { diskFull, type Failure, shapeChanged } from '../errors.ts';
import { Server, Status } from '../protocol/codes.ts';
import { CONTINUATION, FrameReader, frameSizes } from '../protocol/frame-reader.ts';
import {
  cancelRequest,
  errorResponse,
  fieldOf,
  functionCall,
  query,
  rowOf,
  shapeOf,
  startup,
  textAt,
} from '../protocol/messages.ts';
import { learn, type Prepared } from '../session/prepared-statements.ts';
import { MAKE_CLEAN, SessionSettings } from '../session/settings.ts';
import { mayReportCommit, reportsWrite } from './commit-reports.ts';
import { Expect, type Expected, type ExpectedDescription, isEnd, isUnseenAnswer } from './expected.ts';
import { setHiddenValue } from './hidden-value.ts';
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
});
/** For answers to the gateway itself, rows are whole, too. */
const WORK_SIZES = SIZES.slice();
WORK_SIZES[Server.dataRow] = WHOLE_MAX;
/** A statement that nobody has. To name it makes an error where it stands, which is told as that of a changed shape. */
export const CHANGED_NAME = 'S_folkmoot_changed';
/** Another one, whose error is told as `refusal`. */
export const REFUSED_NAME = 'S_folkmoot_refused';
const READ_ONLY_TRANSACTION = '25006';
const ADMIN_SHUTDOWN = '57P01';
const NO_ROWS = Buffer.alloc(0);
/** Calls pg_advisory_unlock_all() by its number: a SELECT of it costs PostgreSQL as much as all else that makes a connection clean. */
const UNLOCK_ALL = functionCall(2_892);
/** Unlike a query, a call leaves the unnamed statement and portal as they are. */
const CURRENT_USER = functionCall(745);
/** In a FunctionCallResponse: behind type, length, and the length of the value. */
const RESULT_AT = 9;
/** The first letter of its tag. */
const INSERT = 0x49;

/** In `unnamed`: what is there depends on where an error has come. */
const UNKNOWN = {};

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
}

/** The session that a connection serves. */
export interface Served {
  /** A piece of what the server says. It is flushed by `endOfBurst`. */
  pass(chunk: Buffer, from: number, to: number): void;
  /** As `pass`, for a NoticeResponse. */
  passNotice(chunk: Buffer, from: number, to: number): void;
  /** The last ReadyForQuery that is owed is passed next. */
  requestsEnd(): void;
  /** Before that, PostgreSQL is to be asked for `current_user`. */
  readonly needsCurrentUser: boolean;
  currentUserIs(name: string): void;
  endOfBurst(): void;
  /** A setting that PostgreSQL reports is another one now; the message has been passed on already where it may be. */
  reported(chunk: Buffer, from: number, to: number, name: string): void;
  /** A NotificationResponse has come here. */
  passNotification(bytes: Buffer): void;
  /** `noteTag` is to be called with that of each CommandComplete. */
  readonly followsTags: boolean;
  noteTag(tag: string): void;
  /** Nothing is owed and no transaction is open. */
  transactionEnded(connection: ServerConnection): void;
  /** A commit that is reported now may not have waited for standbys. */
  doubtsCommits(connection: ServerConnection): boolean;
  /** `done`: whether a standby has all commits so far. Never called at once. */
  confirmCommits(connection: ServerConnection, done: (isSafe: boolean) => void): void;
  /** PostgreSQL has committed, but not where it must be. */
  committedAlone(connection: ServerConnection): void;
  /** An error has been passed on. */
  errorPassed(sqlState: string): void;
  /** A named statement could not be prepared. */
  parseFailed(name: string, prepared: Prepared): void;
  /**
   * What the session waits for has been described, or an error has come before. `isOther`: the client was told another shape of rows.
   */
  described(isOther: boolean): void;
  /** The connection has ended. `lastWords`: whether the server had said why. */
  connectionLost(connection: ServerConnection, lastWords: boolean): void;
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
  /** Writes fail for lack of room, although PostgreSQL only knows that transactions are read-only. */
  readonly lacksRoom?: boolean;
}

export type Rows = readonly (readonly (string | null)[])[];
type WorkDone = (error: Buffer | null, rows: Rows) => void;

export class ServerConnection {
  readonly node: NodeId;
  readonly epoch: number;
  readonly user: string;
  readonly database: string;
  readonly stream: Duplex;
  /** What the session of this connection has set. */
  settings = SessionSettings.none;
  /** Whose statements have run here since the connection was as new: what functions may have left is that client's. */
  usedBy: ClientIdentity | null = null;
  /** Null unless it is between two transactions of a session, and has not been asked what that has left. */
  claim: Claim | null = null;
  /** By name; what PostgreSQL has reported of itself, a character for each byte. */
  readonly reportedValues = new Map<string, string>();
  /** Named ones that are prepared here. */
  readonly statements = new ServerStatements();
  /** Something has run here since it was made clean, so a function may have set what nobody knows of. */
  hasRun = false;
  /** Its client may have drawn from a sequence here, and can ask for that value nowhere else. */
  mayHaveDrawn = false;
  /** Its server had seen all that was done before this many named statements had been made. */
  asOf = 0;
  /** Whose statement without a name it has: an object that the session made for it, null for none, `UNKNOWN` for anybody's. */
  unnamed: object | null = null;
  /** As the last ReadyForQuery said. */
  status: number = Status.idle;
  /** The session has sent messages of the extended protocol and no Sync yet. */
  isUnsynced = false;
  /** After an error within messages of the extended protocol: PostgreSQL passes over all that is sent, up to the next Sync. */
  isSkipping = false;
  /** What has been sent may have committed something. */
  mayHaveCommitted = false;
  /** Something has run here that may have lowered `synchronous_commit` (commit-guard.ts). */
  mayCommitAlone = false;
  /** The server's snapshot from before all unanswered requests were sent (write-watch.ts); null if there is none, or they wrote. */
  snapshotBefore: string | null = null;
  /** Something has been sent since all requests were last answered. */
  hasSent = false;
  /** A logical slot has been read here. */
  rowsReportCommits = false;
  /** Its role, database or server has a lower `synchronous_commit`, or hides warnings. */
  beganWeak = false;
  /** COPY FROM STDIN goes on: PostgreSQL passes over each Sync until its end. */
  isCopyingIn = false;
  /** Statements are being deallocated by the client. */
  isForgetting = false;
  refusal: Failure | null = null;
  /** Not used for another session. */
  isSpoiled = false;
  /** Its backend was told to end while it served nobody. */
  wasTerminated = false;
  /** When it was given back last. */
  idleSince_ms: number;
  readonly openedAt_ms: number;
  /** The OID of current_user at its start, which a setting `role` can make another one than `user`. */
  roleOid = '0';
  processId = 0;
  key: Buffer = Buffer.alloc(0);
  readonly #owner: ConnectionOwner;
  readonly #reader = new FrameReader(SIZES);
  readonly #expected: Expected[] = [];
  #served: Served | null = null;
  #state: 'opening' | 'open' | 'closed' = 'opening';
  #work: WorkDone | null = null;
  /** Requests of it that have not ended. */
  #workLeft = 0;
  #workError: Buffer | null = null;
  #workRows: (string | null)[][] = [];
  #reported: SessionSettings | null = null;
  /** Its parameters have been told; its rows are next. */
  #describing: ExpectedDescription | null = null;
  #types: Buffer = NO_ROWS;
  /** The rest of a message that the session does not get. */
  #dropRest = false;
  #lastWords = false;
  #isPaused = false;
  #asksForUser = false;
  /** What has come behind the report of a commit that is being confirmed; null while none is. */
  #parked: Buffer[] | null = null;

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
    stream.on('close', () => this.#end(new Error('the connection to PostgreSQL was closed')));
    stream.on('drain', () => this.#served?.writable());
    const atStart = Object.fromEntries(place.atStart ?? []);
    stream.write(startup({ ...atStart, user: place.user, database: place.database }));
  }

  get isOpening(): boolean {
    return this.#state === 'opening';
  }

  get isClosed(): boolean {
    return this.#state === 'closed';
  }

  /** The session that has it. */
  get served(): Served | null {
    return this.#served;
  }

  /** Nothing is owed and no transaction is open. */
  get isQuiet(): boolean {
    return this.#expected.length === 0 && !this.isUnsynced && this.status === Status.idle && this.#work === null;
  }

  /** The rest of a message is still to come. */
  get isMidMessage(): boolean {
    return this.#reader.rest > 0;
  }

  /** A request has been sent whose end has not come. */
  get isBusy(): boolean {
    return this.#expected.length > 0 || this.isUnsynced;
  }

  /** The report of a commit is kept back until a standby has it. */
  get awaitsStandby(): boolean {
    return this.#parked !== null;
  }

  get reported(): SessionSettings {
    this.#reported ??= SessionSettings.of(this.reportedValues);
    return this.#reported;
  }

  serve(session: Served): void {
    assert(this.#served === null && this.isQuiet, 'a connection serves one session at a time');
    this.#served = session;
    this.mayHaveCommitted = false;
  }

  /** Nothing of a client is left in it. */
  madeClean(settings: SessionSettings): void {
    this.settings = settings;
    this.usedBy = null;
    this.hasRun = false;
    this.mayHaveDrawn = false;
    this.mayCommitAlone = this.beganWeak;
    this.rowsReportCommits = false;
  }

  /** The session has done with it. */
  leave(): void {
    this.#served = null;
    this.resume();
  }

  /** Its session cannot take more now. */
  pause(): void {
    if (this.#isPaused) return;
    this.#isPaused = true;
    this.stream.pause();
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.stream.resume();
  }

  /** An answer that has to be looked at. Called in the order of the messages. */
  expect(answer: Expected): void {
    this.#expected.push(answer);
  }

  /**
   * Runs a query of the gateway's own. `error`: the ErrorResponse; the connection may have ended then.
   * `hidden`: what `HIDDEN_VALUE` stands for. It stays in the session, so no client may ever get this connection.
   */
  work(sql: string, done: WorkDone, hidden?: string): void {
    if (hidden !== undefined) {
      // Not in one piece: after a failure the query would read an earlier value.
      this.#begin(1, (error) => (error === null ? this.work(sql, done) : done(error, [])));
      this.stream.write(setHiddenValue(hidden));
      return;
    }
    this.#begin(1, done);
    this.stream.write(query(sql));
  }

  /** Nothing of a client is left in it afterwards but prepared statements, and it has these settings. */
  makeClean(settings: SessionSettings, done: (error: Buffer | null) => void): void {
    this.#begin(2, (error) => {
      if (error === null) this.madeClean(settings);
      done(error);
    });
    const change = settings.changeFrom(SessionSettings.none);
    this.stream.write(Buffer.concat([query(change === '' ? MAKE_CLEAN : `${MAKE_CLEAN}; ${change}`), UNLOCK_ALL]));
  }

  #begin(requests: number, done: WorkDone): void {
    assert(this.isQuiet, 'the gateway asks only while nothing is owed');
    this.#workLeft = requests;
    // PostgreSQL drops the statement without a name at a simple query.
    this.unnamed = null;
    this.#work = done;
    this.#workError = null;
    this.#workRows = [];
    this.#reader.sizes = WORK_SIZES;
  }

  /** What a cancel request for it looks like. */
  cancelMessage(): Buffer {
    return cancelRequest(this.processId, this.key);
  }

  /** Ends it in order. */
  close(): void {
    if (this.#state === 'closed') return;
    this.stream.end(Buffer.from([0x58, 0, 0, 0, 4]));
    this.destroy();
  }

  destroy(): void {
    this.stream.destroy();
    this.#end(new Error('the connection to PostgreSQL was closed'));
  }

  #onData(chunk: Buffer): void {
    if (this.#parked !== null) {
      this.#parked.push(chunk);
      this.stream.pause();
      return;
    }
    this.#reader.push(chunk);
    this.#takeMessages(false);
  }

  /** `areConfirmed`: a standby has all commits that the reader's chunk reports. */
  #takeMessages(areConfirmed: boolean): void {
    const reader = this.#reader;
    while (this.#state !== 'closed' && reader.next()) {
      const session = this.#work === null ? this.#served : null;
      if (session === null) this.#read(reader.type, reader.chunk, reader.start, reader.end);
      else if (
        !areConfirmed &&
        (this.rowsReportCommits || mayReportCommit(reader, this.status)) &&
        session.doubtsCommits(this)
      ) {
        this.#park(session);
        return;
      } else this.#relay(session, reader.type, reader.chunk, reader.start, reader.end);
    }
    this.#served?.endOfBurst();
    reader.release();
  }

  #park(session: Served): void {
    const parked: Buffer[] = [];
    if (this.rowsReportCommits || reportsWrite(this.#reader)) this.snapshotBefore = null;
    this.#reader.unread();
    this.#parked = parked;
    session.confirmCommits(this, (isSafe) => {
      this.#parked = null;
      if (!isSafe) this.destroy();
      if (this.#state === 'closed') return;
      this.#takeMessages(true);
      for (const chunk of parked) this.#onData(chunk);
      if (!this.#isPaused) this.stream.resume();
    });
  }

  // --- while it serves

  #relay(session: Served, type: number, chunk: Buffer, start: number, end: number): void {
    switch (type) {
      case CONTINUATION:
        if (!this.#dropRest) session.pass(chunk, start, end);
        return;
      case Server.readyForQuery:
        this.status = chunk[start + 5] as number;
        this.#requestEnded(session, chunk, start, end);
        return;
      case Server.parseComplete:
      case Server.closeComplete:
        this.#answered(session, chunk, start, end);
        return;
      case Server.error:
        this.#relayError(session, chunk, start, end);
        return;
      case Server.notice:
        if (this.#isCommittedAlone(chunk, start, end)) session.committedAlone(this);
        else session.passNotice(chunk, start, end);
        break;
      case Server.parameterStatus: {
        const name = this.#noteReported(chunk, start, end);
        session.reported(chunk, start, end, name);
        break;
      }
      case Server.functionCallResponse:
        if (this.#asksForUser) session.currentUserIs(chunk.toString('utf8', start + RESULT_AT, end));
        else session.pass(chunk, start, end);
        break;
      case Server.copyInResponse:
        this.#copyBegun();
        session.pass(chunk, start, end);
        return;
      case Server.parameterDescription:
        this.#parametersDescribed(session, chunk, start, end);
        return;
      case Server.rowDescription:
      case Server.noData:
        if (this.#describing === null) session.pass(chunk, start, end);
        else this.#rowsDescribed(session, this.#describing, chunk, start, end);
        return;
      case Server.notification:
        session.passNotification(chunk.subarray(start, end));
        break;
      case Server.commandComplete:
        if (chunk[start + 5] === INSERT) this.mayHaveDrawn = true;
        if (session.followsTags) session.noteTag(textAt(chunk, start + 5, end) ?? '');
        session.pass(chunk, start, end);
        break;
      default:
        session.pass(chunk, start, end);
    }
    this.#dropRest = false;
  }

  /** The client may have sent all of the copy and more before this was known. */
  #copyBegun(): void {
    const expected = this.#expected;
    if (expected[0] === Expect.query) {
      this.isCopyingIn = expected[1] !== Expect.copyEnd;
      if (!this.isCopyingIn) expected.splice(1, 1);
      return;
    }
    let isPassedOver = false;
    while (expected[0] === Expect.sync) {
      // It was sent behind the COPY and before its end, so PostgreSQL passes over it; another one has to come.
      expected.shift();
      isPassedOver = true;
    }
    this.isCopyingIn = expected[0] !== Expect.copyEnd;
    if (!this.isCopyingIn) expected.shift();
    if (isPassedOver && expected.length === 0) this.isUnsynced = true;
  }

  /** Ends of copies that were none, because what should have begun them has not. */
  #dropCopyEnds(): void {
    while (this.#expected[0] === Expect.copyEnd) this.#expected.shift();
  }

  #requestEnded(session: Served, chunk: Buffer, start: number, end: number): void {
    this.#dropCopyEnds();
    const answer = this.#expected.shift();
    if (!this.isUnsynced && this.#expected.every((each) => each === Expect.copyEnd)) this.#expected.length = 0;
    if (answer === Expect.syncUnseen) return;
    this.#asksForUser = session.needsCurrentUser && !this.#asksForUser && !this.isBusy && this.status !== Status.failed;
    if (this.#asksForUser) {
      // The client gets the ReadyForQuery of this call in place of its own.
      this.expect(Expect.query);
      this.stream.write(CURRENT_USER);
      return;
    }
    if (!this.isBusy) session.requestsEnd();
    session.pass(chunk, start, end);
    if (answer !== Expect.sync && answer !== Expect.query) {
      this.#end(new Error('PostgreSQL has ended a request that was not sent'));
      return;
    }
    if (this.#expected.length > 0 || this.isUnsynced) return;
    this.mayHaveCommitted = false;
    this.snapshotBefore = null;
    this.hasSent = false;
    if (this.status === Status.idle) session.transactionEnded(this);
  }

  #answered(session: Served, chunk: Buffer, start: number, end: number): void {
    this.#dropCopyEnds();
    const answer = this.#expected[0];
    // Within a simple query there are none of these.
    if (answer !== undefined && !isEnd(answer)) {
      this.#expected.shift();
      const isUnseen = typeof answer === 'object' && (answer.kind !== 'parse' || answer.name === null);
      if (isUnseen || isUnseenAnswer(answer)) return;
    }
    session.pass(chunk, start, end);
  }

  #parametersDescribed(session: Served, chunk: Buffer, start: number, end: number): void {
    this.#dropCopyEnds();
    const answer = this.#expected.shift();
    if (typeof answer === 'object' && answer.kind === 'description') {
      this.#describing = answer;
      this.#types = Buffer.from(chunk.subarray(start + 5, end));
      if (answer.use !== 'told') return;
    }
    session.pass(chunk, start, end);
  }

  #rowsDescribed(session: Served, answer: ExpectedDescription, chunk: Buffer, start: number, end: number): void {
    this.#describing = null;
    const shape = chunk[start] === Server.noData ? NO_ROWS : shapeOf(chunk, start);
    const isSame = learn(answer.of, this.#types, shape);
    const { statement } = answer;
    if (!isSame) this.unnamed = UNKNOWN;
    if (statement !== null && isSame) this.statements.share(statement);
    else if (statement !== null) this.statements.setAside(statement);
    if (answer.use === 'told') session.pass(chunk, start, end);
    else if (answer.use === 'awaited') session.described(!isSame);
  }

  #relayError(session: Served, chunk: Buffer, start: number, end: number): void {
    this.isCopyingIn = false;
    let isAwaited = this.#describing?.use === 'awaited';
    this.#describing = null;
    // Nothing up to the next Sync will be answered any more.
    for (;;) {
      const answer = this.#expected[0];
      if (answer === undefined || isEnd(answer)) break;
      this.#expected.shift();
      this.unnamed = UNKNOWN;
      if (typeof answer !== 'object') continue;
      if (answer.kind === 'close') this.statements.setAside(answer.statement);
      else if (answer.kind === 'description') isAwaited ||= answer.use === 'awaited';
      else {
        this.statements.gone(answer.statement);
        if (answer.name !== null) session.parseFailed(answer.name, answer.statement.maker);
      }
    }
    if (this.#expected.length === 0 && this.isUnsynced) this.isSkipping = true;
    if (this.isForgetting) {
      // Whether its statements are still there depends on what has failed.
      this.isForgetting = false;
      this.isSpoiled = true;
    }
    const words = fieldOf(chunk, start, end, 'M') ?? '';
    const sqlState = fieldOf(chunk, start, end, 'C') ?? '';
    const failure = this.#failureFor(sqlState, words);
    session.errorPassed(failure?.code ?? sqlState);
    if (fieldOf(chunk, start, end, 'V') !== 'ERROR') this.#lastWords = true;
    this.#dropRest = false;
    // A function has deallocated the gateway's statements.
    if (/"S_folkmoot_\d+" does not exist/.test(words)) this.isSpoiled = true;
    const told = failure === null ? chunk.subarray(start, end) : errorResponse(failure);
    session.pass(told, 0, told.length);
    if (isAwaited) session.described(false);
  }

  /** What the client is told in place of an error of PostgreSQL; null for that error itself. */
  #failureFor(sqlState: string, words: string): Failure | null {
    if (words.includes(CHANGED_NAME)) return shapeChanged();
    if (words.includes(REFUSED_NAME)) return this.refusal;
    return this.#owner.lacksRoom === true && sqlState === READ_ONLY_TRANSACTION ? diskFull() : null;
  }

  /**
   * The warning that a commit waited for standbys in vain, by cancel or by the end of the process: it has been done here and is told as
   * done, but no standby need have it. The name of the function tells it in every language.
   */
  #isCommittedAlone(chunk: Buffer, start: number, end: number): boolean {
    return fieldOf(chunk, start, end, 'R') === 'SyncRepWaitForLSN';
  }

  // --- while it opens, or works for the gateway

  #read(type: number, chunk: Buffer, start: number, end: number): void {
    switch (type) {
      case Server.parameterStatus:
        this.#noteReported(chunk, start, end);
        return;
      case Server.backendKeyData:
        this.processId = chunk.readInt32BE(start + 5);
        this.key = Buffer.from(chunk.subarray(start + 9, end));
        return;
      case Server.authentication:
        if (chunk.readInt32BE(start + 5) !== 0)
          this.#end(new Error('PostgreSQL asks for a password; its pg_hba.conf must not'));
        return;
      case Server.dataRow:
        if (this.#work !== null && this.#reader.rest === 0) this.#workRows.push(rowOf(chunk, start));
        return;
      case Server.notice:
        if (this.#isCommittedAlone(chunk, start, end)) this.#workError ??= Buffer.from(chunk.subarray(start, end));
        return;
      case Server.error: {
        const error = Buffer.from(chunk.subarray(start, end));
        if (this.#state === 'opening') this.#refuse(error);
        else this.#workError ??= error;
        if (fieldOf(chunk, start, end, 'C') === ADMIN_SHUTDOWN) this.wasTerminated = true;
        return;
      }
      case Server.readyForQuery:
        this.status = chunk[start + 5] as number;
        if (this.#state === 'opening') {
          this.#state = 'open';
          this.#owner.opened(this);
        } else this.#workEnded();
        return;
      case Server.notification:
        if (this.#served !== null) this.#served.passNotification(chunk.subarray(start, end));
        else (this.claim ?? this.#owner).notified?.(Buffer.from(chunk.subarray(start, end)));
        return;
      default:
    }
  }

  #workEnded(): void {
    const done = this.#work;
    this.#workLeft -= 1;
    if (done === null || this.#workLeft > 0) return;
    this.#work = null;
    this.#reader.sizes = SIZES;
    done(this.#workError, this.#workRows);
  }

  #noteReported(chunk: Buffer, start: number, end: number): string {
    const name = textAt(chunk, start + 5, end) ?? '';
    const value = chunk.latin1Slice(start + 6 + Buffer.byteLength(name), end - 1);
    this.reportedValues.set(name, value);
    this.#reported = null;
    return name;
  }

  #refuse(error: Buffer): void {
    this.#state = 'closed';
    this.stream.destroy();
    this.#owner.failed(this, error);
  }

  #end(error: Error): void {
    if (this.#state === 'closed') return;
    const wasOpening = this.#state === 'opening';
    this.#state = 'closed';
    this.stream.destroy();
    if (wasOpening) {
      this.#owner.failed(this, error);
      return;
    }
    const session = this.#served;
    this.#served = null;
    const done = this.#work;
    this.#work = null;
    this.#owner.closed(this);
    if (done !== null) done(this.#workError ?? Buffer.alloc(0), []);
    else session?.connectionLost(this, this.#lastWords);
  }
}
