/** Statements that make, change and drop roles: the cluster has to know of them before their client is told that they are done. */

import { codeOf } from '../../../postgres-rules/code.ts';
import { changesRoles, ROLE_CHANGE } from '../../../postgres-rules/role-changes.ts';
import { statementsOf, type Token } from '../../../postgres-rules/tokens.ts';
import { type MutableEffects, OWN_ROLE } from './statement-effects.ts';
import { asLiteral, QUERY_RUNNERS } from './weak-commits.ts';

const ROLES_HIDDEN = /\b(?:create|alter|drop)\s+(?:role|user|group)\b|\b(?:grant|revoke)\b/i;
/** Even of constant pieces, a statement can be made that no pattern finds. */
const DYNAMIC = new RegExp(`\\b(?:execute|${QUERY_RUNNERS.join('|')})\\b`, 'i');
export const DEFINES_FUNCTIONS = /\b(?:create|alter)\s+(?:or\s+replace\s+)?(?:function|procedure|extension)\b/i;
const LOSS_HIDDEN = /\balter\s+(?:role|user)\s+"?postgres"?\s[^;]{0,200}\b(?:nologin|nosuperuser|rename)\b/i;
const SELF = /^(?:current_user|current_role|session_user)$/;
/** They would keep the nodes out. */
const LOSES = new Set(['nologin', 'nosuperuser', 'rename']);

/** They have volatile functions or dynamic SQL, but run no statement that their caller gives. A job of pg_cron has no client. */
const HARMLESS_EXTENSIONS = `pgcrypto,uuid-ossp,pg_stat_statements,pg_trgm,pg_buffercache,pg_prewarm,pgstattuple,amcheck,
  unaccent,postgis,postgis_raster,postgis_topology,pg_cron,vector`;

/**
 * An SQL condition (routines.ts). A function may change roles: by its text, an extension's too, or because it has none that can be
 * read, as in C. One that defines functions counts as what those may be, since no gateway hears of them.
 * Of extensions' functions in C, those are left out that are immutable, or that only PostgreSQL can call.
 */
export const CHANGES_ROLES = `CASE WHEN extname = ANY ('{${HARMLESS_EXTENSIONS}}') THEN false
    WHEN lanname IN ('sql', 'plpgsql', 'internal')
    THEN prosrc ~* ${asLiteral(`${ROLES_HIDDEN.source}|${DYNAMIC.source}|${DEFINES_FUNCTIONS.source}`)}
    WHEN lanname <> 'c' OR extname IS NULL THEN true
    ELSE provolatile <> 'i' AND NOT 'internal'::regtype = ANY (proargtypes) END`;

/** CREATE, ALTER, DROP ROLE, USER and GROUP. */
export function lookAtRole(tokens: readonly Token[], effects: MutableEffects): void {
  const [first, second, third] = tokens;
  if (second?.kind !== 'word' || !/^(?:role|user|group)$/.test(second.value)) return;
  // CREATE USER MAPPING and the like are for foreign servers.
  if (third?.kind === 'word' && third.value === 'mapping' && tokens[3]?.value === 'for') return;
  effects.roles = true;
  if (tokens[3]?.value !== 'in' || tokens[4]?.value !== 'database') effects.definesRoles = true;
  const words = tokens.slice(3);
  const loses = first?.value === 'alter' && words.some(isLoss);
  if (loses && third?.value === 'postgres') effects.refused = OWN_ROLE;
  if (loses && third?.kind === 'word' && SELF.test(third.value)) effects.demotesSelf = true;
}

/** GRANT and REVOKE of roles; those of privileges say on what. */
export function lookAtGrant(tokens: readonly Token[], effects: MutableEffects): void {
  const on = tokens.findIndex(({ kind, value }) => kind === 'word' && value === 'on');
  if (on < 0) effects.roles = true;
  if (on < 0) effects.definesRoles = true;
  if (tokens[0]?.value === 'revoke') effects.revokes = true;
  // PostgreSQL checks CONNECT, which a membership may have given, only when a connection is opened.
  if (tokens[0]?.value === 'revoke' && (on < 0 || tokens[on + 1]?.value === 'database')) effects.renews = true;
}

/** In the body of a DO. */
export function lookForRoles(body: string, effects: MutableEffects): void {
  if (ROLES_HIDDEN.test(body)) effects.roles = true;
  // A change that is not seen as a statement, and so not refused, is carried to the first group.
  if (DYNAMIC.test(body) || ROLE_CHANGE.test(body)) effects.runsDynamicSql = true;
  if (changesRoles(body)) effects.definesRoles = true;
  if (/\brevoke\b/i.test(body)) effects.revokes = true;
  if (LOSS_HIDDEN.test(body) && locksNodesOut(statementsOf(body))) effects.refused = OWN_ROLE;
}

/** Nothing could repair that, so in a block that executes strings, all of them count. */
function locksNodesOut(statements: readonly Token[][]): boolean {
  const tokens = statements.flat();
  const runsStrings = tokens.some(({ kind, value }) => kind === 'word' && /exec|dblink/.test(value));
  const strings = runsStrings ? [tokens.map(({ value }) => value).join(' ')] : [];
  return [...codeOf(statements), ...strings].some((text) => LOSS_HIDDEN.test(text));
}

/** CREATE FUNCTION and PROCEDURE. */
export function lookAtRoutine(tokens: readonly Token[], effects: MutableEffects): void {
  const isBody = ({ kind }: Token, at: number): boolean => kind === 'text' && tokens[at - 1]?.value === 'as';
  if (tokens.filter(isBody).some(({ value }) => changesRoles(value))) effects.definesRoles = true;
}

function isLoss({ kind, value }: Token): boolean {
  return kind === 'word' && LOSES.has(value);
}
