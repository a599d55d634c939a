/** A subscription has a `synchronous_commit` of its own, which is off by default (subscription-keeper.ts). */
import { statementsOf, type Token } from './tokens.ts';

/** The event trigger, and its function in `pg_catalog`. */
export const GUARD = 'folkmoot_synchronous_subscriptions';
/** For a row `p` of pg_proc: neither PostgreSQL's, whose oids are low, nor the guard. */
export const IS_USERS_FUNCTION = `p.oid >= 16384 AND NOT (p.pronamespace = 11 AND p.proname = '${GUARD}')`;

const OPTION = 'synchronous_commit';
const WEAKER = /^(?:off|false|no|0|local|remote_write)$/i;

const IN_BLOCK = /\b(?:create|alter)\s+subscription\b/i;
/** For PL/pgSQL, with the rights of the client. */
export const CORRECT_OWN = `DECLARE weak pg_catalog.name; BEGIN FOR weak IN
  SELECT subname FROM pg_catalog.pg_subscription s JOIN pg_catalog.pg_database d ON d.oid = s.subdbid
    WHERE datname = pg_catalog.current_database() AND subsynccommit NOT IN ('on', 'remote_apply')
      AND pg_catalog.pg_has_role(subowner, 'USAGE')
  LOOP EXECUTE pg_catalog.format('ALTER SUBSCRIPTION %I SET (${OPTION} = on)', weak); END LOOP; END`;

/** CREATE or ALTER SUBSCRIPTION, or a DO that has one in it. */
export function isOfSubscription(tokens: readonly Token[]): boolean {
  const [first, second] = tokens;
  if (first?.value === 'do') return tokens.some(({ kind, value }) => kind === 'text' && IN_BLOCK.test(value));
  return /^(?:create|alter)$/.test(first?.value ?? '') && second?.kind === 'word' && second.value === 'subscription';
}

/** Of such a statement: it starts a subscription with whatever value that has, so no rewriting helps. */
export function needsTrigger(tokens: readonly Token[]): boolean {
  return tokens[0]?.value === 'alter' && tokens[3]?.kind === 'word' && tokens[3].value === 'enable';
}

/**
 * The text with subscriptions that wait for standbys. Disabled ones too, since the session that enables them may have turned
 * event triggers off. All other bytes stay, whatever their encoding.
 */
export function withSynchronousSubscriptions(text: Buffer): Buffer {
  let sql = text.toString('latin1');
  for (const tokens of statementsOf(sql).filter(isOfSubscription).reverse()) sql = corrected(sql, tokens);
  return Buffer.from(sql, 'latin1');
}

function corrected(sql: string, tokens: readonly Token[]): string {
  const splice = (start: number, end: number, text: string): string => sql.slice(0, start) + text + sql.slice(end);
  const [first] = tokens;
  const last = tokens.at(-1);
  if (first === undefined || last === undefined) return sql;
  if (first.value === 'do') return splice(first.start, last.end, correctedBlock(sql.slice(first.start, last.end)));
  const open = tokens.findIndex((token) => isSymbol(token, '('));
  const option = tokens.findIndex(
    ({ kind, value }, at) => open >= 0 && at > open && kind !== 'text' && value === OPTION,
  );
  if (option >= 0) {
    const value = tokens[option + 2];
    return value !== undefined && WEAKER.test(value.value) ? splice(value.start, value.end, 'on') : sql;
  }
  // What is added to an incomplete statement would show in its syntax error.
  const isComplete = tokens.slice(3, -1).some(({ kind, value }) => kind === 'word' && value === 'publication');
  if (first.value !== 'create' || !isComplete) return sql;
  return isSymbol(last, ')')
    ? splice(last.start, last.start, `, ${OPTION} = on`)
    : splice(last.end, last.end, ` WITH (${OPTION} = on)`);
}

/** A block may compose its statements, so it is run as it is, within one that corrects the result before the commit. */
function correctedBlock(block: string): string {
  let quote = '$folkmoot$';
  while (block.includes(quote)) quote = `$_${quote.slice(1)}`;
  return `DO ${quote} BEGIN ${block}; ${CORRECT_OWN}; END ${quote}`;
}

function isSymbol({ kind, value }: Token, symbol: string): boolean {
  return kind === 'symbol' && value === symbol;
}
