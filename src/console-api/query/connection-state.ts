/**
 * Each command of the console has a connection of its own. One that only changes that connection would be confirmed and then
 * forgotten, and the next would act in another database or outside the transaction. So it is refused.
 */
import { FolkmootError } from '../../base/errors.ts';
import type { Token } from '../../postgres-rules/tokens.ts';

/** The first group of the pattern names the command. */
type Rule = readonly [pattern: RegExp, cure: string];

const USE_A_CLIENT = 'Use a client of the door.';

const REDIS_RULES: readonly Rule[] = [
  [/^(select) /, 'Choose the database in the field Database.'],
  [
    /^(multi|exec|discard|watch|unwatch) /,
    'Each command takes effect at once. For a transaction, use EVAL or a client of the door.',
  ],
  [/^(auth) /, 'Log in to the console as that user.'],
  [/^(hello(?= .)|reset|quit|readonly|readwrite|asking|monitor|[ps]?(?:un)?subscribe|script debug) /, USE_A_CLIENT],
  [
    /^(client (?:caching|capa|import-source|no-evict|no-touch|order(?= .)|reply|setinfo|setname|tracking)) /,
    USE_A_CLIENT,
  ],
];

/** For the outline of a statement. */
const SQL_RULES: readonly Rule[] = [
  [
    /^(begin|start transaction|commit|end|rollback|abort|savepoint|release|lock|prepare transaction) (?!prepared \?)/,
    'Each statement commits at once. For a transaction, use a DO block or a client of the door.',
  ],
  [/^(set|reset|discard|prepare|deallocate|declare|close|listen|unlisten|load) /, USE_A_CLIENT],
  [/^(create (?:or replace )?(?:local |global )?temp(?:orary)?) /, USE_A_CLIENT],
  [/^(create (?:or replace )?\w+ (?:if not exists )?pg_temp) \. /, USE_A_CLIENT],
  [
    /^(?:with .* )?select (?:.* )?(?<!insert |merge )(into (?:local |global )?temp(?:orary)?) (?!from |\. |$)/,
    USE_A_CLIENT,
  ],
  [
    /^select (?:pg_catalog \. )?(set_config|setseed|pg_(?:try_)?advisory_(?:xact_)?lock(?:_shared)?) \( (?:as \S+ )?$/,
    USE_A_CLIENT,
  ],
];

export function refuseRedisState(words: readonly string[]): void {
  refuseBy(REDIS_RULES, `${words.slice(0, 3).join(' ').toLowerCase()} `);
}

export function refuseCqlState(kind: string): void {
  if (kind === 'use') throw refusal(kind, 'Name the keyspace with each table, as in shop.orders.');
}

export function refuseSqlState(statement: readonly Token[]): void {
  refuseBy(SQL_RULES, outlineOf(statement));
}

/** Its tokens, each with a space behind it. What is quoted becomes `?`, and what is in parentheses `(`. */
function outlineOf(statement: readonly Token[]): string {
  let outline = '';
  let depth = 0;
  for (const { kind, value } of statement) {
    if (depth === 0) outline += kind === 'word' || kind === 'symbol' ? `${value} ` : '? ';
    if (kind === 'symbol') depth += Number(value === '(') - Number(value === ')');
  }
  return outline;
}

function refuseBy(rules: readonly Rule[], text: string): void {
  for (const [pattern, cure] of rules) {
    const command = pattern.exec(text)?.[1];
    if (command !== undefined) throw refusal(command, cure);
  }
}

function refusal(command: string, cure: string): FolkmootError {
  const cause = 'it acts only on its connection, and each command of the console has a new one';
  return new FolkmootError('BAD_REQUEST', `${command.toUpperCase()} was not run: ${cause}`, cure);
}
