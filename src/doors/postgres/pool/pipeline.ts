/**
 * Where a client's requests stand on its backend, by the rules of PostgreSQL's protocol. It does no I/O.
 *
 * It keeps the answers that are still owed, in order, so it knows which message each answer completes, which one an error is for, and
 * which ones PostgreSQL passes over. They are numbers where there is nothing to remember.
 */
import { Status } from '../protocol/codes.ts';
import type { Described, ServerStatement } from '../session/prepared-statements.ts';
import type { Insertion } from '../session/start-settings.ts';
import type { Change } from '../session/statement-names.ts';
import type { Command } from '../sql/commands.ts';
import { Ring } from './ring.ts';

export const Expect = {
  /** ReadyForQuery of a Sync. */
  sync: 0,
  /** ReadyForQuery of a simple query or a function call. */
  query: 1,
  /** ReadyForQuery that the client does not know of. */
  syncUnseen: 2,
  /** ReadyForQuery of a request that the gateway has added, which the client gets in place of its own. */
  inPlace: 3,
  /** ParseComplete, BindComplete or CloseComplete that the client waits for. */
  done: 4,
  /** One of those that the client does not know of. */
  doneUnseen: 5,
  /** The end of an Execute. */
  execute: 6,
  /** CommandComplete of a statement that the client does not know of. */
  tagUnseen: 7,
  /** The description of a statement that the client waits for. */
  description: 8,
  /** RowDescription or NoData, which ends any Describe. */
  rows: 9,
  /** No answer: here the client has ended a copy that PostgreSQL has not yet said to have begun. */
  copyEnd: 10,
} as const;

/** ParseComplete of a statement under one of the gateway's names. */
export interface ExpectedParse {
  readonly kind: 'parse';
  readonly statement: ServerStatement;
  /** Null when the client does not know of this one. */
  readonly change: Change | null;
}

/** CommandComplete with the command's tag, if it comes before the end of its Execute or query. */
export interface ExpectedCommand {
  readonly kind: 'command';
  readonly command: Command;
}

/** No answer: the query that ends next has had statements put into its text. */
export interface ExpectedInsertions {
  readonly kind: 'insertions';
  readonly insertions: readonly Insertion[];
}

/** CloseComplete of a named statement; the client does not know of it. */
export interface ExpectedClose {
  readonly kind: 'close';
  readonly statement: ServerStatement;
}

/** A description that is learned from. */
export interface ExpectedDescription {
  readonly kind: 'description';
  readonly of: Described;
  /** Null for the one without a name. */
  readonly statement: ServerStatement | null;
  /** The client is told of it, too; or the client's next message waits until it is known. */
  readonly use: 'told' | 'kept' | 'awaited';
}

export type Expected =
  number | Change | ExpectedParse | ExpectedClose | ExpectedDescription | ExpectedCommand | ExpectedInsertions;

/** How PostgreSQL will take the next message. */
type Input =
  | 'synced'
  /** Messages of the extended protocol have been sent, and no Sync yet. */
  | 'unsynced'
  /** One of them has failed, so PostgreSQL passes over all up to the next Sync. */
  | 'skipping'
  /** COPY FROM STDIN goes on, and PostgreSQL passes over each Sync. Its end leads to `synced`, or to `unsynced`. */
  | 'copying'
  | 'copyingUnsynced';

export class Pipeline {
  /** As the last ReadyForQuery said. */
  status: number = Status.idle;
  /** What is unanswered may have committed something. */
  mayHaveCommitted = false;
  /** Something has left for the server since all requests were last answered. */
  hasSent = false;
  /** The server's snapshot from before that (write-watch.ts); null if there is none, or the requests wrote. */
  snapshotBefore: string | null = null;
  /** The number of the request that is being sent. An error undoes all that follows it within a request, and nothing beyond. */
  request = 1;
  #input: Input = 'synced';
  readonly #expected = new Ring<Expected>();

  get isUnsynced(): boolean {
    return this.#input !== 'synced' && this.#input !== 'copying';
  }

  get isSkipping(): boolean {
    return this.#input === 'skipping';
  }

  get isCopying(): boolean {
    return this.#input === 'copying' || this.#input === 'copyingUnsynced';
  }

  /** A request has been sent whose end has not come. */
  get isBusy(): boolean {
    return this.#expected.length > 0 || this.isUnsynced;
  }

  /** Nothing is owed and no transaction is open. */
  get isQuiet(): boolean {
    return this.status === Status.idle && !this.isBusy;
  }

  /** The answer that is owed first. The end of a copy that never began gets none, so nothing may wait for it. */
  get next(): Expected | undefined {
    const expected = this.#expected;
    let next = expected.first;
    for (let at = 1; next === Expect.copyEnd; at += 1) next = expected.at(at);
    return next;
  }

  // --- what is sent, in the order of the messages

  expect(answer: Expected): void {
    this.#expected.push(answer);
  }

  /** Parse, Bind, Describe, Close or Execute. */
  sendExtended(): void {
    if (this.#input === 'synced') this.#input = 'unsynced';
    else if (this.#input === 'copying') this.#input = 'copyingUnsynced';
  }

  /** One of them that is sure to fail. */
  sendFailing(): void {
    this.#input = 'skipping';
  }

  sendSync(answer: typeof Expect.sync | typeof Expect.syncUnseen): void {
    if (!this.isCopying) this.sendQuery(answer);
  }

  /** A simple query or function call. It ends the request also where that has had no Sync. */
  sendQuery(answer: number = Expect.query): void {
    if (!this.isCopying) this.#input = 'synced';
    this.request += 1;
    this.#expected.push(answer);
  }

  /** CopyDone or CopyFail. */
  sendCopyEnd(): void {
    if (!this.isCopying && this.isBusy) this.#expected.push(Expect.copyEnd);
    this.#endCopy();
  }

  // --- what PostgreSQL says

  /** ParseComplete, BindComplete or CloseComplete; gives what it answers. */
  answered(): Expected | undefined {
    this.#dropCopyEnds();
    return isEnd(this.#expected.first) ? undefined : this.#expected.shift();
  }

  /** ParameterDescription; gives what it answers. */
  parametersDescribed(): Expected | undefined {
    const answer = this.answered();
    this.#expected.unshift(Expect.rows);
    return answer;
  }

  /** RowDescription or NoData, which a simple query has too. */
  rowsDescribed(): void {
    this.#dropCopyEnds();
    if (this.#expected.first === Expect.rows) this.#expected.shift();
  }

  /** CommandComplete, EmptyQueryResponse or PortalSuspended: gives the command that may have completed, or `tagUnseen`. */
  statementEnded(): ExpectedCommand | typeof Expect.tagUnseen | null {
    this.#dropCopyEnds();
    const expected = this.#expected;
    const next = expected.first;
    if (next === Expect.execute || next === Expect.tagUnseen) expected.shift();
    if (next === Expect.tagUnseen) return next;
    if (typeof next !== 'object' || next.kind !== 'command') return null;
    if (expected.at(1) === Expect.execute) {
      expected.shift();
      expected.shift();
    }
    return next;
  }

  /** The tag was that of this command. */
  commandCompleted(command: ExpectedCommand): void {
    if (this.#expected.first === command) this.#expected.shift();
  }

  /** CopyInResponse. The client may have sent all of the copy and more before this was known. */
  copyBegun(): void {
    this.#dropCopyEnds();
    const expected = this.#expected;
    const ofCopy = expected.shiftWhile((each) => each !== Expect.query && each !== Expect.execute);
    const end = expected.shift();
    // It was sent behind the COPY and before its end, so PostgreSQL passes over it; another one has to come.
    while (expected.first === Expect.sync) expected.shift();
    const hasEnded = expected.first === Expect.copyEnd;
    if (hasEnded) expected.shift();
    if (end === Expect.execute && expected.length === 0) this.sendExtended();
    if (end !== undefined) expected.unshift(end);
    for (const each of ofCopy.reverse()) expected.unshift(each);
    if (!hasEnded) this.#input = this.isUnsynced ? 'copyingUnsynced' : 'copying';
  }

  /** ErrorResponse; gives what will not be answered any more, beginning with what has failed. */
  failed(): Expected[] {
    const lost = this.#expected.shiftWhile((each) => !isEnd(each));
    this.#endCopy();
    if (this.#expected.length === 0 && this.isUnsynced) this.#input = 'skipping';
    return lost;
  }

  /** Before `requestEnded`: gives what a simple query was expected to answer beside its end, and has not. */
  takeLeftOver(): Expected | undefined {
    this.#dropCopyEnds();
    const next = this.#expected.first;
    const isOfQuery =
      next === Expect.tagUnseen ||
      (typeof next === 'object' && (next.kind === 'command' || next.kind === 'insertions'));
    return isOfQuery ? this.#expected.shift() : undefined;
  }

  /** ReadyForQuery; gives the end that it answers, or null when none was owed. */
  requestEnded(status: number): number | null {
    const expected = this.#expected;
    this.#dropCopyEnds();
    if (!isEnd(expected.first)) return null;
    const answer = expected.shift() as number;
    this.status = status;
    let copyEnds = 0;
    while (expected.at(copyEnds) === Expect.copyEnd) copyEnds += 1;
    if (copyEnds === expected.length && !this.isUnsynced) this.#dropCopyEnds();
    return answer;
  }

  allAnswered(): void {
    this.mayHaveCommitted = false;
    this.hasSent = false;
    this.snapshotBefore = null;
  }

  #endCopy(): void {
    if (this.isCopying) this.#input = this.isUnsynced ? 'unsynced' : 'synced';
  }

  /** Ends of copies that were none, because what should have begun them has not. */
  #dropCopyEnds(): void {
    while (this.#expected.first === Expect.copyEnd) this.#expected.shift();
  }
}

/** Whether it is the end of a request. */
function isEnd(answer: Expected | undefined): boolean {
  return typeof answer === 'number' && answer <= Expect.inPlace;
}
