/**
 * What the stored expressions of one database on one kind of server do with settings (sql/stored-expressions.ts). Searching them takes
 * long in a large schema, so it happens only when their digest has changed.
 */
import { isDeepStrictEqual } from 'node:util';
import {
  EXPRESSIONS_DIGEST,
  type Expressions,
  expressionsOf,
  RELATION_USES,
  SETTING_CALLS,
} from '../sql/stored-expressions.ts';
import type { AskCatalog, ReadingDone } from './catalog-reading.ts';

/** Only an expression that a function has defined waits for this. The gateways announce the others. */
const READ_EVERY_MS = 10_000;

export class ExpressionSurvey {
  /** Another object only after a change. */
  found: Expressions = { relations: [], names: [] };
  #digest = '';
  #hasUses = false;
  #readAt_ms = Number.NEGATIVE_INFINITY;

  isDue(now_ms: number, changingUntil_ms: number, needsUses: boolean): boolean {
    const isOld = this.#readAt_ms < changingUntil_ms || now_ms - this.#readAt_ms >= READ_EVERY_MS;
    return isOld || (needsUses && !this.#hasUses);
  }

  /** `needsUses`: some function sets unknown names, so it matters which relations use it. */
  read(now_ms: number, needsUses: boolean, ask: AskCatalog, done: ReadingDone): void {
    const then = (sql: string, next: (rows: readonly (readonly (string | null)[])[]) => void): void =>
      ask(sql, (rows, error) => (rows === null ? done(false, error) : next(rows)));
    then(EXPRESSIONS_DIGEST, ([row]) => {
      const digest = row?.[0] ?? '';
      const end = (found: Expressions, hasUses: boolean): void => {
        // Readings overlap, and the one that began later knows more.
        if (now_ms >= this.#readAt_ms) {
          if (!isDeepStrictEqual(found, this.found)) this.found = found;
          [this.#digest, this.#hasUses, this.#readAt_ms] = [digest, hasUses, now_ms];
        }
        done(true);
      };
      if (digest === this.#digest && (this.#hasUses || !needsUses)) return end(this.found, this.#hasUses);
      then(SETTING_CALLS, (calls) => {
        const found = expressionsOf(calls, []);
        if (needsUses || found.relations.length > 0)
          then(RELATION_USES, (uses) => end(expressionsOf(calls, uses), true));
        else end(found, false);
      });
    });
  }
}
