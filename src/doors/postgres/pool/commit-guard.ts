/**
 * Any function can lower `synchronous_commit`, and PostgreSQL then reports a commit that no standby has. Where that may
 * have happened, the gateway keeps the report back until a standby has the commit. It asks each database in use whether
 * it has such a function: at first use, after a client of any gateway has defined one, and every ten seconds.
 */
import { FIND_LOWERING } from '../sql/weak-commits.ts';
import { MAY_COMMIT_ALONE, Mark } from './backend-marks.ts';
import type { PoolContext } from './pool-context.ts';
import { Probe } from './probe.ts';
import { type Aftermath, type QuorumDone, QuorumWait } from './quorum-wait.ts';
import type { ServerConnection } from './server-connection.ts';
import { WriteWatch } from './write-watch.ts';

const REFRESH_MS = 10_000;
/** A definition may not be committed yet when it is heard of. */
const CHANGING_MS = 1_000;
/** A locked catalog must not hold commits for longer: they are then taken for weak. */
const ASK_TIMEOUT_MS = 2_000;
/** Each takes a connection of its own, and clients may enter hundreds of databases at once. */
const ASKING_MAX = 2;

type GuardContext = PoolContext & { readonly isRestoring: boolean };

interface Finding {
  /** Null before the first answer. */
  lowers: boolean | null;
  /** What was asked for that answer. */
  survey: string;
  /** What is asked from now on. */
  nextSurvey: string;
  askedAt_ms: number;
  changingUntil_ms: number;
  /** Null while no question is open. */
  waiting: (() => void)[] | null;
}

const surveyWith = (more?: string): string => (more === undefined ? FIND_LOWERING : `${FIND_LOWERING}; ${more}`);

export class CommitGuard {
  readonly writes: WriteWatch;
  readonly #host: GuardContext;
  readonly #quorum: QuorumWait;
  readonly #survey: string;
  readonly #findings = new Map<string, Finding>();
  /** With their deadlines. */
  readonly #probes = new Map<Probe, number>();
  /** Questions that wait for their turn. */
  readonly #queued: (() => void)[] = [];

  constructor(host: GuardContext, aftermath: Aftermath | null) {
    this.#host = host;
    this.writes = new WriteWatch(host);
    this.#survey = surveyWith(aftermath?.survey);
    this.#quorum = new QuorumWait(host, 'committed', aftermath);
  }

  /** Whether a commit that is reported there now needs `confirm`. Asked for every transaction. */
  doubts(connection: ServerConnection): boolean {
    const finding = this.#findingOf(connection.database);
    const { now_ms } = this.#host;
    const isChanging = finding.askedAt_ms < finding.changingUntil_ms;
    const isDue = isChanging ? now_ms >= finding.changingUntil_ms : now_ms - finding.askedAt_ms >= REFRESH_MS;
    if (finding.waiting === null && (isDue || finding.survey !== finding.nextSurvey)) this.#ask(connection, finding);
    // What a function has set outlives the function.
    if (finding.lowers === true) connection.marks |= Mark.weakCommits;
    // Without a current catalog, the servers may have been set to hide warnings.
    return (
      (connection.marks & MAY_COMMIT_ALONE) !== 0 || finding.lowers !== false || isChanging || !this.#host.knowsUsers
    );
  }

  /** Calls `done` later, never now. */
  confirm(connection: ServerConnection, done: QuorumDone): void {
    const { lowers, waiting } = this.#findingOf(connection.database);
    if (lowers !== null || waiting === null) this.#wait(connection, done);
    else waiting.push(() => (this.doubts(connection) ? this.#wait(connection, done) : done(true)));
  }

  /** Its functions are being changed, or another database may get its name. */
  changed(database: string): void {
    this.#findingOf(database).changingUntil_ms = this.#host.now_ms + CHANGING_MS;
  }

  /** While a database moves, it is asked what its next group would ask: `survey` is that of its `Aftermath`. Null: it stays. */
  expectMove(database: string, survey: string | null): void {
    this.#findingOf(database).nextSurvey = survey === null ? this.#survey : surveyWith(survey);
  }

  /** The database has come from that group, with its functions. So its first commit here waits for no survey. */
  adopt(database: string, from: CommitGuard): void {
    const finding = from.#findings.get(database);
    from.expectMove(database, null);
    if (finding?.survey === this.#survey)
      this.#findings.set(database, { ...finding, nextSurvey: this.#survey, waiting: null });
  }

  /** Ten times a second, and when roles have moved. */
  sweep(): void {
    const { now_ms, routes, isRestoring } = this.#host;
    this.writes.sweep();
    this.#quorum.sweep();
    for (const [probe, until_ms] of this.#probes) if (probe.epoch !== routes.epoch || now_ms > until_ms) probe.end();
    for (const [database, { askedAt_ms, changingUntil_ms, waiting, lowers, nextSurvey }] of this.#findings) {
      // It holds only the word of a move.
      if (lowers === null && nextSurvey !== this.#survey) continue;
      const isOld = now_ms - Math.max(askedAt_ms, changingUntil_ms) > 2 * REFRESH_MS;
      if ((isOld || isRestoring) && waiting === null) this.#findings.delete(database);
    }
  }

  end(): void {
    this.#queued.length = 0;
    for (const probe of this.#probes.keys()) probe.end();
    this.writes.end();
    this.#quorum.end();
  }

  #wait(connection: ServerConnection, done: QuorumDone): void {
    this.writes.mayHaveWritten(connection, (mayHave) => {
      // A question to a primary that was replaced meanwhile could hang, and all later waits behind it.
      if (connection.isClosed) done(false);
      else if (mayHave) this.#quorum.wait(connection, done);
      else done(true);
    });
  }

  #findingOf(database: string): Finding {
    let finding = this.#findings.get(database);
    if (finding === undefined) {
      finding = {
        lowers: null,
        survey: '',
        nextSurvey: this.#survey,
        askedAt_ms: 0,
        changingUntil_ms: 0,
        waiting: null,
      };
      this.#findings.set(database, finding);
    }
    return finding;
  }

  #ask({ node, database }: ServerConnection, finding: Finding): void {
    const { routes } = this.#host;
    const { epoch } = routes;
    const waiting: (() => void)[] = [];
    finding.waiting = waiting;
    this.#queued.push(() => {
      const { now_ms } = this.#host;
      const survey = finding.nextSurvey;
      const answered = (lowers: boolean): void => {
        finding.lowers = lowers;
        finding.survey = survey;
        finding.askedAt_ms = now_ms;
        finding.waiting = null;
        for (const goOn of waiting) goOn();
      };
      if (epoch !== routes.epoch) return answered(true);
      const probe = new Probe(this.#host, node, database);
      this.#probes.set(probe, now_ms + ASK_TIMEOUT_MS);
      probe.ask(`SET statement_timeout = ${ASK_TIMEOUT_MS}; ${survey}`, (rows) => {
        probe.end();
        this.#probes.delete(probe);
        answered(rows?.length !== 0);
        this.#askNext();
      });
    });
    this.#askNext();
  }

  #askNext(): void {
    while (this.#probes.size < ASKING_MAX && this.#queued.length > 0) this.#queued.shift()?.();
  }
}
