/**
 * Answers that a connection to PostgreSQL still owes, as far as they are not simply passed on: those of statements that are prepared,
 * described and closed, and the end of each request. Kept in order; numbers where there is nothing to remember.
 */
import type { Described, ServerStatement } from '../session/prepared-statements.ts';

export const Expect = {
  /** ReadyForQuery of a Sync. */
  sync: 0,
  /** ReadyForQuery of a simple query or a function call. */
  query: 1,
  /** ReadyForQuery that the client does not know of. */
  syncUnseen: 2,
  /** CloseComplete that the client waits for. */
  close: 3,
  /** CloseComplete that the client does not know of. */
  closeUnseen: 4,
  /** ParseComplete that the client waits for, of the statement without a name or in a session of its own. */
  parse: 5,
  /** ParseComplete that the client does not know of. */
  parseUnseen: 6,
  /** The description of a statement that the client waits for. */
  description: 7,
  /** No answer: here the client has ended a copy that PostgreSQL has not yet said to have begun. */
  copyEnd: 8,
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

/** Whether it is the end of a request. */
export function isEnd(answer: Expected): boolean {
  return typeof answer === 'number' && answer <= Expect.syncUnseen;
}

export function isUnseenAnswer(answer: Expected): boolean {
  return answer === Expect.closeUnseen || answer === Expect.parseUnseen;
}
