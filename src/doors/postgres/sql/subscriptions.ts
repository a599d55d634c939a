/** A subscription has a `synchronous_commit` of its own, which is off by default (subscription-keeper.ts). */
import { statementsOf, type Token, wordAt } from './tokens.ts';

/** The event trigger, and its functions in `pg_catalog`. */
export const GUARD = 'folkmoot_synchronous_subscriptions';
/** Corrects with a superuser's rights. It exists only beside users' functions that lend those to change subscriptions. */
export const PRIVILEGED_GUARD = `${GUARD}_privileged`;
/** For a row `p` of pg_proc: neither PostgreSQL's, whose oids are low, nor the guard. */
export const IS_USERS_FUNCTION = `p.oid >= 16384 AND NOT (p.pronamespace = 11 AND p.proname IN ('${GUARD}', '${PRIVILEGED_GUARD}'))`;
/** From PostgreSQL 17 on, this setting turns all event triggers off. */
export const TRIGGERS_SETTING = 'event_triggers';
/** No event trigger sees this. */
const WRITES_CATALOG =
  /\b(?:update|into|delete\s+from)\s+(?:only\s+)?(?:"?pg_catalog"?\s*\.\s*)?"?pg_(?:subscription|event_trigger)\b|\bcopy\s+[\w."\s]{0,16}\bpg_subscription\b(?!"?\s*(?:\([\w",\s]*\)\s*)?to\b)/i;
/** Applications have tables and columns of that name, so the SET of an UPDATE does not count. */
const TURNS_OFF =
  /\b(?:set(?<!(?<!--.{0,200})\bupdate\s+(?:[\w."%]+\s+){0,4}set)\s+(?:local\s+|session\s+)?"?|set_config\W+)event_triggers\b|\balter\s+event\s+trigger\b/i;
const IN_BLOCK = /\b(?:create|alter)\s+subscription\b/i;
/** In the body of a function or block. */
export const STOPS_TRIGGERS = new RegExp(`${TURNS_OFF.source}|${WRITES_CATALOG.source}`, 'i');
/** Also in a parameter, where the last byte of its length may look like a letter. */
export const CHANGES_SUBSCRIPTIONS = new RegExp(`(?:create|alter)\\s+subscription\\b|${WRITES_CATALOG.source}`, 'i');
const STARTS_WORKER =
  /create\s+subscription\b[^;]{0,200}\bconnection\s+['%$]|alter\s+subscription\b[^;]{0,200}\b(?:enable|synchronous_commit)\b/;
/** Stricter, since it counts also where triggers seem to fire, and applications have subscriptions of their own. */
export const WEAKENS_SUBSCRIPTIONS = new RegExp(`${STARTS_WORKER.source}|${WRITES_CATALOG.source}`, 'i');

const OPTION = 'synchronous_commit';
const OFF = /^(?:off|false|0)$/i;
const WEAKER = /^(?:off|false|no|0|local|remote_write)$/i;
const SETTERS = /^(?:set_config|pg_settings)$/;
const CATALOGS = /^pg_(?:subscription|event_trigger)$/;
/** How statements begin that run functions or close cursors, and that any other one may follow in their transaction. */
const RUNS_FUNCTIONS =
  /^(?:select|with|values|table|insert|update|delete|merge|execute|fetch|move|close|explain|truncate|refresh|\(|(?:create|alter) (?:table|temp|temporary|unlogged|materialized|domain|extension)) /;

/** How a statement runs functions. A `routine`, CALL or DO, may commit, and the client's rows may have to follow a `copy`. */
export type Running = 'plain' | 'routine' | 'copy';
/**
 * What the gateway adds in a session: nothing while the `trigger` fires, else a correction behind `statements`. Where code
 * is also known to change subscriptions, all `commits` get one, or are refused.
 */
export type Guarding = 'trigger' | 'statements' | 'commits';

/** ALTER SUBSCRIPTION would need a connection to each database. Workers notice this just as well. */
export const CORRECT_ALL = `UPDATE pg_catalog.pg_subscription SET subsynccommit = 'on'
  WHERE subenabled AND subsynccommit OPERATOR(pg_catalog.<>) ALL ('{on,remote_apply}'::pg_catalog.text[])`;
/** For PL/pgSQL, with the rights of the client. A disabled subscription confirms nothing, and stays as it was told. */
export const CORRECT_OWN = `DECLARE weak pg_catalog.name; BEGIN FOR weak IN
  SELECT subname FROM pg_catalog.pg_subscription s JOIN pg_catalog.pg_database d ON d.oid = s.subdbid
    WHERE datname = pg_catalog.current_database() AND subenabled AND subsynccommit NOT IN ('on', 'remote_apply')
      AND pg_catalog.pg_has_role(subowner, 'USAGE') AND pg_catalog.current_setting('transaction_read_only') = 'off'
  LOOP EXECUTE pg_catalog.format('ALTER SUBSCRIPTION %I SET (${OPTION} = on)', weak); END LOOP; END`;
/** For PL/pgSQL. */
export const ENABLE_GUARD = `IF pg_catalog.current_setting('is_superuser') = 'on'
    AND pg_catalog.current_setting('transaction_read_only') = 'off'
    AND EXISTS (SELECT FROM pg_catalog.pg_event_trigger WHERE evtname = '${GUARD}' AND evtenabled <> 'A')
  THEN ALTER EVENT TRIGGER ${GUARD} ENABLE ALWAYS; END IF`;
/** For PL/pgSQL. Who can write the catalog reaches the subscriptions of all databases. */
const CORRECT = `${ENABLE_GUARD}; ${CORRECT_OWN}; IF pg_catalog.current_setting('transaction_read_only') = 'off' THEN
  IF pg_catalog.current_setting('is_superuser') = 'on' THEN ${CORRECT_ALL};
  ELSIF pg_catalog.to_regproc('pg_catalog.${PRIVILEGED_GUARD}') IS NOT NULL THEN PERFORM pg_catalog.${PRIVILEGED_GUARD}();
  END IF; END IF`;

/** A commit reads the cursors WITH HOLD after it has fired the deferred triggers. This one calls `GUARD(action)`. */
export const COMMIT_CURSOR = 'folkmoot_at_commit';
/** Set for as long as the transaction or savepoint lasts that has declared the cursor. */
const ACTION = 'folkmoot.at_commit';
/** The body of `GUARD(action)`. */
export const AT_COMMIT = `BEGIN IF action = 'refuse' THEN RAISE invalid_transaction_termination
  USING MESSAGE = 'a procedure cannot commit while subscriptions can change without event triggers'; END IF; ${CORRECT}; END`;
const HAS_CURSOR = `EXISTS (SELECT FROM pg_catalog.pg_cursors WHERE name = '${COMMIT_CURSOR}')`;
/** A database made from template0 lacks it at first. */
export const HAS_GUARD = `pg_catalog.to_regprocedure('pg_catalog.${GUARD}(pg_catalog.text)') IS NOT NULL`;
const atCommit = (action: 'correct' | 'refuse'): string => `IF NOT pg_catalog.pg_is_in_recovery() AND ${HAS_GUARD} THEN
  IF pg_catalog.current_setting('${ACTION}', true) = '' AND ${HAS_CURSOR} THEN EXECUTE 'CLOSE ${COMMIT_CURSOR}'; END IF;
  SET LOCAL ${ACTION} = ${action};
  IF NOT ${HAS_CURSOR} THEN EXECUTE 'DECLARE ${COMMIT_CURSOR} CURSOR WITH HOLD
    FOR SELECT pg_catalog.${GUARD}(pg_catalog.current_setting(''${ACTION}''))'; END IF; END IF`;

/** The SQLSTATE of the notice, with `GUARD` for a message, that comes before the CommandComplete of `CORRECTION`. The client gets neither. */
export const CORRECTED = 'FM001';
const hidden = (body: string): string =>
  `DO $folkmoot$ BEGIN ${body}; RAISE INFO '${GUARD}' USING ERRCODE = '${CORRECTED}'; END $folkmoot$`;
/** Runs behind a client's statement, in its transaction. So a deferred constraint fails after that statement's tag. */
export const CORRECTION = hidden(CORRECT);
/** Corrects now, and again as the last thing in the transaction. */
export const LASTING_CORRECTION = hidden(`${CORRECT}; ${atCommit('correct')}`);
/** Until the next `LASTING_CORRECTION`. The transactions that a procedure begins could not be given one. */
export const REFUSE_COMMITS = hidden(atCommit('refuse'));

/** CREATE or ALTER SUBSCRIPTION, or a DO that has one in it. */
export function isOfSubscription(tokens: readonly Token[]): boolean {
  return isBlockWith(IN_BLOCK, tokens) || /^(?:create|alter) subscription$/.test(headOf(tokens));
}

/** It, or statements after it, may get past the event trigger. */
export function stopsTriggers(tokens: readonly Token[]): boolean {
  const isName = ({ value }: Token): boolean => value.toLowerCase() === TRIGGERS_SETTING;
  if (wordAt(tokens, 0) === 'set') return tokens.slice(1, 3).some(isName);
  const namesCatalog = tokens.some(({ kind, value }) => kind !== 'text' && CATALOGS.test(value));
  if (namesCatalog && WRITES_CATALOG.test(tokens.map(withoutText).join(' '))) return true;
  const sets = tokens.some(({ kind, value }) => kind !== 'text' && SETTERS.test(value));
  return (
    isBlockWith(STOPS_TRIGGERS, tokens) || (sets && tokens.some((token) => token.kind === 'text' && isName(token)))
  );
}

/** It may leave a running subscription that waits for no standby, or a guard that does not fire. */
export function needsCorrection(tokens: readonly Token[]): boolean {
  const head = headOf(tokens);
  if (head !== 'alter subscription') return head === 'alter event' || isBlockWith(STOPS_TRIGGERS, tokens);
  // Only a disabled one takes these, and only in a transaction of its own.
  if (optionAt(tokens, 'failover') >= 0 || optionAt(tokens, 'two_phase') >= 0) return false;
  return wordAt(tokens, 3) === 'enable' || (wordAt(tokens, 3) === 'set' && optionAt(tokens, OPTION) >= 0);
}

/** Null for one that runs no functions, or needs a transaction of its own. */
export function runningOf(tokens: readonly Token[]): Running | null {
  const first = tokens[0]?.value;
  if (first === 'call' || first === 'do') return 'routine';
  if (first === 'copy') return 'copy';
  if (first === 'alter' && wordAt(tokens, tokens.length - 1) === 'concurrently') return null;
  return RUNS_FUNCTIONS.test(`${first} ${wordAt(tokens, 1)} `) ? 'plain' : null;
}

/** The text of a Parse with subscriptions that wait for standbys. All other bytes stay, whatever their encoding. */
export function withSynchronousSubscriptions(text: Buffer): Buffer {
  return rewritten(text, (statement, tokens) => (isOfSubscription(tokens) ? corrected(statement, tokens) : statement));
}

/** The same for a simple query, which has room for corrections. A routine that is followed by one cannot commit. */
export function withCorrections(text: Buffer, guarding: Guarding): Buffer {
  return rewritten(text, (statement, tokens) => {
    const first = wordAt(tokens, 0);
    const runs = runningOf(tokens) !== null;
    // Triggers may have been deferred before the SET.
    if (guarding === 'commits' && (runs || (first === 'set' && stopsTriggers(tokens))))
      return `${statement}; ${LASTING_CORRECTION}`;
    const isDue = needsCorrection(tokens) || (guarding === 'statements' && runs && first !== 'call');
    if (isDue && first !== 'do') return `${statement}; ${CORRECTION}`;
    return isDue || isOfSubscription(tokens) ? corrected(statement, tokens) : statement;
  });
}

function rewritten(text: Buffer, change: (statement: string, tokens: readonly Token[]) => string): Buffer {
  const sql = text.toString('latin1');
  const pieces: string[] = [];
  let done = 0;
  for (const tokens of outermost(statementsOf(sql))) {
    const [start, end] = [tokens[0]?.start ?? done, tokens.at(-1)?.end ?? done];
    pieces.push(sql.slice(done, start), change(sql.slice(start, end), tokens));
    done = end;
  }
  return Buffer.from(pieces.join('') + sql.slice(done), 'latin1');
}

/** Without the statements in a rule or after BEGIN ATOMIC. */
function outermost(statements: readonly Token[][]): Token[][] {
  let depth = 0;
  let isAtomic = false;
  return statements.filter((tokens) => {
    const isInner = depth > 0 || isAtomic;
    if (wordAt(tokens, 0) === 'end') isAtomic = false;
    for (const [at, token] of tokens.entries()) {
      depth += Number(isSymbol(token, '(')) - Number(isSymbol(token, ')'));
      if (headOf(tokens.slice(at, at + 2)) === 'begin atomic') isAtomic = wordAt(tokens, at + 2) !== 'end';
    }
    return !isInner;
  });
}

/** Nothing can follow these in their transaction: a block may commit, and a CREATE may make a slot. */
function corrected(statement: string, tokens: readonly Token[]): string {
  const [first] = tokens;
  const last = tokens.at(-1);
  if (first?.value === 'do') return correctedBlock(statement);
  const given = (name: string): Token | undefined => tokens[optionAt(tokens, name) + 2];
  const isOff = (name: string): boolean => optionAt(tokens, name) >= 0 && OFF.test(given(name)?.value ?? '');
  if (first?.value !== 'create' || last === undefined || isOff('connect') || isOff('enabled')) return statement;
  const splice = (start: number, end: number, text: string): string =>
    statement.slice(0, start - first.start) + text + statement.slice(end - first.start);
  if (optionAt(tokens, OPTION) >= 0) {
    const value = given(OPTION);
    return value !== undefined && WEAKER.test(value.value) ? splice(value.start, value.end, 'on') : statement;
  }
  // What is added to an incomplete statement would show in its syntax error.
  if (!tokens.slice(3, -1).some(({ kind, value }) => kind === 'word' && value === 'publication')) return statement;
  return isSymbol(last, ')')
    ? splice(last.start, last.start, `, ${OPTION} = on`)
    : `${statement} WITH (${OPTION} = on)`;
}

/** A block may compose its statements, so it is run as it is, within one that corrects the result before the commit. */
function correctedBlock(block: string): string {
  let quote = '$folkmoot$';
  while (block.includes(quote)) quote = `$_${quote.slice(1)}`;
  return `DO ${quote} BEGIN ${block}; ${CORRECT}; END ${quote}`;
}

const withoutText = ({ kind, value }: Token): string => (kind === 'text' ? "''" : value);
const headOf = (tokens: readonly Token[]): string => `${wordAt(tokens, 0)} ${wordAt(tokens, 1)}`;

function isBlockWith(pattern: RegExp, tokens: readonly Token[]): boolean {
  return wordAt(tokens, 0) === 'do' && tokens.some(({ kind, value }) => kind === 'text' && pattern.test(value));
}

/** -1 where it is not given. */
function optionAt(tokens: readonly Token[], name: string): number {
  const open = tokens.findIndex((token) => isSymbol(token, '('));
  return tokens.findIndex(({ kind, value }, at) => open >= 0 && at > open && kind !== 'text' && value === name);
}

function isSymbol({ kind, value }: Token, symbol: string): boolean {
  return kind === 'symbol' && value === symbol;
}
