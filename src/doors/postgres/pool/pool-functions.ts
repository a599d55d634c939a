/**
 * The survey of functions as the sessions of one pool use it. To ask a backend for all that it has costs more than most transactions
 * do, so a session asks only for what its statements can reach (sql/call-graph.ts).
 */
import { fieldOf } from '../protocol/messages.ts';
import type { CallGraph } from '../sql/call-graph.ts';
import { type Findings, NEUTRAL_SETTINGS } from '../sql/routines.ts';
import type { AskCatalog } from './catalog-reading.ts';
import { type FunctionSurvey, READ_EVERY_MS, Readings } from './function-survey.ts';
import type { PoolKind } from './kinds.ts';
import type { PoolContext } from './pool-context.ts';
import type { ServerConnection } from './server-connection.ts';

const INSUFFICIENT_PRIVILEGE = '42501';

export class PoolFunctions implements Findings {
  readonly #host: PoolContext;
  readonly #kind: PoolKind;
  readonly #survey: FunctionSurvey;
  #readings: Readings;
  readonly #createdAt_ms: number;

  constructor(host: PoolContext, kind: PoolKind, database: string) {
    this.#host = host;
    this.#kind = kind;
    this.#survey = host.surveys.of(database);
    // A role may choose to read standbys that lag, so its readings there spare no other pool its own.
    this.#readings = kind === 'primary' ? this.#survey.onPrimary : new Readings();
    this.#createdAt_ms = host.now_ms;
  }

  get calls(): CallGraph {
    return this.#survey.findingsFor(this.#kind).calls;
  }

  get customSettings(): readonly string[] {
    return this.#survey.findingsFor(this.#kind).customSettings;
  }

  get mentionedSettings(): readonly string[] {
    return this.#survey.findingsFor(this.#kind).mentionedSettings;
  }

  get runGivenText(): boolean {
    return this.#survey.findingsFor(this.#kind).runGivenText;
  }

  get dblinkSchema(): string | null {
    return this.#survey.findingsFor(this.#kind).dblinkSchema;
  }

  /** Functions are known to have changed, or have not been read since the pool was made. */
  get isOutdated(): boolean {
    return this.#readings.latestAt_ms < Math.max(this.#survey.changingUntil_ms, this.#createdAt_ms);
  }

  /** In a busy database, one session's reading does for all. */
  get isDue(): boolean {
    const { latestAt_ms, running } = this.#readings;
    return this.isOutdated || this.#host.now_ms - latestAt_ms >= (running > 0 ? 2 : 1) * READ_EVERY_MS;
  }

  /** Nothing short of closing a connection ends the links that a client may have opened on it. */
  get mayHaveLinks(): boolean {
    return this.dblinkSchema !== null || this.isOutdated;
  }

  /** The connection may be closed when `done` is called. */
  refresh(connection: ServerConnection, done: () => void): void {
    const { now_ms } = this.#host;
    const readings = this.#readings;
    const ask: AskCatalog = (sql, answered) =>
      connection.work(`${NEUTRAL_SETTINGS}; ${sql}`, (error, rows) =>
        error === null ? answered(rows) : answered(null, error),
      );
    readings.running += 1;
    this.#survey.readWithExpressions(this.#kind, ask, (isRead, error) => {
      readings.running -= 1;
      if (isRead) readings.note(now_ms);
      if (error !== undefined && fieldOf(error, 0, error.length, 'C') === INSUFFICIENT_PRIVILEGE)
        this.#denied(connection, done);
      else done();
    });
  }

  /** The role may not read the catalog. Only a known change is worth a connection, and what is skipped counts for no other pool. */
  #denied(connection: ServerConnection, done: () => void): void {
    const { now_ms, surveys } = this.#host;
    const end = (): void => {
      if (this.#readings === this.#survey.onPrimary) this.#readings = new Readings();
      this.#readings.note(now_ms);
      done();
    };
    if (this.isOutdated) surveys.readAsSuperuser(this.#kind, connection, end);
    else end();
  }
}
