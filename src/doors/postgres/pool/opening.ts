/** What a pool asks a new connection, and what PostgreSQL's refusals to open one mean. */
import { fieldOf } from '../protocol/messages.ts';
import { LACKS_TRIGGER } from '../subscription-keeper.ts';
import { SERVER_USE } from './server-room.ts';

const oidOf = (role: string): string => `pg_catalog.quote_ident(${role})::pg_catalog.regrole::pg_catalog.oid`;

/**
 * The role may have no right to read `pg_roles`. Only superusers have rights on a setting that cannot be set.
 * A log-in trigger may have switched the role.
 */
export const OWN_SETTINGS = `SET LOCAL role TO DEFAULT; SELECT pg_catalog.current_setting('folkmoot.pool_mode', true),
  pg_catalog.current_setting('folkmoot.causal_reads', true), pg_catalog.current_setting('folkmoot.pool_size', true),
  pg_catalog.current_setting('folkmoot.server_connections', true), pg_catalog.current_setting('idle_session_timeout'),
  pg_catalog.pg_is_in_recovery(), ${oidOf('session_user')}, ${oidOf('current_user')},
  pg_catalog.has_parameter_privilege(session_user, 'block_size', 'alter system'),
  pg_catalog.current_setting('synchronous_commit'), pg_catalog.current_setting('client_min_messages'),
  ${LACKS_TRIGGER}, ${SERVER_USE}, pg_catalog.current_setting('search_path'),
  pg_catalog.has_function_privilege('pg_catalog.pg_replication_origin_session_is_setup()', 'execute'),
  pg_catalog.current_setting('statement_timeout')`;

/** 0 for a setting that is missing or no positive number. */
export function countOf(setting: string | null | undefined): number {
  return Math.max(0, Math.trunc(Number(setting ?? 0)) || 0);
}

/** CONNECTION LIMIT. It is for clients, which the gateways count; PostgreSQL counts the connections of pools. */
export const ROLE_IS_FULL = 'too many connections for role';
export const TOO_MANY_CONNECTIONS = '53300';
/** With cannot_connect_now and admin_shutdown. */
const PASSING = new Set(['57P03', TOO_MANY_CONNECTIONS, '57P01']);
/** Closed, dropped, and a cancelled wait for its lock (pg/databases/database-fence.ts). */
export const OF_OLD_COPY = new Set(['55000', '3D000', '57014']);

export function isPassing(error: Buffer): boolean {
  return PASSING.has(codeOf(error) ?? '');
}

/** Whether `OWN_SETTINGS` would fail in the same way again, unlike after a conflict, a timeout or a lack of resources. */
export function isLasting(error: Buffer): boolean {
  return fieldOf(error, 0, error.length, 'V') === 'ERROR' && !/^(?:40|5)/.test(codeOf(error) ?? '');
}

/** By `max_connections`, and not by the limit of a role or a database. */
export function isServerFull(error: Buffer): boolean {
  const isOwnLimit = fieldOf(error, 0, error.length, 'M')?.startsWith('too many connections for') === true;
  return codeOf(error) === TOO_MANY_CONNECTIONS && !isOwnLimit;
}

export function codeOf(error: Buffer): string | undefined {
  return fieldOf(error, 0, error.length, 'C');
}
