/**
 * The way from PostgreSQL to a client. Whatever the backend says is passed on in order, except answers to what the client does not
 * know of (pool/pipeline.ts).
 */
import { diskFull, type Failure, shapeChanged } from '../errors.ts';
import { Mark } from '../pool/backend-marks.ts';
import { isCommittedAlone } from '../pool/commit-reports.ts';
import { Expect, type ExpectedDescription, isUnseenAnswer } from '../pool/pipeline.ts';
import type { Pool } from '../pool/pool.ts';
import type { ServerConnection } from '../pool/server-connection.ts';
import { Server, Status } from '../protocol/codes.ts';
import type { FrameReader } from '../protocol/frame-reader.ts';
import { errorResponse, fieldOf, functionCall, shapeOf, textAt } from '../protocol/messages.ts';
import { Due } from './after-transaction.ts';
import type { ClientInput } from './client-input.ts';
import type { ClientOutput } from './client-output.ts';
import { errorClassOf } from './error-class.ts';
import type { Notices } from './notices.ts';
import { learn } from './prepared-statements.ts';
import type { SessionChannels } from './session-channels.ts';
import type { SessionContext } from './session-context.ts';
import type { SessionMachine } from './session-machine.ts';
import { CHANGED_NAME, REFUSED_NAME } from './translator.ts';

const READ_ONLY_TRANSACTION = '25006';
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

  constructor(session: AnsweredSession, host: SessionContext) {
    this.#session = session;
    this.#host = host;
    this.#output = session.output;
  }

  take(from: ServerConnection, { type, chunk, start, end }: FrameReader): void {
    const { notices, listening, machine } = this.#session;
    switch (type) {
      case Server.readyForQuery:
        this.#requestEnded(from, chunk, start, end);
        return;
      case Server.dataRow:
        notices.onRow?.(chunk.subarray(start, end));
        break;
      case Server.commandComplete:
        if (chunk[start + 5] === INSERT) from.marks |= Mark.hasDrawn;
        if (listening.followsTags) listening.noteTag(textAt(chunk, start + 5, end) ?? '');
        break;
      case Server.rowDescription:
      case Server.noData:
        if (this.#describing !== null && !this.#rowsDescribed(from, this.#describing, chunk, start)) return;
        break;
      case Server.parseComplete:
      case Server.closeComplete:
        if (isUnseenAnswer(from.pipeline.answered())) return;
        break;
      case Server.parameterDescription:
        if (!this.#parametersDescribed(from, chunk.subarray(start + 5, end))) return;
        break;
      case Server.error:
        this.#failed(from, chunk, start, end);
        return;
      case Server.notice:
        if (isCommittedAlone(chunk, start, end)) this.#session.committedAlone();
        else notices.pass(chunk, start, end);
        return;
      case Server.parameterStatus:
        this.#output.passReported(chunk, start, end, from.noteReported(chunk, start, end));
        machine.owe(Due.settings);
        return;
      case Server.functionCallResponse:
        if (from.pipeline.next !== Expect.currentUser) break;
        notices.sendSignals(chunk.toString('utf8', start + RESULT_AT, end));
        return;
      case Server.copyInResponse:
        from.pipeline.copyBegun();
        break;
      default:
    }
    this.#output.pass(chunk, start, end);
  }

  #requestEnded(from: ServerConnection, chunk: Buffer, start: number, end: number): void {
    const session = this.#session;
    const { pipeline } = from;
    const answer = pipeline.requestEnded(chunk[start + 5] as number);
    if (answer === null) from.destroy();
    if (answer === null || answer === Expect.syncUnseen) return;
    if (pipeline.isBusy) {
      this.#output.pass(chunk, start, end);
      return;
    }
    const needsUser = session.notices.holdsSignals && answer !== Expect.currentUser;
    if (needsUser && !session.input.isCut && pipeline.status !== Status.failed) {
      // The client gets the ReadyForQuery of this call in place of its own.
      pipeline.expect(Expect.currentUser);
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
    const answer = from.pipeline.answered();
    if (typeof answer !== 'object' || answer.kind !== 'description') return true;
    this.#describing = answer;
    this.#types = Buffer.from(types);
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
    const { input, machine, notices, listening } = this.#session;
    let isAwaited = this.#describing?.use === 'awaited';
    this.#describing = null;
    for (const answer of from.pipeline.failed()) {
      from.unnamed = UNKNOWN;
      if (typeof answer !== 'object') continue;
      if (answer.kind === 'close') from.statements.setAside(answer.statement);
      else if (answer.kind === 'description') isAwaited ||= answer.use === 'awaited';
      else {
        from.statements.gone(answer.statement);
        if (answer.name !== null) input.forget(answer.name, answer.statement.maker);
      }
    }
    const words = fieldOf(chunk, start, end, 'M') ?? '';
    const sqlState = fieldOf(chunk, start, end, 'C') ?? '';
    const failure = this.#failureFor(sqlState, words);
    this.#host.statistics.monitor.failed(errorClassOf(failure?.code ?? sqlState));
    notices.noteError();
    listening.noteError();
    // A function, too, can deallocate the gateway's statements.
    if (machine.statementFailed() || /"S_folkmoot_\d+" does not exist/.test(words)) from.marks |= Mark.spoiled;
    if (fieldOf(chunk, start, end, 'V') !== 'ERROR') this.hasLastWords = true;
    const told = failure === null ? chunk.subarray(start, end) : errorResponse(failure);
    this.#output.pass(told, 0, told.length);
    if (isAwaited) input.described(false);
  }

  /** What the client is told in place of an error of PostgreSQL; null for that error itself. */
  #failureFor(sqlState: string, words: string): Failure | null {
    if (words.includes(CHANGED_NAME)) return shapeChanged();
    if (words.includes(REFUSED_NAME)) return this.#session.input.refusal;
    return sqlState === READ_ONLY_TRANSACTION && this.#session.pool.lacksRoom ? diskFull() : null;
  }
}
