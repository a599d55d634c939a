/**
 * The subscription of a move. It lives in the target's catalogs, so it runs without this command, and goes on after a failover.
 * The source's password is in no statement's text, which `pg_stat_activity` and logs would show. It arrives as the data of a COPY,
 * and stays only in `pg_subscription.subconninfo`, which none but superusers can read.
 */
import { FolkmootError } from '../../../base/errors.ts';
import { withDefaults } from '../client-programs.ts';
import { MOVE_NAME, type Move, newMoveName } from './move.ts';
import { block, literal, type Side } from './side.ts';

/** The schema's triggers have fired in the source already. */
export const AS_REPLICA = 'SET LOCAL session_replication_role = replica;';
/** From this version on, rows are written as the table's owner, whom forced row security would stop. */
const FIRST_TO_RUN_AS_OWNER = 16;

export interface Subscription {
  readonly name: string;
  /** A regular expression for the slots of its first copy. */
  readonly copySlots: string;
  /** The label of its source. */
  readonly source: string;
  /** Of the schema that the source had when it was made. */
  readonly schemaDigest: string;
}

/** The target's database must exist. */
export async function readSubscription(target: Side): Promise<Subscription | undefined> {
  const [found] = await target.rows<{ name: string; slots: string; note: Subscription }>(`
    SELECT subname AS name, obj_description(s.oid, 'pg_subscription')::jsonb AS note,
      format('^pg_%s_sync_[0-9]+_%s$', s.oid, (SELECT system_identifier FROM pg_control_system())) AS slots
    FROM pg_subscription s JOIN pg_database d ON d.oid = subdbid WHERE datname = current_database() AND subname ~ ${MOVE_NAME}`);
  return found && { ...found.note, name: found.name, copySlots: found.slots };
}

/** Has the target's primary connect to the source as the subscription will, and keeps nothing. */
export async function trySubscribing({ source, target }: Move): Promise<void> {
  try {
    await target.maintenance.execute(`BEGIN; ${AS_REPLICA} ${creation(source, newMoveName())} ROLLBACK;`);
  } catch (error) {
    if (!(error instanceof FolkmootError && error.message.includes('publisher'))) throw error;
    throw new FolkmootError(
      'UNAVAILABLE',
      `the cluster cannot connect to the source, so nothing was changed: ${error.message}`,
      "Give an address of the source that every node reaches, let the nodes in by the source's pg_hba.conf, give every node the certificate files by the same absolute path, and put the password in FOLKMOOT_SOURCE_PASSWORD.",
    );
  }
}

/** Disabled, and in one transaction with the schema. */
export async function subscribe(
  { source, target }: Move,
  name: string,
  schema: { readonly script: string; readonly digest: string },
): Promise<void> {
  const note = JSON.stringify({ source: source.label, schemaDigest: schema.digest });
  const pastRowSecurity = block(`BEGIN IF current_setting('server_version_num')::int / 10000 >= ${FIRST_TO_RUN_AS_OWNER}
    AND EXISTS (SELECT FROM pg_class WHERE relforcerowsecurity)
    THEN ALTER SUBSCRIPTION ${name} SET (run_as_owner = true); END IF; END`);
  await target.execute(`BEGIN; ${AS_REPLICA}\n${schema.script}
    SET standard_conforming_strings = on; ${creation(source, name)} ${pastRowSecurity}
    COMMENT ON SUBSCRIPTION ${name} IS ${literal(note)}; COMMIT;`);
}

/** With the address and the password of this run, since either may have changed. */
export function enableSubscription({ source, target }: Move, name: string): Promise<void> {
  return target.execute(`BEGIN; ${AS_REPLICA} ${withConnection(source, `ALTER SUBSCRIPTION ${name} CONNECTION %L`)}
    ALTER SUBSCRIPTION ${name} ENABLE; COMMIT;`);
}

/** Leaves the slot, so that it works while the source is away. */
export function dropSubscription(target: Side, name: string): Promise<void> {
  return target.execute(`BEGIN; ${AS_REPLICA} ALTER SUBSCRIPTION ${name} DISABLE;
    ALTER SUBSCRIPTION ${name} SET (slot_name = NONE); DROP SUBSCRIPTION ${name}; COMMIT;`);
}

function creation(source: Side, name: string): string {
  const options = 'create_slot = false, enabled = false, synchronous_commit = on, streaming = off';
  return withConnection(source, `CREATE SUBSCRIPTION ${name} CONNECTION %L PUBLICATION ${name} WITH (${options})`);
}

/**
 * Runs a statement in which %L stands for the connection. The context of each message about it would quote it, so none is logged or sent,
 * and an error is raised anew outside it. pg_stat_statements would keep its text.
 */
function withConnection({ database }: Side, statement: string): string {
  const { url } = withDefaults(database, { password: database.password });
  return `CREATE TEMPORARY TABLE folkmoot_connection (hex text) ON COMMIT DROP;
COPY pg_temp.folkmoot_connection FROM STDIN;\n${Buffer.from(url).toString('hex')}\n\\.
${block(`BEGIN
  SET LOCAL log_min_messages = panic; SET LOCAL client_min_messages = error; SET LOCAL pg_stat_statements.track = none;
  EXECUTE format(${literal(statement)}, (SELECT convert_from(decode(hex, 'hex'), 'UTF8') FROM pg_temp.folkmoot_connection));
  EXCEPTION WHEN OTHERS OR query_canceled THEN RAISE USING MESSAGE = SQLERRM, ERRCODE = SQLSTATE; END`)}`;
}
