/**
 * The first group owns the roles; every other one has a copy of its rows in PostgreSQL's catalogs. So a role is the same
 * everywhere, with its oid, all attributes, memberships and settings. What it owns and may do with objects is each group's own.
 * What functions change in a copy is first carried to the first group (role-carry.ts).
 */

import { createHash } from 'node:crypto';
import { HIDDEN_VALUE } from '../pool/hidden-value.ts';
import type { PoolContext } from '../pool/pool-context.ts';
import type { Line } from '../pool/questions.ts';
import type { Rows } from '../pool/server-connection.ts';
import type { GroupId } from '../servers.ts';
import { literal } from '../session/settings.ts';
import { carryChanges, entriesOf, WITHOUT_RIGHTS } from './role-carry.ts';
import { rolesOf } from './role-conflicts.ts';
import { isCopied, MEMBERSHIP, NOTE_ID, STAMP, STAMPS } from './role-notes.ts';
import type { Query } from './role-statements.ts';

export interface RoleOwner extends PoolContext {
  readonly roles: {
    whenCurrent(done: (isCurrent: boolean) => void): void;
    committed(done: (result: number) => void): void;
  };
}

/** For all databases, and in template0, where role-statements.ts keeps its notes. */
const COPIED_SETTINGS = 'setdatabase IN (0, 4)';

/** A row for each, since answers are limited in length. Memberships are given as from PostgreSQL 16 on. */
const READ = `SELECT 'role', 'role ' || oid, to_jsonb(r) FROM pg_authid r WHERE ${isCopied('oid')}
  UNION ALL SELECT 'membership', format('membership %s %s', roleid, member),
      jsonb_build_object('oid', 4e9 + row_number() OVER (ORDER BY member, roleid)) || ${MEMBERSHIP}
    FROM pg_auth_members m JOIN pg_authid r ON r.oid = member WHERE ${isCopied('member')}
  UNION ALL SELECT 'setting', 'setting ' || setrole, to_jsonb(s) FROM pg_db_role_setting s WHERE ${COPIED_SETTINGS}
  UNION ALL SELECT 'stamp', * FROM (${STAMPS}) stamps`;

const ATTRIBUTES = `rolname, rolsuper, rolinherit, rolcreaterole, rolcreatedb, rolcanlogin, rolreplication, rolbypassrls,
  rolconnlimit, rolpassword, rolvaliduntil`;
const RETIRED = "'removed_' || oid || '_'";

/** In place of a copy from a first group that was made anew: its oids would give one role's objects to another. */
export const LOCK_OUT = 'UPDATE pg_authid SET rolcanlogin = false WHERE rolcanlogin AND oid >= 16384';

/** Of the statements of the last copy and the note that they left. The same ones would change nothing while that is there. */
interface LastCopy {
  digest: string;
}

export class RoleMirror {
  readonly #last: LastCopy = { digest: '' };
  readonly #owner: RoleOwner;
  readonly #line: Line;
  #withheld = '';

  constructor(owner: RoleOwner) {
    this.#owner = owner;
    this.#line = owner.questions.line();
  }

  /** The first group has a primary. */
  get isPossible(): boolean {
    return !this.#owner.routes.isHeld('primary');
  }

  /** The line is one of the first group, which outlives the others. */
  end(): void {
    this.#line.close();
  }

  /** One call at a time. */
  async copy(group: GroupId, query: Query): Promise<void> {
    const { roles } = this.#owner;
    if (!(await new Promise((done) => roles.whenCurrent(done)))) throw new Error('the first group has no primary');
    const untilKnown = async (): Promise<void> => {
      if (!(await new Promise((done) => roles.committed(done)))) throw new Error('the first group has no primary');
    };
    const withheld = (
      await copyRoles(group, query, (sql, hidden) => this.#ask(sql, hidden), untilKnown, this.#last)
    ).join(', ');
    if (withheld !== this.#withheld && withheld !== '') {
      const cure = 'run REASSIGN OWNED and DROP OWNED for that one in the databases of the group';
      this.#owner.logger.warn(
        { group, roles: withheld },
        `a group lacks a role while removed_OID_NAME has its oid; ${cure}`,
      );
    }
    this.#withheld = withheld;
  }

  async #ask(sql: string, hidden?: string): Promise<Rows> {
    if (!this.isPossible) throw new Error('the first group has no primary');
    const rows = await this.#line.query(this.#owner.routes.primary, sql, hidden).catch(() => null);
    if (rows === null) throw new Error('the first group does not answer, or a transaction there has locked the role');
    return rows;
  }
}

/**
 * Makes the roles of `group` and those of the first one the same. Resolves with the names and oids of those that it has withheld,
 * because a role that was made there at the same time has the same oid, and owns something.
 */
export async function copyRoles(
  group: GroupId,
  own: Query,
  first: Query,
  untilKnown: () => Promise<void>,
  last: LastCopy,
  isRepeated = false,
): Promise<string[]> {
  const { noteId, strangers, asTransaction } = await carryChanges(group, own, first, untilKnown);
  const all = await first(READ);
  const rows = all.filter(([, key]) => !rolesOf((key ?? '').replace(STAMP, '')).some((role) => strangers.has(role)));
  const oids = rows.flatMap(([kind, , row]) => (kind === 'role' ? [JSON.parse(row ?? '').oid] : [])).join();
  const retired = `SELECT quote_ident(rolname) FROM pg_authid WHERE ${isCopied('oid')} AND oid NOT IN (${oids})
    AND starts_with(rolname, ${RETIRED})`;
  const copy = asTransaction(writeRoles(rows), oids, entriesOf(rows, 'stamp'));
  const roles = jsonArrayOf(rows, 'role');
  const digestWith = (note: string): string =>
    createHash('sha256')
      .update(note + copy + roles)
      .digest('hex');
  if (digestWith(noteId) !== last.digest) {
    const [[written] = []] = await own(`${copy}; SELECT ${NOTE_ID}`, roles);
    last.digest = digestWith(written ?? '');
  }
  let hasDropped = false;
  for (const [name] of await own(retired)) {
    // Whoever owns something here stays, without name and rights.
    if ((await own(`DROP ROLE ${name}`).catch(() => null)) !== null) hasDropped = true;
  }
  // That has freed oids, and must not pass for a client's change.
  if (hasDropped && !isRepeated) return copyRoles(group, own, first, untilKnown, last, true);
  return all.flatMap(([, key, row]) => (strangers.has(key ?? '') ? [`${JSON.parse(row ?? '').rolname} (${key})`] : []));
}

function jsonArrayOf(rows: Rows, kind: string): string {
  return `[${rows.flatMap(([each, , row]) => (each === kind ? [row] : []))}]`;
}

/** Leaves alone the rows that are right. Those of pg_authid are its hidden value. */
function writeRoles(rows: Rows): string {
  const json = (kind: string): string => `${literal(jsonArrayOf(rows, kind))}::jsonb`;
  const roles = `jsonb_populate_recordset(NULL::pg_authid, ${HIDDEN_VALUE}::jsonb)`;
  // Before 16 a membership gives all rights, and is there once.
  const memberships = `(SELECT DISTINCT ON (m.roleid, m.member, CASE WHEN is_new THEN m.grantor END) m.*
    FROM jsonb_array_elements(${json('membership')}) given, jsonb_populate_record(NULL::pg_auth_members, given) m,
      (SELECT current_setting('server_version_num')::int >= 160000) version (is_new)
    WHERE m.roleid IN (SELECT oid FROM pg_authid) AND (is_new OR given @> '{"set_option": true}')
    ORDER BY m.roleid, m.member, CASE WHEN is_new THEN m.grantor END, m.grantor)`;
  const settings = `jsonb_populate_recordset(NULL::pg_db_role_setting, ${json('setting')})`;
  return `UPDATE pg_authid r SET rolname = 'renamed_' || r.oid FROM ${roles} w WHERE w.oid = r.oid AND w.rolname <> r.rolname;
    UPDATE pg_authid SET rolname = ${RETIRED} || rolname, ${WITHOUT_RIGHTS}
      WHERE ${isCopied('oid')} AND oid NOT IN (SELECT oid FROM ${roles})
        AND (rolcanlogin OR NOT starts_with(rolname, ${RETIRED}));
    UPDATE pg_authid r SET (${ATTRIBUTES}) = (SELECT ${ATTRIBUTES} FROM (SELECT w.*) wanted)
      FROM ${roles} w WHERE w.oid = r.oid AND to_jsonb(w) <> to_jsonb(r);
    INSERT INTO pg_authid SELECT * FROM ${roles} WHERE oid NOT IN (SELECT oid FROM pg_authid);
    ${replaceRows('pg_auth_members', isCopied('member'), memberships)};
    DELETE FROM pg_shdepend WHERE classid = 'pg_auth_members'::regclass;
    ${replaceRows('pg_db_role_setting', COPIED_SETTINGS, settings)}`;
}

function replaceRows(table: string, scope: string, wanted: string): string {
  return `DELETE FROM ${table} t WHERE ${scope} AND to_jsonb(t) NOT IN (SELECT to_jsonb(w) FROM ${wanted} w);
    INSERT INTO ${table} SELECT * FROM ${wanted} w WHERE to_jsonb(w) NOT IN (SELECT to_jsonb(t) FROM ${table} t)`;
}
