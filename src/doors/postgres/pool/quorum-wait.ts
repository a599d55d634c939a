/**
 * Waits until what the primary has done so far would survive a failover. All who came before a question leaves share it.
 *
 * - `committed`: every commit so far, also one that PostgreSQL has not flushed. It writes a commit of its own behind them.
 * - `flushed`: the log that the primary has flushed, which is all that logical decoding reads. It writes nothing, since a
 *   consumer would be sent that, too.
 */

import type { NodeId } from '../../../cluster/view.ts';
import { SAFE_LSN } from '../../../postgres-rules/lsn.ts';
import type { Failure } from '../errors.ts';
import type { PoolContext } from './pool-context.ts';
import type { Answered, Line } from './questions.ts';
import type { Rows } from './server-connection.ts';

const COMMIT_BEHIND = `SELECT pg_logical_emit_message(true, 'folkmoot', '') WHERE pg_current_wal_insert_lsn() > ${SAFE_LSN}`;
const POLL_MS = 2;

/** What the requests are told that began until then. */
export interface Remark {
  readonly until_ms: number;
  readonly failure: Failure;
}

/** False: the server was lost, or is not the primary any more. */
export type QuorumDone = (isSafe: boolean, remarks?: readonly Remark[]) => void;

/** Asks the primary that is waited for, and fails once its epoch is over. */
export type AskPrimary = (sql: string, done: Answered) => void;

/** What else commits wait for. The last of `rows` answers `question`; `ask` may be used until `done`. */
export interface Aftermath {
  readonly question: string;
  settle(rows: Rows, ask: AskPrimary, done: QuorumDone): void;
}

interface Waiter {
  readonly node: NodeId;
  readonly epoch: number;
  readonly done: QuorumDone;
  readonly isRepeated?: true;
}

export class QuorumWait {
  readonly #host: PoolContext;
  readonly #covers: 'committed' | 'flushed';
  readonly #aftermath: Aftermath | null;
  readonly #line: Line;
  #waiting: Waiter[] = [];
  #isAsking = false;

  constructor(host: PoolContext, covers: 'committed' | 'flushed', aftermath: Aftermath | null = null) {
    this.#aftermath = aftermath;
    this.#host = host;
    this.#covers = covers;
    this.#line = host.questions.line();
  }

  /** Calls `done` later, never now. */
  wait({ node, epoch }: Pick<Waiter, 'node' | 'epoch'>, done: QuorumDone): void {
    this.#waiting.push({ node, epoch, done });
    this.#ask();
  }

  #ask(): void {
    const waiting = this.#waiting;
    const latest = waiting.findLast(({ epoch }) => epoch === this.#host.routes.epoch) ?? waiting[0];
    if (this.#isAsking || latest === undefined) return;
    this.#waiting = [];
    this.#isAsking = true;
    const { routes } = this.#host;
    const { node, epoch } = latest;
    // A replaced primary may never answer, and all later waits would stand behind that question.
    const ask: AskPrimary = (sql, done) =>
      epoch === routes.epoch ? this.#line.ask(node, sql, done) : queueMicrotask(() => done(null));
    const finish: QuorumDone = (isSafe, remarks) => {
      this.#isAsking = false;
      // The server may have ended only this backend, as a move does when it replaces the database `postgres`.
      const mayRepeat = !isSafe && !this.#line.leadsTo(node) && epoch === routes.epoch;
      for (const each of waiting) {
        const isMeant = each.node === node && each.epoch === epoch;
        if (isMeant && mayRepeat && !each.isRepeated) this.#waiting.unshift({ ...each, isRepeated: true });
        else each.done(isSafe && isMeant, remarks);
      }
      this.#ask();
    };
    if (this.#covers === 'committed') this.#commit(ask, finish);
    else this.#poll(ask, 'pg_current_wal_flush_lsn()', finish);
  }

  #commit(ask: AskPrimary, finish: QuorumDone): void {
    const aftermath = this.#aftermath;
    ask(aftermath === null ? COMMIT_BEHIND : `${COMMIT_BEHIND}; ${aftermath.question}`, (rows) => {
      if (rows === null || aftermath === null) finish(rows !== null);
      else aftermath.settle(rows, ask, finish);
    });
  }

  #poll(ask: AskPrimary, position: string, finish: QuorumDone): void {
    ask(`SELECT lsn, lsn <= ${SAFE_LSN} FROM (SELECT ${position}) asked(lsn)`, (rows) => {
      const [lsn, isSafe] = rows?.[0] ?? [];
      if (isSafe !== 'f') {
        finish(isSafe === 't');
        return;
      }
      this.#host.clock.after(POLL_MS, () => this.#poll(ask, `'${lsn}'::pg_lsn`, finish));
    });
  }
}
