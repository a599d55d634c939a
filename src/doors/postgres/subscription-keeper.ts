/**
 * The workers of a subscription write without passing a gateway. By default they tell their publisher that rows are safe
 * which only the primary has, and a failover then loses those. No setting of the server overrides theirs, so each database
 * gets an event trigger that corrects an enabled subscription in the transaction that makes or alters it, whatever code runs the
 * statement. New databases inherit it from their template. One made from template0 gets it at the next look, before its
 * first client, or before a statement about subscriptions. An open transaction may notice that one statement late, and a superuser
 * can turn triggers off, so the gateway corrects, too (session/corrections.ts). What has passed both is
 * corrected at each look.
 */
import type { NodeId } from '../../cluster/view.ts';
import type { PoolContext } from './pool/pool-context.ts';
import { Probe } from './pool/probe.ts';
import {
  AT_COMMIT,
  CORRECT_ALL,
  CORRECT_OWN,
  ENABLE_GUARD,
  GUARD,
  HAS_GUARD,
  PRIVILEGED_GUARD,
} from './sql/subscriptions.ts';

/** -2 marks a database whose DROP was interrupted. */
const LOOK = `${CORRECT_ALL}; SELECT oid, datname FROM pg_database WHERE datallowconn AND datconnlimit <> -2`;
/** As members of a built-in extension they are in no dump. The role `replica` keeps users' event triggers from firing. */
const INSTALL = `SET session_replication_role = replica; SET lock_timeout = '200ms'; DO $install$ BEGIN
  ${ENABLE_GUARD};
  IF to_regprocedure('${GUARD}(text)') IS NULL THEN
    CREATE FUNCTION pg_catalog.${GUARD}(action text) RETURNS void LANGUAGE plpgsql
      SET search_path = pg_catalog AS $body$ ${AT_COMMIT} $body$;
    GRANT EXECUTE ON FUNCTION pg_catalog.${GUARD}(text) TO PUBLIC;
    ALTER EXTENSION plpgsql ADD FUNCTION pg_catalog.${GUARD}(text);
  END IF;
  IF to_regproc('${PRIVILEGED_GUARD}') IS NULL AND EXISTS (SELECT FROM pg_proc
      WHERE oid >= 16384 AND prosecdef AND prosrc ~* '((create|alter)[[:space:]]+|pg_)subscription') THEN
    CREATE FUNCTION pg_catalog.${PRIVILEGED_GUARD}() RETURNS void LANGUAGE sql SECURITY DEFINER
      SET search_path = pg_catalog, pg_temp
      AS $body$ ${CORRECT_ALL} AND subdbid = (SELECT oid FROM pg_database WHERE datname = current_database()) $body$;
    GRANT EXECUTE ON FUNCTION pg_catalog.${PRIVILEGED_GUARD}() TO PUBLIC;
    ALTER EXTENSION plpgsql ADD FUNCTION pg_catalog.${PRIVILEGED_GUARD}();
  END IF;
  IF EXISTS (SELECT FROM pg_event_trigger WHERE evtname = '${GUARD}') THEN RETURN; END IF;
  CREATE OR REPLACE FUNCTION pg_catalog.${GUARD}() RETURNS event_trigger LANGUAGE plpgsql
    SET search_path = pg_catalog AS $body$ ${CORRECT_OWN} $body$;
  CREATE EVENT TRIGGER ${GUARD} ON ddl_command_end WHEN TAG IN ('CREATE SUBSCRIPTION', 'ALTER SUBSCRIPTION')
    EXECUTE FUNCTION pg_catalog.${GUARD}();
  ALTER EVENT TRIGGER ${GUARD} ENABLE ALWAYS;
  ALTER EXTENSION plpgsql ADD FUNCTION pg_catalog.${GUARD}();
  ALTER EXTENSION plpgsql ADD EVENT TRIGGER ${GUARD};
END $install$`;
const EVERY_MS = 500;
const RETRY_MS = 10_000;
const INSTALL_MS = 5_000;
const INSTALL_TRIES = 3;

/** An SQL condition that needs no rights: the database could have the trigger, and has not. */
export const LACKS_TRIGGER = `NOT ${HAS_GUARD} AND pg_catalog.to_regproc('pg_catalog.plpgsql_call_handler') IS NOT NULL`;

/** Gives up where the catalogs stay locked. */
export async function ensureTrigger(host: PoolContext, database: string): Promise<void> {
  const install = (): Promise<boolean> =>
    new Promise((resolve) => {
      const probe = new Probe(host, host.routes.primary, database);
      const timeout = host.clock.after(INSTALL_MS, () => probe.end());
      probe.ask(INSTALL, (rows) => {
        timeout.cancel();
        probe.end();
        resolve(rows !== null);
      });
    });
  // The keeper may be at it, too.
  for (let tries = 0; tries < INSTALL_TRIES && host.routes.primary !== 0; tries += 1) if (await install()) return;
}

export class SubscriptionKeeper {
  readonly #host: PoolContext;
  readonly #self: () => NodeId;
  #probe: Probe | null = null;
  #installing: Probe | null = null;
  /** When the trigger is to be installed, by the database's oid; never, where it is known to be. */
  #installAt_ms = new Map<string, number>();
  #isAsking = false;
  #due_ms = 0;

  constructor(host: PoolContext, self: () => NodeId) {
    this.#host = host;
    this.#self = self;
  }

  /** Ten times a second, and when roles have moved. */
  sweep(): void {
    const { routes, now_ms } = this.#host;
    const isHere = !routes.isHeld('primary') && routes.primary === this.#self();
    if (!isHere || this.#probe?.epoch !== routes.epoch) this.end();
    if (!isHere || this.#isAsking || now_ms < this.#due_ms) return;
    if (this.#probe === null || this.#probe.isClosed) this.#probe = new Probe(this.#host, routes.primary);
    this.#isAsking = true;
    this.#due_ms = now_ms + EVERY_MS;
    this.#probe.ask(LOOK, (rows) => {
      this.#isAsking = false;
      if (rows === null) return;
      const databases = rows.map(([oid, name]) => ({ oid: oid ?? '', name: name ?? '' }));
      this.#installAt_ms = new Map(databases.map(({ oid }) => [oid, this.#installAt_ms.get(oid) ?? 0]));
      this.#installNext(databases);
    });
  }

  end(): void {
    this.#installAt_ms.clear();
    this.#installing?.end();
    this.#probe?.end();
    this.#probe = null;
    this.#due_ms = 0;
  }

  #installNext(databases: readonly { readonly oid: string; readonly name: string }[]): void {
    const { now_ms } = this.#host;
    const due = databases.find(({ oid }) => (this.#installAt_ms.get(oid) ?? Number.POSITIVE_INFINITY) <= now_ms);
    if (due === undefined || this.#installing !== null) return;
    const probe = new Probe(this.#host, this.#self(), due.name);
    this.#installing = probe;
    probe.ask(INSTALL, (rows) => {
      probe.end();
      this.#installing = null;
      if (!this.#installAt_ms.has(due.oid)) return;
      this.#installAt_ms.set(due.oid, rows === null ? this.#host.now_ms + RETRY_MS : Number.POSITIVE_INFINITY);
      this.#installNext(databases);
    });
  }
}
