/**
 * The workers of a subscription write without passing a gateway. By default they tell their publisher that rows are safe
 * which only the primary has, and a failover then loses those. No setting of the server overrides theirs, so each database
 * gets an event trigger that corrects an enabled subscription in the transaction that makes or alters it, whatever code runs the
 * statement. New databases inherit it from their template. One made from template0 gets it at the next look, before its
 * first client, or before a statement about subscriptions. A superuser can turn triggers off, so each look also corrects
 * what has got past them.
 */

import type { Router } from '../../cluster/view.ts';
import { SUBSCRIPTION_GUARD as GUARD } from '../../postgres-rules/names.ts';
import type { PoolContext } from './pool/pool-context.ts';
import type { Line } from './pool/questions.ts';

/** A disabled subscription confirms nothing, and stays as it was told. */
const IS_WEAK = "subenabled AND subsynccommit NOT IN ('on', 'remote_apply')";
/**
 * ALTER SUBSCRIPTION would need a connection to each database; workers notice the UPDATE just as well. -2 marks a database whose
 * DROP was interrupted.
 */
const LOOK = `UPDATE pg_subscription SET subsynccommit = 'on' WHERE ${IS_WEAK};
  SELECT oid, datname FROM pg_database WHERE datallowconn AND datconnlimit <> -2`;
const FUNCTION = `pg_catalog.${GUARD}()`;
/** It runs with the rights of the client. */
const BODY = `DECLARE weak pg_catalog.name; BEGIN FOR weak IN
  SELECT subname FROM pg_catalog.pg_subscription s JOIN pg_catalog.pg_database d ON d.oid = s.subdbid
    WHERE datname = current_database() AND ${IS_WEAK} AND pg_has_role(subowner, 'USAGE')
  LOOP EXECUTE format('ALTER SUBSCRIPTION %I SET (synchronous_commit = on)', weak); END LOOP; END`;
const leaveExtension = (signature: string): string => `IF EXISTS (SELECT FROM pg_depend
    WHERE classid = 'pg_proc'::regclass AND objid = to_regprocedure('${signature}') AND deptype = 'e')
  THEN ALTER EXTENSION plpgsql DROP FUNCTION ${signature}; END IF`;
/**
 * As members of a built-in extension they are in no dump, but rights that users' default privileges give the function would be.
 * The role `replica` keeps users' event triggers from firing.
 */
const INSTALL = `SET session_replication_role = replica; SET lock_timeout = '200ms'; DO $install$ DECLARE holder regrole; BEGIN
  IF NOT EXISTS (SELECT FROM pg_event_trigger WHERE evtname = '${GUARD}') THEN
    CREATE OR REPLACE FUNCTION ${FUNCTION} RETURNS event_trigger LANGUAGE plpgsql
      SET search_path = pg_catalog AS $body$ ${BODY} $body$;
    CREATE EVENT TRIGGER ${GUARD} ON ddl_command_end WHEN TAG IN ('CREATE SUBSCRIPTION', 'ALTER SUBSCRIPTION')
      EXECUTE FUNCTION ${FUNCTION};
    ALTER EXTENSION plpgsql ADD EVENT TRIGGER ${GUARD};
  END IF;
  IF EXISTS (SELECT FROM pg_event_trigger JOIN pg_proc p ON p.oid = evtfoid
    WHERE evtname = '${GUARD}' AND evtenabled = 'A' AND proacl IS NULL) THEN RETURN; END IF;
  ALTER EVENT TRIGGER ${GUARD} ENABLE ALWAYS;
  ${leaveExtension(FUNCTION)};
  FOR holder IN SELECT grantee FROM pg_proc, aclexplode(proacl) WHERE oid = '${FUNCTION}'::regprocedure AND grantee <> 0
  LOOP EXECUTE format('REVOKE ALL ON FUNCTION ${FUNCTION} FROM %s CASCADE', holder); END LOOP;
  UPDATE pg_proc SET proacl = NULL WHERE oid = '${FUNCTION}'::regprocedure;
  ALTER EXTENSION plpgsql ADD FUNCTION ${FUNCTION};
END $install$`;
/** Release 0.3 has left these functions in its databases, and so in its backups. */
const DROP_OBSOLETE = [`pg_catalog.${GUARD}(text)`, `pg_catalog.${GUARD}_privileged()`]
  .map((signature) => `DO $$ BEGIN ${leaveExtension(signature)}; DROP FUNCTION IF EXISTS ${signature}; END $$`)
  .join('; ');
const EVERY_MS = 500;
const RETRY_MS = 10_000;
const INSTALL_MS = 5_000;
const INSTALL_TRIES = 3;

/** An SQL condition that needs no rights: the database could have the trigger, and has not. */
export const LACKS_TRIGGER = `pg_catalog.to_regprocedure('${FUNCTION}') IS NULL AND pg_catalog.to_regproc('pg_catalog.plpgsql_call_handler') IS NOT NULL`;

/** Gives up where the catalogs stay locked. */
export async function ensureTrigger(host: PoolContext, database: string): Promise<void> {
  if (host.routes.view.isStandby) return;
  const install = (): Promise<boolean> =>
    new Promise((resolve) =>
      host.questions.ask(host.routes.primary, database, INSTALL, INSTALL_MS, (rows) => resolve(rows !== null)),
    );
  // The keeper may be at it, too.
  for (let tries = 0; tries < INSTALL_TRIES && host.routes.primary !== 0; tries += 1) if (await install()) return;
}

export class SubscriptionKeeper {
  readonly #host: PoolContext;
  readonly #router: Router;
  readonly #line: Line;
  #installing: Line | null = null;
  /** When the trigger is to be installed, by the database's oid; never, where it is known to be. */
  #installAt_ms = new Map<string, number>();
  #epoch = 0;
  #due_ms = 0;

  constructor(host: PoolContext, router: Router) {
    this.#host = host;
    this.#router = router;
    this.#line = host.questions.line();
  }

  /** Ten times a second, and when roles have moved. */
  sweep(): void {
    const { routes, now_ms } = this.#host;
    const isHere = !routes.view.isStandby && !routes.isHeld('primary') && routes.primary === this.#router.view().self;
    if (!isHere || this.#epoch !== routes.epoch) this.#reset();
    if (!isHere || this.#line.isAsking || now_ms < this.#due_ms) return;
    this.#due_ms = now_ms + EVERY_MS;
    this.#line.ask(routes.primary, LOOK, (rows) => {
      if (rows === null) return;
      const databases = rows.map(([oid, name]) => ({ oid: oid ?? '', name: name ?? '' }));
      this.#installAt_ms = new Map(databases.map(({ oid }) => [oid, this.#installAt_ms.get(oid) ?? 0]));
      this.#installNext(databases);
    });
  }

  #reset(): void {
    this.#installAt_ms.clear();
    this.#installing?.close();
    this.#line.close();
    this.#epoch = this.#host.routes.epoch;
    this.#due_ms = 0;
  }

  #installNext(databases: readonly { readonly oid: string; readonly name: string }[]): void {
    const { now_ms } = this.#host;
    const due = databases.find(({ oid }) => (this.#installAt_ms.get(oid) ?? Number.POSITIVE_INFINITY) <= now_ms);
    if (due === undefined || this.#installing !== null) return;
    const line = this.#host.questions.line({ database: due.name });
    this.#installing = line;
    line.ask(this.#router.view().self, `${INSTALL}; ${DROP_OBSOLETE}`, (rows) => {
      line.close();
      this.#installing = null;
      if (!this.#installAt_ms.has(due.oid) || this.#epoch !== this.#host.routes.epoch) return;
      this.#installAt_ms.set(due.oid, rows === null ? this.#host.now_ms + RETRY_MS : Number.POSITIVE_INFINITY);
      this.#installNext(databases);
    });
  }
}
