/**
 * What a gateway knows of the functions of one database, for all its pools and for the guard of commits.
 *
 * Sessions keep it current on their own backends (pool-functions.ts). An audit is the same reading on a connection of the gateway's
 * own, and also searches views, defaults and other stored expressions for what lowers commits. That is too slow for a session to wait for, so it runs in
 * the background (surveys.ts). Commits rely on audits only.
 */
import {
  type Findings,
  findingsOf,
  Risk,
  type Routine,
  routineOf,
  routinesQuery,
  versionsQuery,
} from '../sql/routines.ts';
import { Leaves } from '../sql/session-state.ts';
import type { AskCatalog, ReadingDone } from './catalog-reading.ts';
import { ExpressionSurvey } from './expression-survey.ts';
import type { PoolKind } from './kinds.ts';
import type { Answered, QuestionContext } from './questions.ts';

/** Nobody announces the functions that functions define, so readings and audits are repeated. Each is relied on for twice as long. */
export const READ_EVERY_MS = 1_000;
const AUDIT_EVERY_MS = 10_000;
/** A definition may not be committed yet when it is heard of, or not have reached a standby. */
const CHANGING_MS = 1_000;
/** A standby and the primary may differ, so neither removes a function while a reading of the other is relied on. */
const KEPT_MS = 2 * READ_EVERY_MS;
const NEVER = Number.NEGATIVE_INFINITY;
const NO_LIST = { snapshot: '', versions: [] as readonly string[] };

export class Readings {
  /** When the latest of those that have ended began. */
  latestAt_ms = NEVER;
  running = 0;

  note(began_ms: number): void {
    this.latestAt_ms = Math.max(this.latestAt_ms, began_ms);
  }
}

export class FunctionSurvey {
  readonly onPrimary = new Readings();
  changingUntil_ms = 0;
  /** Null unless an audit is under way. */
  awaitingAudit: (() => void)[] | null = null;
  readonly #time: Pick<QuestionContext, 'clock' | 'now_ms'>;
  readonly #byVersion = new Map<string, { readonly pieces: Routine[]; keptUntil_ms: number }>();
  #findings: Record<PoolKind, Findings | null> = { primary: null, read: null };
  #expressions = { primary: new ExpressionSurvey(), read: new ExpressionSurvey() };
  /** The primary's last list, which holds until a transaction that wrote ends there. A standby's snapshot does not show that. */
  #listed = NO_LIST;
  /** Null unless bodies are being read. */
  #awaitingBodies: (() => void)[] | null = null;
  #audit = { at_ms: NEVER, risks: 0 };

  constructor(time: Pick<QuestionContext, 'clock' | 'now_ms'>) {
    this.#time = time;
  }

  /** Bits of `Risk`; null without a recent audit. */
  get risks(): number | null {
    return this.#time.now_ms - this.#audit.at_ms > 2 * AUDIT_EVERY_MS ? null : this.#audit.risks;
  }

  get isAuditOutdated(): boolean {
    return this.#audit.at_ms < this.changingUntil_ms;
  }

  get isAuditDue(): boolean {
    const due_ms = this.isAuditOutdated ? this.changingUntil_ms : this.#audit.at_ms + AUDIT_EVERY_MS;
    return this.awaitingAudit === null && (this.risks === null || this.#time.now_ms >= due_ms);
  }

  /** A new survey would tell commits the same. */
  get isExpired(): boolean {
    return this.risks === null && this.awaitingAudit === null && this.#time.now_ms >= this.changingUntil_ms;
  }

  get #routines(): Routine[] {
    return [...this.#byVersion.values()].flatMap(({ pieces }) => pieces);
  }

  findingsFor(kind: PoolKind): Findings {
    this.#findings[kind] ??= findingsOf(this.#routines, this.#expressions[kind].found, kind === 'primary');
    return this.#findings[kind];
  }

  /** Where even the primary port leads to a standby. */
  forgetList(): void {
    this.#listed = NO_LIST;
  }

  /** Its functions are being changed, or another database may get its name. */
  changed(): void {
    this.#listed = NO_LIST;
    this.changingUntil_ms = this.#time.now_ms + CHANGING_MS;
  }

  /** After a restore, the same versions may stand for other functions. */
  clear(): void {
    this.#byVersion.clear();
    this.#expressions = { primary: new ExpressionSurvey(), read: new ExpressionSurvey() };
    this.#findings = { primary: null, read: null };
    this.#audit.at_ms = NEVER;
    this.changed();
  }

  /** `isClean`: the functions were read, and no stored expression lowers commits. */
  audited(at_ms: number, isClean: boolean): void {
    this.#audit = { at_ms, risks: isClean ? this.#routines.reduce((all, { risks }) => all | risks, 0) : Risk.any };
  }

  /** What sessions need. An audit leaves the expressions out, so that commits do not wait for them. */
  readWithExpressions(kind: PoolKind, ask: AskCatalog, done: ReadingDone): void {
    const { now_ms } = this.#time;
    this.read(kind, ask, (isRead, error) => {
      const expressions = this.#expressions[kind];
      const needsUses = (this.findingsFor(kind).calls.byAnyFunction & Leaves.unknownNames) !== 0;
      if (!isRead || !expressions.isDue(now_ms, this.changingUntil_ms, needsUses)) return done(isRead, error);
      const before = expressions.found;
      expressions.read(now_ms, needsUses, ask, (...outcome) => {
        if (expressions.found !== before) this.#findings[kind] = null;
        done(...outcome);
      });
    });
  }

  /** Readings may overlap: none removes a function that another has seen since it began. */
  read(kind: PoolKind, ask: AskCatalog, done: ReadingDone): void {
    const { clock } = this.#time;
    const margin_ms = kind === 'primary' ? 0 : KEPT_MS;
    const began_ms = clock.monotonic_ms();
    const adopt: Answered = (rows, error) => {
      if (rows !== null) this.#update(rows.map(routineOf), clock.monotonic_ms() + margin_ms, began_ms - margin_ms);
      done(rows !== null, error);
    };
    const before = kind === 'primary' ? this.#listed : NO_LIST;
    ask(versionsQuery(before.snapshot), (rows, error) => {
      if (rows === null) return done(false, error);
      const [snapshot = '', ...lists] = rows.map(([text]) => text ?? '');
      const versions = snapshot === before.snapshot ? before.versions : lists.flatMap((list) => list.split(','));
      if (kind === 'primary') this.#listed = { snapshot, versions };
      const unread = (): string[] => {
        const until_ms = clock.monotonic_ms() + margin_ms;
        return versions.filter((version) => !this.#keep(version, until_ms));
      };
      const readRest = (): void => this.#readBodies(unread(), ask, adopt);
      if (this.#awaitingBodies !== null && unread().length > 0) this.#awaitingBodies.push(readRest);
      else readRest();
    });
  }

  /** Clients that connect together would each read all functions, so others wait for the first, unless that is slow. */
  #readBodies(versions: readonly string[], ask: AskCatalog, adopt: Answered): void {
    if (versions.length === 0) {
      adopt([]);
      return;
    }
    const waiting: (() => void)[] = [];
    const release = (): void => {
      timeout.cancel();
      if (this.#awaitingBodies === waiting) this.#awaitingBodies = null;
      for (const goOn of waiting.splice(0)) goOn();
    };
    const timeout = this.#time.clock.after(READ_EVERY_MS, release);
    this.#awaitingBodies ??= waiting;
    ask(routinesQuery(versions), (rows, error) => {
      adopt(rows, error);
      release();
    });
  }

  /** False if that version is not known. */
  #keep(version: string, until_ms: number): boolean {
    const known = this.#byVersion.get(version);
    if (known !== undefined) known.keptUntil_ms = Math.max(known.keptUntil_ms, until_ms);
    return known !== undefined;
  }

  #update(routines: readonly Routine[], keptUntil_ms: number, goneBefore_ms: number): void {
    const added = routines.filter(({ version }) => !this.#keep(version, keptUntil_ms));
    for (const routine of added) {
      const pieces = this.#byVersion.get(routine.version)?.pieces ?? [];
      this.#byVersion.set(routine.version, { pieces: [...pieces, routine], keptUntil_ms });
    }
    const { size } = this.#byVersion;
    for (const [version, known] of this.#byVersion)
      if (known.keptUntil_ms < goneBefore_ms) this.#byVersion.delete(version);
    if (added.length > 0 || this.#byVersion.size < size) this.#findings = { primary: null, read: null };
  }
}
