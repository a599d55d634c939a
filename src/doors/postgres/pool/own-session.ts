/**
 * Start-up parameters of the gateway's own connections, which are a superuser's. They override what users have set for the
 * role or the database, and keep users' functions and operators out of the gateway's queries.
 */
export const OWN_SESSION: ReadonlyMap<string, string> = new Map([
  ['application_name', 'folkmoot'],
  ['client_encoding', 'UTF8'],
  ['search_path', 'pg_catalog'],
  ['role', 'none'],
  ['default_transaction_read_only', 'off'],
  ['default_transaction_isolation', 'read committed'],
  ['statement_timeout', '0'],
  ['idle_session_timeout', '0'],
]);
