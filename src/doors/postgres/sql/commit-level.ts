/**
 * A client may ask for a `synchronous_commit` below `on`, and PostgreSQL is given `on` in its place. So PostgreSQL itself waits for a
 * standby, and shows the commit to nobody before. Where the value cannot be seen, the gateway does the waiting (weak-commits.ts).
 */
import { statementsOf, type Token, wordAt } from '../../../postgres-rules/tokens.ts';

export const SYNCHRONOUS_COMMIT = 'synchronous_commit';

/** Every spelling that PostgreSQL has. It refuses any other value itself. */
const LOWER = 'off|false|no|0|local|remote_write';
const LOWER_VALUE = new RegExp(`^(?:${LOWER})$`, 'i');
const LOWER_TOKEN = new RegExp(`^(e?'|"|\\$\\$|)(${LOWER})('|"|\\$\\$|)$`, 'i');
const SAFE_VALUE = /^(?:default|on|true|yes|1|remote_apply)$/i;
const NAMES_IT = new RegExp(SYNCHRONOUS_COMMIT, 'i');
/** Here PostgreSQL may see a text end elsewhere than the tokens do, as with `standard_conforming_strings` off. */
const UNCERTAIN = /\\'/;
/** In PL/pgSQL, a statement begins behind these. */
const OPENERS = /^(?:begin|then|else|loop)$/;

/** A call of `set_config` whose value is a parameter. Numbers count parameters from 1; the name is 0 where the text has it. */
export interface BoundSetting {
  readonly name: number;
  readonly value: number;
}

/** Whether commits still wait for the standbys with this value of `synchronous_commit`. */
export const keepsCommitsSafe = (value: string): boolean => SAFE_VALUE.test(value);

export const isCommitSetting = (name: string): boolean => name.toLowerCase() === SYNCHRONOUS_COMMIT;

export const isLowerLevel = (value: string): boolean => LOWER_VALUE.test(value);

/**
 * Overwrites the lower values in a text, and says whether there were any. All else stays in its place, so the message keeps its
 * length and PostgreSQL's errors point to the right character.
 */
export function raiseCommitLevel(bytes: Buffer, start: number, end: number, isInBlock = false): boolean {
  // A character for each byte, whatever the client's encoding is.
  const sql = bytes.latin1Slice(start, end);
  if (!NAMES_IT.test(sql) || UNCERTAIN.test(sql)) return false;
  let isRaised = false;
  for (const tokens of statementsOf(sql)) {
    for (const [index, token] of tokens.entries()) {
      const isBlock = wordAt(tokens, 0) === 'do' && token.kind === 'text' && sql[token.start] === '$';
      if (isBlock && !isInBlock) {
        const body = start + sql.indexOf('$', token.start + 1) + 1;
        if (raiseCommitLevel(bytes, body, body + token.value.length, true)) isRaised = true;
      }
      const value = levelSetAt(tokens, index);
      const lower = value && LOWER_TOKEN.exec(sql.slice(value.start, value.end));
      if (!lower) continue;
      const [whole, open, level, close] = lower;
      bytes.latin1Write(`${open}${level === '0' ? '1' : 'on'}${close}`.padEnd(whole.length), start + value.start);
      isRaised = true;
    }
  }
  return isRaised;
}

/** The value, if a SET or a `set_config` of `synchronous_commit` begins at `index`. */
export function levelSetAt(tokens: readonly Token[], index: number): Token | undefined {
  if (tokens[index]?.value === 'set_config') {
    const [name, value] = plainArguments(tokens, index);
    return name?.kind === 'text' && isCommitSetting(name.value) && value?.kind === 'text' ? value : undefined;
  }
  if (wordAt(tokens, index) !== 'set') return undefined;
  const isDefault = wordAt(tokens, 0) === 'alter' && /^(?:role|user|database)$/.test(wordAt(tokens, 1));
  if (index > 0 && !isDefault && !OPENERS.test(wordAt(tokens, index - 1))) return undefined;
  const name = /^(?:local|session)$/.test(wordAt(tokens, index + 1)) ? index + 2 : index + 1;
  return isCommitSetting(tokens[name]?.value ?? '') && !isOfUpdate(tokens, index) ? tokens[name + 2] : undefined;
}

/** A table or its alias may be named as an opener is: `UPDATE loop SET`. `FOR UPDATE` and `FOR NO KEY UPDATE` are locks. */
function isOfUpdate(tokens: readonly Token[], set: number): boolean {
  for (let at = set - 1; at >= 0 && wordAt(tokens, at) !== 'set'; at -= 1) {
    if (wordAt(tokens, at) === 'update') return !/^(?:for|key)$/.test(wordAt(tokens, at - 1));
  }
  return false;
}

/** Those whose value has no other use in the statement, so that it can be replaced. */
export function usedOnce(settings: readonly BoundSetting[], tokens: readonly Token[]): BoundSetting[] {
  const uses = new Map<number, number>();
  for (const [index, { kind, value }] of tokens.entries()) {
    if (kind !== 'symbol' || value !== '$') continue;
    const parameter = Number(tokens[index + 1]?.value);
    uses.set(parameter, (uses.get(parameter) ?? 0) + 1);
  }
  return settings.filter(({ value }) => uses.get(value) === 1);
}

/** For the `set_config` at `index`; null where no parameter of it can lower `synchronous_commit`. */
export function boundSettingAt(tokens: readonly Token[], index: number): BoundSetting | null {
  const [name, value] = plainArguments(tokens, index);
  if (name === undefined || value?.kind !== 'symbol') return null;
  if (name.kind === 'symbol') return { name: Number(name.value), value: Number(value.value) };
  return isCommitSetting(name.value) ? { name: 0, value: Number(value.value) } : null;
}

/** The first two arguments of a call, as far as each is a text or the number of a parameter, with or without a cast. */
function plainArguments(tokens: readonly Token[], call: number): Token[] {
  const found: Token[] = [];
  if (tokens[call + 1]?.value !== '(') return found;
  let at = call + 2;
  while (found.length < 2) {
    const isParameter = tokens[at]?.kind === 'symbol' && tokens[at]?.value === '$';
    if (isParameter) at += 1;
    const token = tokens[at];
    at += tokens[at + 1]?.value === ':' ? 4 : 1;
    if (token?.kind !== (isParameter ? 'symbol' : 'text') || tokens[at]?.value !== ',') break;
    found.push(token);
    at += 1;
  }
  return found;
}
