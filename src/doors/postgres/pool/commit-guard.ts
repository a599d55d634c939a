/**
 * Any function can lower `synchronous_commit`, and PostgreSQL then reports a commit that no standby has. Where that may
 * have happened, the gateway keeps the report back until a standby has the commit. The survey of the database tells
 * whether it has such a function (function-survey.ts).
 *
 * In a demoted cluster a client can still lift the read-only default. What it commits then is never reported.
 */
import { Risk } from '../sql/routines.ts';
import { MAY_COMMIT_ALONE, Mark } from './backend-marks.ts';
import type { PoolContext } from './pool-context.ts';
import { type Aftermath, type QuorumDone, QuorumWait } from './quorum-wait.ts';
import type { ServerConnection } from './server-connection.ts';
import { WriteWatch } from './write-watch.ts';

export class CommitGuard {
  readonly writes: WriteWatch;
  readonly #host: PoolContext;
  readonly #quorum: QuorumWait;
  /** The bits of `Risk` for which commits wait in this group. */
  readonly #risks: number;

  constructor(host: PoolContext, aftermath: Aftermath | null) {
    this.#host = host;
    this.writes = new WriteWatch(host);
    this.#risks = Risk.lowersCommits | (aftermath === null ? 0 : Risk.changesRoles);
    this.#quorum = new QuorumWait(host, 'committed', aftermath);
  }

  /** Whether a commit that is reported there now needs `confirm`. Asked for every transaction. */
  doubts(connection: ServerConnection): boolean {
    const { surveys, knowsUsers, routes } = this.#host;
    if (routes.losesCommits) return true;
    const survey = surveys.of(connection.database);
    if (survey.isAuditDue) surveys.audit(connection);
    const { risks } = survey;
    // What a function has set outlives the function.
    if (risks !== null && (risks & this.#risks) !== 0) connection.marks |= Mark.weakCommits;
    // Without a current catalog, the servers may have been set to hide warnings.
    return (connection.marks & MAY_COMMIT_ALONE) !== 0 || risks === null || survey.isAuditOutdated || !knowsUsers;
  }

  /** Calls `done` later, never now. */
  confirm(connection: ServerConnection, done: QuorumDone): void {
    const { risks, awaitingAudit } = this.#host.surveys.of(connection.database);
    if (risks !== null || awaitingAudit === null) this.#wait(connection, done);
    else
      awaitingAudit.push(() => {
        if (connection.isClosed) done(false);
        else if (this.doubts(connection)) this.#wait(connection, done);
        else done(true);
      });
  }

  #wait(connection: ServerConnection, done: QuorumDone): void {
    this.writes.mayHaveWritten(connection, (mayHave) => {
      if (connection.isClosed || (mayHave && this.#host.routes.losesCommits)) done(false);
      else if (mayHave) this.#quorum.wait(connection, done);
      else done(true);
    });
  }
}
