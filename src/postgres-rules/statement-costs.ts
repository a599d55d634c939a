/**
 * How the cluster reads pg_stat_statements without its extension. Creating that would fail a user's own CREATE EXTENSION, put it into
 * dumps, and make every server and every later version need its files. A function in pg_catalog is in no dump.
 */
import { STATEMENT_COSTS } from './names.ts';

export const STATEMENTS_LIBRARY = 'pg_stat_statements';

/** A condition: this server has loaded the library. */
export const COUNTS_STATEMENTS = `EXISTS (SELECT FROM pg_catalog.pg_settings WHERE name = '${STATEMENTS_LIBRARY}.max')`;

const SIGNATURE = `pg_catalog.${STATEMENT_COSTS}(boolean)`;
const unnamed = (count: number, type: string): string => Array(count).fill(`OUT ${type}`).join(', ');
/** Those of the library's interface 1.9, which later versions keep. */
const COLUMNS = `OUT oid, OUT dbid oid, OUT toplevel bool, OUT int8, OUT query text, OUT int8, ${unnamed(5, 'float8')},
  OUT calls int8, OUT total_exec_time float8, ${unnamed(4, 'float8')}, ${unnamed(11, 'int8')}, ${unnamed(2, 'float8')},
  ${unnamed(2, 'int8')}, OUT numeric`;

/**
 * For the database `postgres` of a primary. It fires no event trigger of users, and takes none of their default privileges, which a
 * dump would have. The library itself hides the statements of other roles from ordinary users.
 */
export const MAKE_STATEMENT_COSTS = `SET LOCAL session_replication_role = replica; DO $$BEGIN
  IF NOT ${COUNTS_STATEMENTS} OR to_regprocedure('${SIGNATURE}') IS NOT NULL THEN RETURN; END IF;
  CREATE FUNCTION pg_catalog.${STATEMENT_COSTS}(boolean, ${COLUMNS}) RETURNS SETOF record
    LANGUAGE C STRICT AS '$libdir/${STATEMENTS_LIBRARY}', 'pg_stat_statements_1_9';
  UPDATE pg_proc SET proacl = NULL WHERE oid = to_regprocedure('${SIGNATURE}');
  DELETE FROM pg_shdepend WHERE classid = 'pg_proc'::regclass AND objid = to_regprocedure('${SIGNATURE}')
    AND dbid = (SELECT oid FROM pg_database WHERE datname = current_database());
END$$`;

/** pg_upgrade wants the library of every function in the new version. */
export const DROP_STATEMENT_COSTS = `DROP FUNCTION IF EXISTS ${SIGNATURE}`;
