/**
 * PostgreSQL checks a role and a database, and reads their settings, only when a backend starts; a new client mostly gets
 * an old backend. So each log-in is checked against PostgreSQL's catalogs, however they were changed. Log-ins that come at
 * the same time share one question, which is always asked after they came.
 */
import type { NodeId } from '../../../cluster/view.ts';
import type { PoolKind } from '../pool/kinds.ts';
import type { PoolContext } from '../pool/pool-context.ts';
import type { Line } from '../pool/questions.ts';
import type { Revocations } from '../roles/revocations.ts';
import { CLIENT_ADDRESS } from '../sql/own-settings.ts';

export interface Admission {
  /** Also when the role or the database is not there, which PostgreSQL is left to say. */
  readonly mayConnect: boolean;
  /** The database allows no connections. */
  readonly isClosed: boolean;
  /** The database's CONNECTION LIMIT; null when none applies. */
  readonly sessions_max: number | null;
  /** Changes with whatever a backend remembers from its start. */
  readonly stamp: string;
  /** When the server last read its settings. */
  readonly configuredAt: string;
  /** From PostgreSQL 17 on, an event trigger can run at the start of each backend. */
  readonly hasLoginTrigger: boolean;
  /** The role or the database sets `CLIENT_ADDRESS` to an empty text. */
  readonly wantsAddress: boolean;
}

export interface Applicant {
  readonly kind: PoolKind;
  readonly user: string;
  readonly database: string;
  /** A replication connection needs a primary that serves already. */
  readonly replicates?: boolean;
  /** Null when the cluster has no servers. */
  answered(admission: Admission | null): void;
}

export interface AdmissionContext extends PoolContext {
  readonly revocations: Pick<Revocations, 'floor' | 'sweep'>;
}

export class Admissions {
  readonly #host: AdmissionContext;
  readonly #waiting = new Set<Applicant>();
  readonly #line: Line;
  #isAsking = false;
  /** Servers that gave no answer since the last sweep. */
  readonly #failed = new Set<NodeId>();

  constructor(host: AdmissionContext) {
    this.#host = host;
    this.#line = host.questions.line({
      timeout_ms: host.limits.startup_ms / 2,
      prepared: ADMISSION,
      settings: { plan_cache_mode: 'force_generic_plan' },
    });
  }

  /** It waits until a server has answered, or until `forget`. */
  check(applicant: Applicant): void {
    this.#waiting.add(applicant);
    this.#ask();
  }

  forget(applicant: Applicant): void {
    this.#waiting.delete(applicant);
  }

  /** Ten times a second, and when roles have moved. */
  sweep(): void {
    this.#failed.clear();
    this.#ask();
  }

  #ask(): void {
    if (this.#isAsking || this.#waiting.size === 0) return;
    const { routes } = this.#host;
    if (routes.isHopeless) {
      for (const applicant of [...this.#waiting]) this.#answer(applicant, null);
      return;
    }
    const { floor } = this.#host.revocations;
    if (floor === null) {
      this.#host.revocations.sweep();
      return;
    }
    // A primary that is about to serve has all that was acknowledged. Without one, readers go by what a standby knows.
    const primary = routes.nextPrimary;
    const hasPrimary = primary !== 0 && !this.#failed.has(primary);
    const node = hasPrimary ? primary : routes.standbyWith(floor);
    const applicants = [...this.#waiting].filter(
      ({ kind, replicates }) => (hasPrimary || kind === 'read') && !(replicates && routes.isHeld('primary')),
    );
    if (node === 0 || this.#failed.has(node) || applicants.length === 0) return;
    this.#isAsking = true;
    const pairs = [...new Set(applicants.map(pairOf))];
    const values = pairs.map((pair) => pair.split('\0'));
    this.#line.run(node, values, (rows) => {
      if (rows === null) this.#failed.add(node);
      else {
        const found = new Map(rows.map((row, index) => [pairs[index], admissionOf(row)]));
        for (const applicant of applicants) this.#answer(applicant, found.get(pairOf(applicant)) ?? null);
      }
      this.#isAsking = false;
      this.#ask();
    });
  }

  #answer(applicant: Applicant, admission: Admission | null): void {
    if (this.#waiting.delete(applicant)) applicant.answered(admission);
  }
}

/** No name has a NUL. */
function pairOf({ user, database }: Applicant): string {
  return `${user}\0${database}`;
}

/**
 * A row's xmin also tells of a change that was taken back, during which a backend may have started. The stamp is a digest:
 * an answer that is too long for one role would fail for all that are asked for with it. Its rows are not sorted, which is dear: another
 * order only makes a pool renew its backends once.
 *
 * Where `pg_database` has no `dathasloginevt`, before PostgreSQL 17, the name stands for the column of `older`.
 */
const ADMISSION = `SELECT has_database_privilege(r.oid, d.oid, 'CONNECT'), CASE WHEN NOT r.rolsuper THEN d.datconnlimit END,
    hashtextextended(concat_ws(' ', r.oid, r.xmin, d.oid, d.datallowconn,
      ARRAY(SELECT s.xmin FROM pg_db_role_setting s WHERE s.setrole IN (0, r.oid) AND s.setdatabase IN (0, d.oid)),
      ARRAY(WITH RECURSIVE groups(id, version) AS (SELECT r.oid, r.xmin UNION
          SELECT m.roleid, m.xmin FROM pg_auth_members m JOIN groups ON m.member = groups.id)
        SELECT version FROM groups)), 0), NOT d.datallowconn,
    pg_conf_load_time(), d.dathasloginevt,
    EXISTS (SELECT FROM pg_db_role_setting s WHERE s.setrole IN (0, r.oid) AND s.setdatabase IN (0, d.oid)
      AND '${CLIENT_ADDRESS}=' = ANY (s.setconfig))
    FROM (SELECT false AS dathasloginevt) older LEFT JOIN pg_authid r ON r.rolname = $1::name
      LEFT JOIN LATERAL (SELECT oid, datconnlimit, datallowconn, dathasloginevt FROM pg_database WHERE datname = $2::name) d ON true`;

function admissionOf([mayConnect, limit, stamp, isClosed, configuredAt, hasLoginTrigger, wantsAddress]: readonly (
  | string
  | null
)[]): Admission {
  const sessions_max = Number(limit ?? -1);
  return {
    mayConnect: mayConnect !== 'f',
    isClosed: isClosed === 't',
    sessions_max: sessions_max < 0 ? null : sessions_max,
    stamp: stamp ?? '',
    configuredAt: configuredAt ?? '',
    hasLoginTrigger: hasLoginTrigger === 't',
    wantsAddress: wantsAddress === 't',
  };
}
