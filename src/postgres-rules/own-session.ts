/**
 * Start-up parameters of all connections that a node makes to PostgreSQL for itself, which are a superuser's. They override
 * what users have set for the server, the role or the database, and keep users' functions and operators out of its queries.
 */
const PARAMETERS = {
  user: 'postgres',
  application_name: 'folkmoot',
  client_encoding: 'UTF8',
  search_path: 'pg_catalog',
  role: 'none',
  local_preload_libraries: '',
  session_preload_libraries: '',
  standard_conforming_strings: 'on',
  synchronous_commit: 'on',
  default_transaction_read_only: 'off',
  default_transaction_isolation: 'read committed',
  statement_timeout: '0',
  lock_timeout: '0',
  idle_in_transaction_session_timeout: '0',
  idle_session_timeout: '0',
  // The ranking of statements is of users' work.
  'pg_stat_statements.track': 'none',
};

/** Older servers refuse a connection that names these. A log-in trigger that writes keeps everybody out of a standby. */
const SINCE_17 = { ...PARAMETERS, event_triggers: 'off', transaction_timeout: '0' };

/** The application name of a new primary's upkeep, which no change of the primary or move needs to wait for. */
export const UPKEEP = 'folkmoot upkeep';

/** `majorVersion`: 0 when it is not known. */
export function ownParameters(majorVersion: number): Readonly<Record<string, string>> {
  return majorVersion < 17 ? PARAMETERS : SINCE_17;
}
