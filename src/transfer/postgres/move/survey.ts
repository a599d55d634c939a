/** Reads what decides whether a database can be moved (obstacles.ts). It changes nothing. */
import { CAN_FOLLOW, USERS_RELATIONS } from './relations.ts';
import { literal, type Side } from './side.ts';

export interface SourceFacts {
  readonly version: number;
  readonly user: string;
  readonly walLevel: string;
  readonly isStandby: boolean;
  /** Whoever replicates may confirm its commits. */
  readonly trustsAnyStandby: boolean;
  readonly mayReplicate: boolean;
  readonly mayPublish: boolean;
  readonly freeSlots: number;
  readonly freeSenders: number;
  readonly hasStatementTimeout: boolean;
  readonly hasWalLimit: boolean;
  readonly largeObjects: number;
  readonly unreadableLargeObjects: number;
  readonly extensions: readonly string[];
  readonly tablespaces: readonly string[];
  readonly publications: readonly string[];
  readonly subscriptions: readonly string[];
  /** Relations, by what is wrong with them. */
  readonly notOwned: readonly string[];
  readonly unreadable: readonly string[];
  readonly withoutIdentity: readonly string[];
  readonly withGeneratedIdentity: readonly string[];
  readonly withoutEquality: readonly string[];
  readonly withReplicaTriggers: readonly string[];
  readonly withBrokenChecks: readonly string[];
}

export interface TargetFacts {
  readonly version: number;
  readonly user: string;
  readonly isSuperuser: boolean;
  readonly identity: string;
  readonly hasDatabase: boolean;
  readonly copyWorkers: number;
  readonly freeWorkers: number;
  readonly extensions: readonly string[];
}

const VERSION = `current_setting('server_version_num')::int / 10000 AS version, current_user AS "user"`;
const COLUMNS = 'pg_attribute a WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped';
/** PostgreSQL takes no deferrable key for it. */
const KEY = 'pg_index i WHERE i.indrelid = c.oid AND i.indisvalid AND i.indimmediate';
const IDENTITY = `${KEY} AND CASE c.relreplident WHEN 'd' THEN i.indisprimary WHEN 'i' THEN i.indisreplident END`;
const LACKS_IDENTITY = `c.relreplident <> 'f' AND NOT EXISTS (SELECT FROM ${IDENTITY})`;
const IS_READABLE = `has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT') AND NOT row_security_active(c.oid)`;

/** Whether the column `a` has, under its domains, arrays and records, a type such as json that has no equality. */
const LACKS_EQUALITY = `EXISTS (WITH RECURSIVE part AS (SELECT a.atttypid AS oid UNION
    SELECT inside FROM part JOIN pg_type t USING (oid), unnest(ARRAY[t.typbasetype, CASE t.typcategory WHEN 'A' THEN t.typelem END]
      || ARRAY(SELECT atttypid FROM pg_attribute WHERE attrelid = t.typrelid AND attnum > 0)) inside)
  SELECT FROM part JOIN pg_type t USING (oid) WHERE t.typtype = 'b' AND t.typcategory <> 'A' AND NOT EXISTS (
    SELECT FROM pg_opclass o JOIN pg_am m ON m.oid = o.opcmethod WHERE o.opcdefault AND m.amname IN ('btree', 'hash') AND (o.opcintype = t.oid
      OR o.opcintype IN (SELECT casttarget FROM pg_cast WHERE castsource = t.oid AND castmethod = 'b' AND castcontext = 'i'))))`;

/** A check that is NOT VALID spares the rows that the source has, but not their copies. */
const BREAKS_CHECK = `EXISTS (SELECT FROM pg_constraint k WHERE k.conrelid = c.oid
  AND CASE WHEN k.contype = 'c' AND NOT k.convalidated AND ${IS_READABLE} THEN query_to_xml(format(
    'SELECT 1 FROM ONLY %s WHERE NOT (%s) LIMIT 1', c.oid::regclass, pg_get_expr(k.conbin, c.oid)), false, true, '')::text <> '' END)`;

const relationsWhere = (condition: string): string =>
  `ARRAY(SELECT n.nspname || '.' || c.relname FROM ${USERS_RELATIONS} AND ${condition} ORDER BY 1)`;
const followedWhere = (condition: string): string => relationsWhere(`${CAN_FOLLOW} AND ${condition}`);

export async function versionOf(side: Side): Promise<number> {
  return (await side.row<{ version: number }>(`SELECT ${VERSION}`)).version;
}

/** The tables of this publication that have lost their replica identity. */
export async function withoutIdentity(source: Side, publication: string): Promise<string[]> {
  const isPublished = `c.oid IN (SELECT prrelid FROM pg_publication_rel JOIN pg_publication p ON p.oid = prpubid WHERE pubname = ${literal(publication)})`;
  return (
    await source.row<{ tables: string[] }>(`SELECT ${relationsWhere(`${isPublished} AND ${LACKS_IDENTITY}`)} AS tables`)
  ).tables;
}

export function surveySource(source: Side): Promise<SourceFacts> {
  return source.row(`SELECT ${VERSION}, pg_is_in_recovery() AS "isStandby",
    current_setting('wal_level') AS "walLevel",
    current_setting('synchronous_standby_names') LIKE '%*%' AS "trustsAnyStandby",
    EXISTS (SELECT FROM pg_roles WHERE rolname = current_user AND (rolsuper OR rolreplication)
      OR rolname = 'rds_replication' AND pg_has_role(oid, 'USAGE')) AS "mayReplicate",
    has_database_privilege(current_database(), 'CREATE') AS "mayPublish",
    current_setting('max_replication_slots')::int - (SELECT count(*) FROM pg_replication_slots) AS "freeSlots",
    current_setting('max_wal_senders')::int - (SELECT count(*) FROM pg_stat_replication) AS "freeSenders",
    (SELECT reset_val <> '0' FROM pg_settings WHERE name = 'statement_timeout') AS "hasStatementTimeout",
    current_setting('max_slot_wal_keep_size') <> '-1' AS "hasWalLimit",
    (SELECT count(*) FROM pg_largeobject_metadata) AS "largeObjects",
    (SELECT count(*) FROM pg_largeobject_metadata WHERE NOT pg_has_role(lomowner, 'USAGE') AND NOT EXISTS (SELECT FROM aclexplode(lomacl)
      WHERE privilege_type = 'SELECT' AND (grantee = 0 OR pg_has_role(grantee, 'USAGE')))) AS "unreadableLargeObjects",
    ARRAY(SELECT extname FROM pg_extension ORDER BY 1) AS extensions,
    ARRAY(SELECT DISTINCT spcname FROM pg_class JOIN pg_tablespace t ON t.oid = reltablespace WHERE spcname !~ '^pg_') AS tablespaces,
    ARRAY(SELECT pubname FROM pg_publication ORDER BY 1) AS publications,
    ARRAY(SELECT subname FROM pg_subscription JOIN pg_database d ON d.oid = subdbid WHERE datname = current_database()) AS subscriptions,
    ${followedWhere("NOT pg_has_role(c.relowner, 'USAGE')")} AS "notOwned",
    ${relationsWhere(`c.relkind <> 'm' AND NOT (${IS_READABLE})`)} AS unreadable,
    ${followedWhere(LACKS_IDENTITY)} AS "withoutIdentity",
    ${followedWhere(`EXISTS (SELECT FROM ${COLUMNS} AND a.attgenerated <> '' AND (EXISTS (SELECT FROM ${IDENTITY} AND a.attnum = ANY (i.indkey))
      OR c.relreplident = 'f' AND current_setting('server_version_num')::int >= 180000))`)} AS "withGeneratedIdentity",
    ${followedWhere(`c.relreplident = 'f' AND NOT EXISTS (SELECT FROM ${KEY} AND i.indisprimary)
      AND EXISTS (SELECT FROM ${COLUMNS} AND ${LACKS_EQUALITY})`)} AS "withoutEquality",
    ${relationsWhere("EXISTS (SELECT FROM pg_trigger WHERE tgrelid = c.oid AND tgenabled IN ('A', 'R'))")} AS "withReplicaTriggers",
    ${followedWhere(BREAKS_CHECK)} AS "withBrokenChecks"`);
}

/** The database itself may not exist yet. */
export function surveyTarget({ maintenance, name }: Side): Promise<TargetFacts> {
  return maintenance.row(`SELECT ${VERSION}, current_setting('is_superuser')::bool AS "isSuperuser",
    (SELECT system_identifier FROM pg_control_system()) || '/' || ${literal(name)} AS identity,
    EXISTS (SELECT FROM pg_database WHERE datname = ${literal(name)}) AS "hasDatabase",
    current_setting('max_sync_workers_per_subscription')::int AS "copyWorkers",
    current_setting('max_logical_replication_workers')::int - (SELECT count(pid) FROM pg_stat_subscription) AS "freeWorkers",
    ARRAY(SELECT name FROM pg_available_extensions) AS extensions`);
}
