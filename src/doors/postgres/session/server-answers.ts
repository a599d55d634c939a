/**
 * The way from PostgreSQL to a client. Whatever the backend says is passed on in order, except answers to what the client does not
 * know of (pool/pipeline.ts). Here each change of the session's statements, and each of its commands, begins to count.
 */
import { unpooled } from '../../../base/slab.ts';
import { diskFull, type Failure, idleTransaction, shapeChanged } from '../errors.ts';
import { Mark } from '../pool/backend-marks.ts';
import { isCommittedAlone } from '../pool/commit-reports.ts';
import { Expect, type Expected, type ExpectedDescription } from '../pool/pipeline.ts';
import type { Pool } from '../pool/pool.ts';
import type { ServerConnection } from '../pool/server-connection.ts';
import { Server, Status } from '../protocol/codes.ts';
import type { FrameReader } from '../protocol/frame-reader.ts';
import { errorResponse, fieldOf, functionCall, shapeOf, textAt } from '../protocol/messages.ts';
import { Due } from './after-transaction.ts';
import type { ClientInput } from './client-input.ts';
import type { ClientOutput } from './client-output.ts';
import type { CommandTracker } from './command-tracker.ts';
import { errorClassOf } from './error-class.ts';
import type { Notices } from './notices.ts';
import { learn } from './prepared-statements.ts';
import type { SessionChannels } from './session-channels.ts';
import type { SessionContext } from './session-context.ts';
import type { SessionMachine } from './session-machine.ts';
import type { SessionSettings } from './settings.ts';
import type { SettingsReader } from './settings-reader.ts';
import { withOwnPosition } from './start-settings.ts';
import type { StatementNames } from './statement-names.ts';
import { CHANGED_NAME, REFUSED_NAME } from './translator.ts';

const READ_ONLY_TRANSACTION = '25006';
const IDLE_TRANSACTION = '25P03';
const NO_ROWS = Buffer.alloc(0);
/** Unlike a query, a call leaves the unnamed statement and portal as they are. */
const CURRENT_USER = functionCall(745);
/** In a FunctionCallResponse: behind type, length, and the length of the value. */
const RESULT_AT = 9;
/** The first letter of its tag. */
const INSERT = 0x49;
/** In `ServerConnection.unnamed`: what is there depends on where an error has come. */
const UNKNOWN = {};

export interface AnsweredSession {
  readonly pool: Pool;
  readonly machine: SessionMachine;
  readonly input: ClientInput;
  readonly output: ClientOutput;
  readonly notices: Notices;
  readonly listening: SessionChannels;
  readonly statements: StatementNames;
  readonly commands: CommandTracker;
  readonly reader: SettingsReader;
  /** An operator is about to end its transaction. */
  readonly isEndExpected: boolean;
  /** The last ReadyForQuery that is owed is passed next. */
  requestsEnd(): void;
  /** Nothing is owed and no transaction is open. */
  transactionEnded(connection: ServerConnection): void;
  /** PostgreSQL has committed, but not where it must be. */
  committedAlone(): void;
}

export class ServerAnswers {
  /** PostgreSQL has told the client why its session ends. */
  hasLastWords = false;
  readonly #session: AnsweredSession;
  readonly #host: SessionContext;
  readonly #output: ClientOutput;
  /** Its parameters have been told; its rows are next. */
  #describing: ExpectedDescription | null = null;
  #types: Buffer = NO_ROWS;
  /** Of a RESET, until the statements that were put behind it have run: PostgreSQL commits before the last tag of a query. */
  #heldTag: Buffer | null = null;
  /** What the client was last told, while reports are kept from it. */
  #reportedBefore: SessionSettings | null = null;
  /** `CURRENT_USER` has been sent, and is not sent again if it fails. */
  #asksForUser = false;

  constructor(session: AnsweredSession, host: SessionContext) {
    this.#session = session;
    this.#host = host;
    this.#output = session.output;
  }

  take(from: ServerConnection, { type, chunk, start, end }: FrameReader): void {
    const { notices, commands } = this.#session;
    if (commands.isRepairing && type !== Server.readyForQuery && type !== Server.parameterStatus) {
      if (type === Server.error) from.destroy();
      return;
    }
    switch (type) {
      case Server.readyForQuery:
        this.#requestEnded(from, chunk, start, end);
        return;
      case Server.dataRow:
        notices.onRow?.(chunk.subarray(start, end));
        break;
      case Server.commandComplete:
        if (chunk[start + 5] === INSERT) from.marks |= Mark.hasDrawn;
        if (!this.#statementEnded(from, chunk, start, end)) return;
        break;
      case Server.emptyQueryResponse:
      case Server.portalSuspended:
        this.#statementEnded(from, chunk, start, end);
        break;
      case Server.rowDescription:
      case Server.noData:
        from.pipeline.rowsDescribed();
        if (from.pipeline.next === Expect.tagUnseen) return;
        if (this.#describing !== null && !this.#rowsDescribed(from, this.#describing, chunk, start)) return;
        break;
      case Server.parseComplete:
      case Server.bindComplete:
      case Server.closeComplete:
        if (!this.#completed(from.pipeline.answered())) return;
        break;
      case Server.parameterDescription:
        if (!this.#parametersDescribed(from, chunk.subarray(start + 5, end))) return;
        break;
      case Server.error:
        this.#failed(from, chunk, start, end);
        return;
      case Server.notice:
        if (isCommittedAlone(chunk, start, end)) this.#session.committedAlone();
        // While a tag is held the query may commit, and what its deferred triggers say is the client's.
        else if (from.pipeline.next !== Expect.tagUnseen || this.#heldTag !== null) notices.pass(chunk, start, end);
        return;
      case Server.parameterStatus:
        this.#reported(from, chunk, start, end);
        return;
      case Server.functionCallResponse:
        if (from.pipeline.next !== Expect.inPlace) break;
        notices.sendSignals(chunk.toString('utf8', start + RESULT_AT, end));
        return;
      case Server.copyInResponse:
        from.pipeline.copyBegun();
        break;
      default:
    }
    this.#output.pass(chunk, start, end);
  }

  /** Between DISCARD ALL and its repair the backend has values that the client never wanted, so only the result is told. */
  #reported(from: ServerConnection, chunk: Buffer, start: number, end: number): void {
    if (this.#session.commands.isDiscarding) this.#reportedBefore ??= from.reported;
    const name = from.noteReported(chunk, start, end);
    if (this.#reportedBefore !== null) return;
    this.#output.passReported(chunk, start, end, name);
    this.#session.reader.changes.noteName(name.toLowerCase());
    this.#session.machine.owe(Due.settings);
  }

  /** Of a Parse, Bind or Close. Whether the client is told. */
  #completed(answer: Expected | undefined): boolean {
    if (typeof answer !== 'object') return answer !== Expect.doneUnseen;
    if (answer.kind === 'parse') answer.statement.pendingIn = 0;
    const change = answer.kind === 'parse' ? answer.change : answer;
    if (change?.kind !== 'change') return false;
    this.#session.statements.completed(change);
    return change.isSeen;
  }

  /** Whether the client is told. */
  #statementEnded(from: ServerConnection, chunk: Buffer, start: number, end: number): boolean {
    const { commands, listening, reader } = this.#session;
    const { pipeline } = from;
    if (reader.changes.followsTags) reader.changes.noteTag(textAt(chunk, start + 5, end) ?? '');
    const answer = pipeline.statementEnded();
    if (answer === Expect.tagUnseen) {
      if (this.#heldTag !== null && pipeline.next !== Expect.tagUnseen) {
        this.#output.pass(this.#heldTag, 0, this.#heldTag.length);
        this.#heldTag = null;
      }
      return false;
    }
    if (answer === null && !listening.awaitsCommit) return true;
    const tag = textAt(chunk, start + 5, end) ?? '';
    if (answer?.command.tag === tag) {
      pipeline.commandCompleted(answer);
      commands.completed(from, answer.command);
    } else {
      if (answer !== null && pipeline.next !== answer) commands.passedOver(answer.command);
      listening.noteTag(tag);
    }
    // Without a Sync, no ReadyForQuery comes before the client's next message.
    commands.repair(from, Expect.syncUnseen);
    if (pipeline.next === Expect.tagUnseen) this.#heldTag = Buffer.from(chunk.subarray(start, end));
    return this.#heldTag === null;
  }

  #requestEnded(from: ServerConnection, chunk: Buffer, start: number, end: number): void {
    const session = this.#session;
    const { pipeline } = from;
    for (let left = pipeline.takeLeftOver(); left !== undefined; left = pipeline.takeLeftOver())
      this.#passedOver(from, left, false);
    const answer = pipeline.requestEnded(chunk[start + 5] as number);
    if (answer === null) from.destroy();
    session.commands.requestEnded();
    if (this.#reportedBefore !== null && !session.commands.isDiscarding) {
      this.#output.reported = this.#reportedBefore;
      this.#output.addReported(from.reported);
      this.#reportedBefore = null;
    }
    if (answer === null || answer === Expect.syncUnseen) return;
    session.listening.requestEnded(pipeline.status, !pipeline.isBusy);
    if (session.commands.repair(from, Expect.inPlace)) return;
    if (pipeline.isBusy) {
      if (pipeline.status === Status.idle) this.#output.addNotifications();
      this.#output.pass(chunk, start, end);
      return;
    }
    const needsUser = session.notices.holdsSignals && !this.#asksForUser;
    this.#asksForUser = needsUser && !session.input.isCut && pipeline.status !== Status.failed;
    if (this.#asksForUser) {
      pipeline.expect(Expect.inPlace);
      from.stream.write(CURRENT_USER);
      return;
    }
    pipeline.allAnswered();
    session.requestsEnd();
    this.#output.pass(chunk, start, end);
    if (pipeline.status === Status.idle) session.transactionEnded(from);
  }

  /** Whether the client is told. */
  #parametersDescribed(from: ServerConnection, types: Buffer): boolean {
    const answer = from.pipeline.parametersDescribed();
    if (typeof answer !== 'object' || answer.kind !== 'description') return true;
    this.#describing = answer;
    this.#types = unpooled(types);
    return answer.use === 'told';
  }

  /** Whether the client is told. */
  #rowsDescribed(from: ServerConnection, answer: ExpectedDescription, chunk: Buffer, start: number): boolean {
    this.#describing = null;
    const shape = chunk[start] === Server.noData ? NO_ROWS : shapeOf(chunk, start);
    const isSame = learn(answer.of, this.#types, shape);
    const { statement } = answer;
    if (!isSame) from.unnamed = UNKNOWN;
    if (statement !== null && isSame) from.statements.share(statement);
    else if (statement !== null) from.statements.setAside(statement);
    if (answer.use === 'awaited') this.#session.input.described(!isSame);
    return answer.use === 'told';
  }

  #failed(from: ServerConnection, chunk: Buffer, start: number, end: number): void {
    const { input, machine, notices, listening, reader } = this.#session;
    let isAwaited = this.#describing?.use === 'awaited';
    this.#describing = null;
    this.#heldTag = null;
    let error = chunk.subarray(start, end);
    for (const [at, answer] of from.pipeline.failed().entries()) {
      this.#passedOver(from, answer, at === 0);
      if (typeof answer !== 'object') continue;
      if (answer.kind === 'description') isAwaited ||= answer.use === 'awaited';
      else if (answer.kind === 'insertions') error = withOwnPosition(error, answer.insertions);
    }
    const words = fieldOf(chunk, start, end, 'M') ?? '';
    const sqlState = fieldOf(chunk, start, end, 'C') ?? '';
    const isLast = fieldOf(chunk, start, end, 'V') !== 'ERROR';
    const failure =
      isLast && sqlState === IDLE_TRANSACTION ? idleTransaction(words) : this.#failureFor(sqlState, words);
    // PostgreSQL has the same words for pg_terminate_backend and for its own shutdown.
    const isAskedFor = isLast && this.#session.isEndExpected;
    this.#host.statistics.monitor.failed(isAskedFor ? 'client' : errorClassOf(failure?.code ?? sqlState));
    notices.noteError();
    listening.noteError();
    reader.changes.noteError();
    machine.outcomeKnown();
    // A function can deallocate the gateway's statements.
    if (/"S_folkmoot_\d+" does not exist/.test(words)) from.marks |= Mark.spoiled;
    if (isLast) this.hasLastWords = true;
    const told = failure === null ? error : errorResponse(failure);
    this.#output.pass(told, 0, told.length);
    if (isAwaited) input.described(false);
  }

  /** The answer will not come. `hasFailed`: its own message is the one that has failed. */
  #passedOver(from: ServerConnection, answer: Expected, hasFailed: boolean): void {
    const { statements, commands } = this.#session;
    if (typeof answer !== 'object') return;
    if (answer.kind === 'command') commands.passedOver(answer.command);
    else if (answer.kind === 'close') from.statements.setAside(answer.statement);
    else if (answer.kind === 'parse') {
      from.statements.gone(answer.statement);
      if (answer.change !== null) statements.passedOver(answer.change, hasFailed);
    } else if (answer.kind === 'change') {
      if (answer.name === '' && from.unnamed === answer.statement) from.unnamed = UNKNOWN;
      statements.passedOver(answer, hasFailed);
    }
  }

  /** What the client is told in place of an error of PostgreSQL; null for that error itself. */
  #failureFor(sqlState: string, words: string): Failure | null {
    if (words.includes(CHANGED_NAME)) return shapeChanged();
    if (words.includes(REFUSED_NAME)) return this.#session.input.refusal;
    return sqlState === READ_ONLY_TRANSACTION && this.#session.pool.lacksRoom ? diskFull() : null;
  }
}
