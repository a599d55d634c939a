/** The second step of `effectsOf`: statements that may do more than their transaction, token by token. */
import { truncatedName } from '../../../postgres-rules/names.ts';
import { statementsOf, type Token, wordAt } from '../../../postgres-rules/tokens.ts';
import { auditTextOf, isDefinition } from './audit-text.ts';
import { nameAt, scopeOfSet, sessionCommandsOf, settingAt, settingChangedBy } from './commands.ts';
import { boundSettingAt, keepsCommitsSafe, levelSetAt, SYNCHRONOUS_COMMIT, usedOnce } from './commit-level.ts';
import { databasesNamedIn } from './database-names.ts';
import { leavesOfDynamicSql, leavesOfRunner } from './dynamic-sql.ts';
import { hasPasswordBesideExplain } from './explained-password.ts';
import { localFlagOf } from './local-flag.ts';
import { CAUSAL_READS, flagOf, modeOf, POOL_MODE } from './own-settings.ts';
import { DEFINES_FUNCTIONS, lookAtGrant, lookAtRole, lookAtRoutine, lookForRoles } from './roles.ts';
import { createsTemporary, hasLastingSetConfig, Leaves, possibleStateOf } from './session-state.ts';
import {
  type Effects,
  EXPLAINED_PASSWORD,
  type MutableEffects,
  noEffects,
  OWN_DATABASE,
  type PinReason,
} from './statement-effects.ts';
import { isOfSubscription } from './subscriptions.ts';
import { hidesWarnings, mayLowerCommits, QUERY_RUNNERS } from './weak-commits.ts';

/** They tell what a statement before has done in this session. */
const SEQUENCE = /^(lastval|currval)$/;
const ADVISORY = /^pg_(try_)?advisory_lock(_shared)?$/;
const NAMES_DATABASES = /^(?:grant|revoke|alter|comment|security|do)$/;
const LONE_CALL = /^select (?:pg_catalog \. )?pg_\w+ \([^()]*\)(?: as \w+)?$/;
const CALLS_NOTHING = /^(?:create|alter|drop|grant|revoke|comment|set|reset|commit|end)$/;
const USES_SETTINGS = /\b(?:set_config|current_setting)\b/i;
const MESSAGE_LEVEL = 'client_min_messages';

/** In a statement, because these are no settings of a session but names for several things. */
const NOT_SETTINGS = new Set(['transaction', 'constraints']);

/** SET SESSION AUTHORIZATION is read up to its first word. */
const ROLE_SETTINGS = new Set(['role', 'session', 'session_authorization']);

/** A longer statement is not taken for one call. */
const ARGUMENT_TOKENS_MAX = 64;

/** The parameters that are the `is_local` of a `set_config`, and what is assumed of them. */
interface BoundFlags {
  readonly found: number[];
  readonly areTrue: boolean;
}

/** Null when it is nothing after all. */
export function analyse(sql: string): Effects | null {
  const statements = statementsOf(sql);
  const flags: number[] = [];
  const effects = effectsIn(statements, { found: flags, areTrue: false });
  if (flags.length > 0) effects.whenLocal = { flags, effects: effectsIn(statements, { found: [], areTrue: true }) };
  const isSomething = Object.values(effects).some((value) =>
    Array.isArray(value) ? value.length > 0 : Boolean(value),
  );
  return isSomething ? effects : null;
}

function effectsIn(statements: Token[][], flags: BoundFlags): MutableEffects {
  const effects = noEffects();
  for (const tokens of statements) {
    analyseStatement(tokens, effects, flags);
    if (effects.functions && !CALLS_NOTHING.test(wordAt(tokens, 0))) effects.callsDefined = true;
  }
  if (hasPasswordBesideExplain(statements)) effects.refused ||= EXPLAINED_PASSWORD;
  effects.commands = sessionCommandsOf(statements);
  if (effects.boundSettings.length > 0) effects.boundSettings = usedOnce(effects.boundSettings, statements.flat());
  return effects;
}

function analyseStatement(tokens: readonly Token[], effects: MutableEffects, flags: BoundFlags): void {
  lookAnywhere(tokens, effects, flags);
  if (isDefinition(tokens)) effects.definitions.push(auditTextOf(tokens));
  if (isOfSubscription(tokens)) effects.subscribes = true;
  if (DEFINES_FUNCTIONS.test([0, 1, 2, 3].map((at) => wordAt(tokens, at)).join(' '))) {
    effects.functions = true;
    lookAtRoutine(tokens, effects);
  }
  if (NAMES_DATABASES.test(wordAt(tokens, 0))) effects.databases.push(...databasesNamedIn(tokens));
  // A view or a default does it in other sessions, as a function would.
  if (/^(create|alter)$/.test(wordAt(tokens, 0)))
    effects.functions ||= effects.mayLowerCommits || tokens.some(({ value }) => USES_SETTINGS.test(value));
  switch (wordAt(tokens, 0)) {
    case 'set':
      analyseSet(tokens, effects);
      return;
    case 'reset':
      noteChange(settingChangedBy(tokens), effects);
      return;
    case 'commit':
    case 'end':
    case 'call':
      effects.mayCommit = true;
      return;
    case 'do':
      effects.mayCommit = true;
      for (const { kind, value } of tokens) if (kind === 'text') lookAtBlock(value, effects);
      return;
    case 'grant':
    case 'revoke':
      lookAtGrant(tokens, effects);
      return;
    case 'create':
      if (wordAt(tokens, 1) === 'tablespace') {
        effects.tablespace =
          tokens.findLast(({ kind }, at) => kind === 'text' && wordAt(tokens, at - 1) === 'location')?.value ?? null;
      }
      lookAtDatabase(tokens, effects);
      lookAtRole(tokens, effects);
      return;
    case 'drop':
      lookAtDatabase(tokens, effects);
      lookAtRole(tokens, effects);
      return;
    case 'alter':
      if (wordAt(tokens, 1) === 'system' && wordAt(tokens, 2) === 'set') {
        effects.refused = settingAt(tokens, 3).name;
      }
      lookAtDatabase(tokens, effects);
      lookAtRole(tokens, effects);
      if (/^(role|user|database)$/.test(wordAt(tokens, 1)) && tokens.some(isSetOrReset)) {
        effects.renews = true;
        lookAtDefault(tokens, effects);
      }
      return;
    case 'declare':
      if (tokens.some((token, index) => isWord(token, 'with') && isWord(tokens[index + 1], 'hold')))
        pin(effects, 'hold');
      return;
    case 'prepare':
      if (wordAt(tokens, 1) === 'transaction') effects.mayCommit = true;
      else pin(effects, 'prepare');
      return;
    case 'load':
      spoil(effects, 'load');
      return;
    default:
  }
}

/** The body of a DO. */
function lookAtBlock(body: string, effects: MutableEffects): void {
  lookForRoles(body, effects);
  const mayLower = mayLowerCommits(body);
  if (mayLower) effects.mayLowerCommits = true;
  if ((mayLower || USES_SETTINGS.test(body)) && /\b(?:create|alter)\b/i.test(body)) effects.functions = true;
  noteDynamicSql(leavesOfDynamicSql(body), effects);
  if (/\b(?:prepare|deallocate)\b/i.test(body)) pin(effects, 'prepare');
  if (/\bsetseed\b|\bset\s+(?:\w+\s+)?"?seed\b|\bset_config"?\s*\(\s*'+seed'/i.test(body)) spoil(effects, 'setting');
  if (DEFINES_FUNCTIONS.test(body)) effects.functions = true;
  const { customSettings, listedSettings, computedSetting, unmovable, origin } = possibleStateOf(body);
  if (origin) effects.setsOrigin = true;
  effects.custom.push(...customSettings);
  if (listedSettings || customSettings.length > 0) effects.settings = true;
  if (unmovable) pin(effects, computedSetting ? 'setting' : 'function');
}

/** `leaves`: as dynamic-sql.ts gives them. */
function noteDynamicSql(leaves: number, effects: MutableEffects): void {
  if (leaves & Leaves.unread) effects.hidesSettings = true;
  if (leaves & Leaves.unknownNames) pin(effects, 'setting');
}

function lookAtRunner(tokens: readonly Token[], index: number, effects: MutableEffects): void {
  effects.mayLowerCommits = true;
  const isGivenSetter = tokens.some(({ kind, value }) => kind === 'text' && hasLastingSetConfig(value));
  noteDynamicSql(leavesOfRunner(tokens, index) | (isGivenSetter ? Leaves.unknownNames : 0), effects);
}

/** SET [SESSION | LOCAL] name, SET TRANSACTION, SET ROLE, SET TIME ZONE ... */
function analyseSet(tokens: readonly Token[], effects: MutableEffects): void {
  const isLocal = scopeOfSet(tokens) === 'local';
  const first = isLocal || (scopeOfSet(tokens) === 'session' && wordAt(tokens, 2) !== 'authorization') ? 2 : 1;
  const { name, end } = settingAt(tokens, first);
  if (name === MESSAGE_LEVEL && hidesWarnings(nameAt(tokens, end + 1))) effects.mayLowerCommits = true;
  const isReset = wordAt(tokens, end + 1) === 'default';
  if (!isReset) noteOwnSetting(name, nameAt(tokens, end + 1), effects);
  if (!isReset && ROLE_SETTINGS.has(name)) effects.switchesRole = true;
  if (tokens.some(namesTemporarySchema)) pin(effects, 'temporary');
  // It outlasts the transaction, and the server does not show it, so it cannot be taken to another connection.
  if (name === 'seed') spoil(effects, 'setting');
  if (isLocal || NOT_SETTINGS.has(name)) return;
  noteChange(settingChangedBy(tokens), effects);
  if (!(isReset && ROLE_SETTINGS.has(name))) noteSetting(name, effects);
}

/** A session gets what is stricter than it had. A wish for less stays without effect. */
function noteOwnSetting(name: string, value: string, effects: MutableEffects): void {
  if (name === CAUSAL_READS && flagOf(value) !== false) effects.wantsCausalReads = true;
  if (name === POOL_MODE && modeOf(value) !== 'transaction') pin(effects, 'setting');
}

/** ALTER ROLE and ALTER DATABASE ... SET. */
function lookAtDefault(tokens: readonly Token[], effects: MutableEffects): void {
  const { name, end } = settingAt(tokens, tokens.findIndex((token) => isWord(token, 'set')) + 1);
  const value = nameAt(tokens, end + 1);
  if (name === POOL_MODE && modeOf(value) === null && !/^(?:default|current|)$/.test(value))
    effects.refused = POOL_MODE;
}

function namesTemporarySchema(token: Token | undefined): boolean {
  return token?.kind === 'text' && createsTemporary(token.value);
}

/** Null stands for any setting. */
function noteChange(name: string | null, effects: MutableEffects): void {
  if (name === null) effects.settings = true;
  else effects.namedSettings.push(name);
}

function noteSetting(name: string, effects: MutableEffects): void {
  if (name !== 'role' && ROLE_SETTINGS.has(name)) pin(effects, 'role');
  if (name.includes('.')) effects.custom.push(name);
}

/** What is no statement of its own but can stand in one. */
function lookAnywhere(tokens: readonly Token[], effects: MutableEffects, flags: BoundFlags): void {
  for (const [index, token] of tokens.entries()) {
    if (token.kind !== 'word' && token.kind !== 'name') continue;
    const { value } = token;
    if (value === 'set_config') lookAtSetConfig(tokens, index, effects, flags);
    else if (value === 'set') effects.mayLowerCommits ||= !keepsCommitsSafe(levelSetAt(tokens, index)?.value ?? 'on');
    else if (value === 'pg_cancel_backend' || value === 'pg_terminate_backend') lookAtSignal(tokens, index, effects);
    else if (value === 'pg_backend_pid') effects.showsBackendId ||= /^(?:select|,)$/.test(valueBefore(tokens, index));
    else if (value === 'set_limit') effects.settings = true;
    else if (value === 'pg_replication_origin_session_setup') {
      effects.setsOrigin = true;
      pin(effects, 'function');
    } else if (value === 'unlogged') effects.unlogged ||= isMadeUnlogged(tokens, index);
    else if (value === 'pg_settings' && isUpdated(tokens, index)) {
      effects.settings = true;
      effects.mayLowerCommits = true;
    } else if (QUERY_RUNNERS.includes(value)) lookAtRunner(tokens, index, effects);
    else if (ADVISORY.test(value)) pin(effects, 'advisory');
    else if (value === 'dblink_connect' || value === 'dblink_connect_u') pin(effects, 'function');
    else if (value === 'setseed') spoil(effects, 'setting');
    else if (value === 'pg_temp') pin(effects, 'temporary');
    else if (value.startsWith('pg_logical_slot_')) effects.readsSlot = true;
    else if (value === 'nextval') effects.drawsNumber = true;
    else if (SEQUENCE.test(value)) pin(effects, 'sequence');
    else if (value === 'temp' || value === 'temporary') lookAtTemporary(tokens, index, effects);
  }
}

/** The token before a function's name, and before its schema if that is given. */
function valueBefore(tokens: readonly Token[], name: number): string {
  return tokens[name - (tokens[name - 1]?.value === '.' ? 3 : 1)]?.value ?? '';
}

function lookAtSignal(tokens: readonly Token[], index: number, effects: MutableEffects): void {
  if (effects.signal !== 'cancel')
    effects.signal = tokens[index]?.value === 'pg_cancel_backend' ? 'cancel' : 'terminate';
  const words =
    tokens.length > ARGUMENT_TOKENS_MAX ? [] : tokens.map(({ kind, value }) => (kind === 'text' ? '?' : value));
  if (!LONE_CALL.test(words.join(' '))) effects.usesSignalResult = true;
}

/** Also behind EXPLAIN, PREPARE or WITH. */
function isUpdated(tokens: readonly Token[], table: number): boolean {
  const before = table - (tokens[table - 1]?.value === '.' ? 3 : 1);
  return wordAt(tokens, wordAt(tokens, before) === 'only' ? before - 1 : before) === 'update';
}

function isMadeUnlogged(tokens: readonly Token[], index: number): boolean {
  return /^(create create|alter set|select into)$/.test(`${wordAt(tokens, 0)} ${wordAt(tokens, index - 1)}`);
}

function lookAtSetConfig(tokens: readonly Token[], index: number, effects: MutableEffects, flags: BoundFlags): void {
  const name = tokens[index + 2];
  const setting = name?.kind === 'text' ? name.value.toLowerCase() : null;
  const isLiteral = tokens[index + 4]?.kind === 'text' && tokens[index + 5]?.value === ',';
  const isSafe = isLiteral && keepsCommitsSafe(nameAt(tokens, index + 4));
  if (setting === SYNCHRONOUS_COMMIT && !isSafe) effects.mayLowerCommits = true;
  const bound = boundSettingAt(tokens, index);
  if (bound !== null) effects.boundSettings.push(bound);
  if (setting === null || ROLE_SETTINGS.has(setting)) effects.switchesRole = true;
  if (setting === null || tokens[index + 3]?.value !== ',') effects.mayLowerCommits = true;
  const mayHide = !isLiteral || hidesWarnings(nameAt(tokens, index + 4));
  if (setting === MESSAGE_LEVEL && mayHide) effects.mayLowerCommits = true;
  noteOwnSetting(setting ?? '', isLiteral ? nameAt(tokens, index + 4) : '', effects);
  if (setting === 'seed') spoil(effects, 'setting');
  if (namesTemporarySchema(tokens[index + 4])) pin(effects, 'temporary');
  const flag = localFlagOf(tokens, index + 1);
  if (flag === true) return;
  // The parameters in a PREPARE or in the body of a function are not those of this statement's Bind.
  if (flag !== false && !/^(?:prepare|create)$/.test(wordAt(tokens, 0))) {
    flags.found.push(flag);
    if (flags.areTrue) return;
  }
  // No tag tells whether the call has run, which only for a placeholder does not matter (session/named-changes.ts).
  noteChange(setting?.includes('.') && tokens[index + 3]?.value === ',' ? setting : null, effects);
  if (setting === null || tokens[index + 3]?.value === '|') pin(effects, 'setting');
  else noteSetting(setting, effects);
}

/** CREATE TEMP, also behind EXPLAIN, and SELECT INTO TEMP. What is gone at the end of its transaction needs no connection of its own. */
function lookAtTemporary(tokens: readonly Token[], index: number, effects: MutableEffects): void {
  const before = wordAt(tokens, 0) === 'create' ? /^(create|replace|local|global)$/ : /^(create|into|local|global)$/;
  const isMade = tokens[index]?.kind === 'word' && before.test(wordAt(tokens, index - 1));
  const isDropped = tokens.some(
    (token, at) => isWord(token, 'on') && isWord(tokens[at + 1], 'commit') && isWord(tokens[at + 2], 'drop'),
  );
  if (isMade && !isDropped) pin(effects, 'temporary');
}

/** DROP DATABASE [IF EXISTS] name, ALTER DATABASE name RENAME ..., CREATE DATABASE ... TEMPLATE [=] name. */
function lookAtDatabase(tokens: readonly Token[], effects: MutableEffects): void {
  if (wordAt(tokens, 1) !== 'database') return;
  const isDropped = wordAt(tokens, 0) === 'drop';
  const databaseAt = (at: number): string | undefined => tokens[at] && truncatedName(tokens[at].value);
  const name = databaseAt(isDropped && wordAt(tokens, 2) === 'if' ? 4 : 2);
  const isClosed = wordAt(tokens, 3) === 'rename' || tokens.some((token) => isWord(token, 'allow_connections'));
  if (name === 'postgres' && wordAt(tokens, 0) !== 'create' && (isDropped || isClosed)) effects.refused = OWN_DATABASE;
  if (isClosed && wordAt(tokens, 0) === 'alter') effects.renews = true;
  const template = tokens.findIndex((token) => isWord(token, 'template'));
  const isCreated = wordAt(tokens, 0) === 'create';
  const given = isCreated ? name : wordAt(tokens, 3) === 'rename' ? databaseAt(5) : undefined;
  if (given !== undefined) effects.newDatabases.push(given);
  if (!isCreated && name !== undefined) effects.databases.push(name);
  let at = isDropped && wordAt(tokens, 2) === 'if' ? 4 : 2;
  if (isCreated) {
    if (template < 0) {
      // PostgreSQL copies it, too, when nobody names another one.
      effects.leaves = 'template1';
      return;
    }
    at = tokens[template + 1]?.value === '=' ? template + 2 : template + 1;
  } else if (!isDropped && wordAt(tokens, 3) !== 'rename') return;
  effects.leaves = databaseAt(at) ?? null;
  if (isCreated && effects.leaves !== null) effects.databases.push(effects.leaves);
}

/** Among several reasons the one counts that holds the connection longest. */
function pin(effects: MutableEffects, reason: PinReason): void {
  if (effects.pin === null || effects.pin === 'sequence' || reason === 'load' || reason === 'setting')
    effects.pin = reason;
}

function spoil(effects: MutableEffects, reason: 'load' | 'setting'): void {
  effects.spoils = true;
  pin(effects, reason);
}

function isWord(token: Token | undefined, word: string): boolean {
  return token?.kind === 'word' && token.value === word;
}

function isSetOrReset(token: Token): boolean {
  return isWord(token, 'set') || isWord(token, 'reset');
}
