/**
 * Waits until what the primary has done so far would survive a failover. All who came before a question leaves share it.
 *
 * - `committed`: every commit so far, also one that PostgreSQL has not flushed. It writes a commit of its own behind them.
 * - `flushed`: the log that the primary has flushed, which is all that logical decoding reads. It writes nothing, since a
 *   consumer would be sent that, too.
 */
import type { NodeId } from '../../../cluster/view.ts';
import type { Failure } from '../errors.ts';
import type { PoolContext } from './pool-context.ts';
import { Probe } from './probe.ts';
import type { Rows } from './server-connection.ts';

/** A commit waits for one standby at most, so the furthest one counts. */
const SAFE_LSN = `CASE WHEN current_setting('synchronous_standby_names') = '' THEN pg_current_wal_flush_lsn()
  ELSE coalesce((SELECT max(flush_lsn) FROM pg_stat_replication WHERE sync_priority > 0), '0/0') END`;
const COMMIT_BEHIND = `SELECT pg_logical_emit_message(true, 'folkmoot', '') WHERE pg_current_wal_insert_lsn() > ${SAFE_LSN}`;
const POLL_MS = 2;

/** What the requests are told that began until then. */
export interface Remark {
  readonly until_ms: number;
  readonly failure: Failure;
}

/** False: the server was lost, or is not the primary any more. */
export type QuorumDone = (isSafe: boolean, remarks?: readonly Remark[]) => void;

/** What else commits wait for. The last of `rows` answers `question`; `probe` is free until `done`. */
export interface Aftermath {
  /** Gives a row in a database whose commits need it. */
  readonly survey: string;
  readonly question: string;
  settle(rows: Rows, probe: Probe, done: QuorumDone): void;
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
  #waiting: Waiter[] = [];
  #probe: Probe | null = null;
  #isAsking = false;
  #isEnded = false;
  #usedAt_ms = 0;

  constructor(host: PoolContext, covers: 'committed' | 'flushed', aftermath: Aftermath | null = null) {
    this.#aftermath = aftermath;
    this.#host = host;
    this.#covers = covers;
  }

  /** Calls `done` later, never now. */
  wait({ node, epoch }: Pick<Waiter, 'node' | 'epoch'>, done: QuorumDone): void {
    this.#waiting.push({ node, epoch, done });
    this.#ask();
  }

  /** Ten times a second, and when roles have moved. */
  sweep(): void {
    const { routes, now_ms, limits } = this.#host;
    const isUnused = !this.#isAsking && now_ms - this.#usedAt_ms > limits.serverIdle_ms;
    if (isUnused || this.#probe?.epoch !== routes.epoch) this.#probe?.end();
  }

  end(): void {
    this.#isEnded = true;
    this.#waiting = [];
    this.#probe?.end();
  }

  #ask(): void {
    const waiting = this.#waiting;
    const node = waiting.at(-1)?.node;
    if (this.#isAsking || node === undefined) return;
    this.#waiting = [];
    this.#isAsking = true;
    this.#usedAt_ms = this.#host.now_ms;
    if (this.#probe?.node !== node || this.#probe.epoch !== this.#host.routes.epoch) this.#probe?.end();
    if (this.#probe === null || this.#probe.isClosed) this.#probe = new Probe(this.#host, node);
    const probe = this.#probe;
    const finish: QuorumDone = (isSafe, remarks) => {
      this.#isAsking = false;
      // The server may have ended only this backend, as a move does when it replaces the database `postgres`.
      const mayRepeat = !isSafe && probe.isClosed && !this.#isEnded && probe.epoch === this.#host.routes.epoch;
      for (const each of waiting) {
        const isMeant = each.node === node && each.epoch === probe.epoch;
        if (isMeant && mayRepeat && !each.isRepeated) this.#waiting.unshift({ ...each, isRepeated: true });
        else each.done(isSafe && isMeant, remarks);
      }
      this.#ask();
    };
    if (this.#covers === 'committed') this.#commit(probe, finish);
    else this.#poll(probe, 'pg_current_wal_flush_lsn()', finish);
  }

  #commit(probe: Probe, finish: QuorumDone): void {
    const aftermath = this.#aftermath;
    probe.ask(aftermath === null ? COMMIT_BEHIND : `${COMMIT_BEHIND}; ${aftermath.question}`, (rows) => {
      if (rows === null || aftermath === null) finish(rows !== null);
      else aftermath.settle(rows, probe, finish);
    });
  }

  #poll(probe: Probe, position: string, finish: QuorumDone): void {
    probe.ask(`SELECT lsn, lsn <= ${SAFE_LSN} FROM (SELECT ${position}) asked(lsn)`, (rows) => {
      const [lsn, isSafe] = rows?.[0] ?? [];
      if (isSafe !== 'f') {
        finish(isSafe === 't');
        return;
      }
      this.#host.clock.after(POLL_MS, () => {
        if (probe.isClosed) finish(false);
        else this.#poll(probe, `'${lsn}'::pg_lsn`, finish);
      });
    });
  }
}
