/** A subscription has a `synchronous_commit` of its own, which is off by default (subscription-keeper.ts). */
import { statementsOf, type Token } from './tokens.ts';

const OPTION = 'synchronous_commit';
const WEAKER = /^(?:off|false|no|0|local|remote_write)$/i;

/** CREATE or ALTER SUBSCRIPTION. */
export function isOfSubscription([first, second]: readonly Token[]): boolean {
  return /^(?:create|alter)$/.test(first?.value ?? '') && second?.kind === 'word' && second.value === 'subscription';
}

/** The text with subscriptions that wait for standbys. All other bytes stay, whatever their encoding. */
export function withSynchronousSubscriptions(text: Buffer): Buffer {
  let sql = text.toString('latin1');
  for (const tokens of statementsOf(sql).filter(isOfSubscription).reverse()) sql = corrected(sql, tokens);
  return Buffer.from(sql, 'latin1');
}

function corrected(sql: string, tokens: readonly Token[]): string {
  const splice = (start: number, end: number, text: string): string => sql.slice(0, start) + text + sql.slice(end);
  const open = tokens.findIndex((token) => isSymbol(token, '('));
  const option = tokens.findIndex(
    ({ kind, value }, at) => open >= 0 && at > open && kind !== 'text' && value === OPTION,
  );
  if (option >= 0) {
    const value = tokens[option + 2];
    return value !== undefined && WEAKER.test(value.value) ? splice(value.start, value.end, 'on') : sql;
  }
  const last = tokens.at(-1);
  if (tokens[0]?.value !== 'create' || last === undefined) return sql;
  return isSymbol(last, ')')
    ? splice(last.start, last.start, `, ${OPTION} = on`)
    : splice(last.end, last.end, ` WITH (${OPTION} = on)`);
}

function isSymbol({ kind, value }: Token, symbol: string): boolean {
  return kind === 'symbol' && value === symbol;
}
