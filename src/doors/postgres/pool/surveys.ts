/** The surveys of a group's databases, and the readings of them that need a connection of the gateway's own. */
import { LOWERING_EXPRESSIONS } from '../sql/weak-commits.ts';
import type { AskCatalog } from './catalog-reading.ts';
import { FunctionSurvey } from './function-survey.ts';
import type { PoolKind } from './kinds.ts';
import type { QuestionContext, Questions } from './questions.ts';
import type { ServerConnection } from './server-connection.ts';

/** A locked catalog must not hold commits for longer: they are then taken for weak. */
const TIMEOUT_MS = 2_000;
const SETTINGS = { statement_timeout: String(TIMEOUT_MS), quote_all_identifiers: 'off', jit: 'off' };
/** Clients may enter hundreds of databases at once. */
const CONNECTIONS_MAX = 2;

interface SurveyContext extends QuestionContext {
  readonly questions: Questions;
  readonly isRestoring: boolean;
  readonly pools: ReadonlyMap<string, { readonly database: string }>;
}

export class Surveys {
  readonly #host: SurveyContext;
  readonly #byDatabase = new Map<string, FunctionSurvey>();
  readonly #queued: (() => void)[] = [];
  readonly #awaitingReading = new Map<string, (() => void)[]>();
  #connections = 0;
  #base: number | undefined;

  constructor(host: SurveyContext) {
    this.#host = host;
  }

  /** It stays the same object while the database has a pool. */
  of(database: string): FunctionSurvey {
    let survey = this.#byDatabase.get(database);
    if (survey === undefined) {
      survey = new FunctionSurvey(this.#host);
      this.#byDatabase.set(database, survey);
    }
    return survey;
  }

  /** The database has come from that group, with its functions. So its first commit here waits for no audit. */
  adopt(database: string, from: Surveys): void {
    this.#byDatabase.set(database, from.of(database));
    from.#byDatabase.delete(database);
  }

  /** Audits the database of a connection to the primary. */
  audit(beside: ServerConnection): void {
    const survey = this.of(beside.database);
    const waiting: (() => void)[] = [];
    survey.awaitingAudit = waiting;
    this.#connect(beside, (ask, close) => {
      const { now_ms } = this.#host;
      const end = (isClean: boolean): void => {
        close();
        // An audit that a move has cut off says nothing about the database.
        if (this.#byDatabase.get(beside.database) === survey) survey.audited(now_ms, isClean);
        survey.awaitingAudit = null;
        for (const goOn of waiting) goOn();
      };
      ask(`${LOWERING_EXPRESSIONS} LIMIT 1`, (rows) =>
        rows?.length === 0 ? survey.read('primary', ask, end) : end(false),
      );
    });
  }

  /** For a connection whose role may not read the catalog. All who come before the reading begins share it. */
  readAsSuperuser(kind: PoolKind, beside: ServerConnection, done: () => void): void {
    const survey = this.of(beside.database);
    const key = `${kind} ${beside.node} ${beside.epoch} ${beside.database}`;
    const waiting = this.#awaitingReading.get(key) ?? [];
    if (waiting.push(done) > 1) return;
    this.#awaitingReading.set(key, waiting);
    this.#connect(beside, (ask, close) => {
      this.#awaitingReading.delete(key);
      survey.readWithExpressions(kind, ask, () => {
        close();
        for (const goOn of waiting) goOn();
      });
    });
  }

  /** Ten times a second. */
  sweep(): void {
    const { pools, isRestoring, routes } = this.#host;
    const isReplaced = isRestoring || routes.view.base !== this.#base;
    this.#base = routes.view.base;
    const used = new Set([...pools.values()].map(({ database }) => database));
    for (const [database, survey] of this.#byDatabase) {
      if (routes.isFed) survey.forgetList();
      if (isReplaced) survey.clear();
      else if (survey.isExpired && !used.has(database)) this.#byDatabase.delete(database);
    }
  }

  #connect({ node, database }: ServerConnection, use: (ask: AskCatalog, close: () => void) => void): void {
    const { routes, questions } = this.#host;
    const { epoch } = routes;
    const line = questions.line({ database, timeout_ms: TIMEOUT_MS, settings: SETTINGS });
    const ask: AskCatalog = (sql, done) =>
      epoch === routes.epoch ? line.ask(node, sql, done) : queueMicrotask(() => done(null));
    const close = (): void => {
      line.close();
      this.#connections -= 1;
      this.#startNext();
    };
    this.#queued.push(() => use(ask, close));
    this.#startNext();
  }

  #startNext(): void {
    if (this.#connections === CONNECTIONS_MAX || this.#queued.length === 0) return;
    this.#connections += 1;
    this.#queued.shift()?.();
  }
}
