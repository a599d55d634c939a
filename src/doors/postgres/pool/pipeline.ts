/**
 * Where a client's requests stand on its backend, by the rules of PostgreSQL's protocol. It does no I/O.
 *
 * It keeps the answers that are still owed, as far as they are not simply passed on: those of statements that are prepared, described
 * and closed, and the end of each request. They are numbers where there is nothing to remember.
 */
import { Status } from '../protocol/codes.ts';
import type { Described, ServerStatement } from '../session/prepared-statements.ts';

export const Expect = {
  /** ReadyForQuery of a Sync. */
  sync: 0,
  /** ReadyForQuery of a simple query or a function call. */
  query: 1,
  /** ReadyForQuery that the client does not know of. */
  syncUnseen: 2,
  /** ReadyForQuery of the gateway's call of `current_user`. */
  currentUser: 3,
  /** CloseComplete that the client waits for. */
  close: 4,
  /** CloseComplete that the client does not know of. */
  closeUnseen: 5,
  /** ParseComplete that the client waits for, of the statement without a name or in a session of its own. */
  parse: 6,
  /** ParseComplete that the client does not know of. */
  parseUnseen: 7,
  /** The description of a statement that the client waits for. */
  description: 8,
  /** No answer: here the client has ended a copy that PostgreSQL has not yet said to have begun. */
  copyEnd: 9,
} as const;

/** ParseComplete of a named statement. */
export interface ExpectedParse {
  readonly kind: 'parse';
  readonly statement: ServerStatement;
  /** What the client calls it; null when the client does not know of this one. */
  readonly name: string | null;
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

export type Expected = number | ExpectedParse | ExpectedClose | ExpectedDescription;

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
  #input: Input = 'synced';
  readonly #expected: Expected[] = [];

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

  get next(): Expected | undefined {
    return this.#expected[0];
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
    if (this.isCopying) return;
    this.#input = 'synced';
    this.#expected.push(answer);
  }

  /** CopyDone or CopyFail. */
  sendCopyEnd(): void {
    if (!this.isCopying && this.isBusy) this.#expected.push(Expect.copyEnd);
    this.#endCopy();
  }

  // --- what PostgreSQL says

  /** ParseComplete, CloseComplete or ParameterDescription; gives what it answers. */
  answered(): Expected | undefined {
    this.#dropCopyEnds();
    return isEnd(this.#expected[0]) ? undefined : this.#expected.shift();
  }

  /** CopyInResponse. The client may have sent all of the copy and more before this was known. */
  copyBegun(): void {
    const expected = this.#expected;
    const endAt = expected[0] === Expect.query ? 1 : 0;
    while (expected[0] === Expect.sync) {
      // It was sent behind the COPY and before its end, so PostgreSQL passes over it; another one has to come.
      expected.shift();
    }
    const hasEnded = expected[endAt] === Expect.copyEnd;
    if (hasEnded) expected.splice(endAt, 1);
    if (expected.length === 0) this.sendExtended();
    if (!hasEnded) this.#input = this.isUnsynced ? 'copyingUnsynced' : 'copying';
  }

  /** ErrorResponse; gives what will not be answered any more. */
  failed(): Expected[] {
    const expected = this.#expected;
    const end = expected.findIndex(isEnd);
    this.#endCopy();
    if (end < 0 && this.isUnsynced) this.#input = 'skipping';
    return expected.splice(0, end < 0 ? expected.length : end);
  }

  /** ReadyForQuery; gives the end that it answers, or null when none was owed. */
  requestEnded(status: number): number | null {
    const expected = this.#expected;
    this.#dropCopyEnds();
    if (!isEnd(expected[0])) return null;
    const answer = expected.shift() as number;
    this.status = status;
    if (expected.length > 0 && !this.isUnsynced && expected.every((each) => each === Expect.copyEnd))
      expected.length = 0;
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
    while (this.#expected[0] === Expect.copyEnd) this.#expected.shift();
  }
}

/** Whether it is the end of a request. */
function isEnd(answer: Expected | undefined): boolean {
  return typeof answer === 'number' && answer <= Expect.currentUser;
}

/** For a ParseComplete or CloseComplete: whether the client does not know of it. */
export function isUnseenAnswer(answer: Expected | undefined): boolean {
  if (typeof answer === 'object') return answer.kind !== 'parse' || answer.name === null;
  return answer === Expect.closeUnseen || answer === Expect.parseUnseen;
}
