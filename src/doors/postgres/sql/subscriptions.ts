/** A subscription has a `synchronous_commit` of its own, which is off by default (subscription-keeper.ts). */

import { STATEMENT_COSTS, SUBSCRIPTION_GUARD } from '../../../postgres-rules/names.ts';
import { type Token, wordAt } from '../../../postgres-rules/tokens.ts';

/** For a row `p` of pg_proc: neither PostgreSQL's, whose oids are low, nor the guard's. */
export const IS_USERS_FUNCTION = `p.oid >= 16384 AND NOT (p.pronamespace = 11 
  AND (pg_catalog.starts_with(p.proname, '${SUBSCRIPTION_GUARD}') OR p.proname = '${STATEMENT_COSTS}'))`;

const CHANGE = /\b(?:create|alter)\s+subscription\b/i;

/** CREATE or ALTER SUBSCRIPTION, or a DO that may have one in it. */
export function isOfSubscription(tokens: readonly Token[]): boolean {
  const first = wordAt(tokens, 0);
  return first === 'do' ? tokens.some(({ value }) => CHANGE.test(value)) : CHANGE.test(`${first} ${wordAt(tokens, 1)}`);
}
