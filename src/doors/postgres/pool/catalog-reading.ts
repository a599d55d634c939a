/** How the surveys ask a database, on whichever connection their caller has. */
import type { Answered } from './questions.ts';

export type AskCatalog = (sql: string, done: Answered) => void;
/** `error` is the ErrorResponse, if there was one. */
export type ReadingDone = (isRead: boolean, error?: Buffer) => void;
