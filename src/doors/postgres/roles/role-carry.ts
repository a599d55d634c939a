/**
 * PostgreSQL cannot be made to refuse a role statement, so a function in a further group may run one. What differs there
 * from the last copy of the roles (role-notes.ts) is carried to the first group, before the next copy would undo it. What
 * collides there (role-conflicts.ts) is undone, and its client is told (carry-wait.ts).
 */
import { HIDDEN_VALUE } from '../pool/hidden-value.ts';
import type { Rows } from '../pool/server-connection.ts';
import type { GroupId } from '../servers.ts';
import { literal } from '../session/settings.ts';
import { changedKeys, type Entries, merge } from './role-conflicts.ts';
import {
  ENTRIES,
  FORGET_SECRET,
  md5StampOf,
  NOTE_ID,
  ONE_MOMENT,
  OWN,
  readNote,
  SECRET,
  STAMP,
  STAMPS,
  VERSION,
  writeDoubt,
  writeNote,
} from './role-notes.ts';
import { MARK_REMOVED, type Query } from './role-statements.ts';

export const WITHOUT_RIGHTS = `rolsuper = false, rolcreaterole = false, rolcreatedb = false, rolcanlogin = false,
  rolreplication = false, rolbypassrls = false, rolconnlimit = -1, rolpassword = NULL, rolvaliduntil = NULL`;

const READ_OWN = `${ONE_MOMENT}; SELECT 'version', ${VERSION}, ${NOTE_ID}, ${SECRET}
  UNION ALL ${readNote(OWN)} UNION ALL SELECT 'found', key, value::text, password FROM (${ENTRIES}) e (key, value, password)`;
const READ_FIRST = `${ONE_MOMENT}; SELECT 'version', ${VERSION}, NULL, NULL
  UNION ALL SELECT 'found', key, value::text, password FROM (${ENTRIES}) e (key, value, password)
  UNION ALL SELECT 'found', key, value::text, NULL FROM (${STAMPS}) s (key, value)`;

type RoleRow = Readonly<Record<string, unknown>>;

export interface Carried {
  /** Of the further group's own note, as it was found. */
  readonly noteId: string;
  /** Keys of roles that only the further group has. Whoever has such an oid in the first would get what they own. */
  readonly strangers: ReadonlySet<string>;
  /** Makes a transaction of the statements of the next copy, which fails if more has changed by then. */
  asTransaction(copy: string, copiedOids: string, stamps: Entries): string;
}

/** Gives the first group what has changed in `group`. `untilKnown` resolves when the cluster knows the first group's roles. */
export async function carryChanges(
  group: GroupId,
  own: Query,
  first: Query,
  untilKnown: () => Promise<void>,
): Promise<Carried> {
  const rows = await own(READ_OWN);
  const [, , noteId, secret] = rows.find(([kind]) => kind === 'version') ?? [];
  const found = entriesOf(rows, 'found');
  const carried = entriesOf(await first(readNote(group, `starts_with(description, '${noteId}')`)), 'noted');
  const noted = carried.size > 0 ? carried : entriesOf(rows, 'noted');
  const hasChanged = noted.size > 0 && changedKeys(noted, found).length > 0;
  const refused = hasChanged ? await carry() : new Map<string, null>();
  const cause = [...refused.values()].find((each) => each !== null) ?? null;
  return {
    noteId: noteId ?? '',
    strangers: new Set([...refused.keys()].filter((key) => key.startsWith('role ') && !noted.has(key))),
    asTransaction(copy, copiedOids, stamps) {
      // A role that is left over counts as new. So all groups get it, and none gives its oid, and what it owns, to another.
      const entries = `((SELECT jsonb_object_agg(key, value) FROM (${ENTRIES}) e (key, value)
        WHERE CASE WHEN starts_with(key, 'role ') THEN substr(key, 6)::oid IN (${copiedOids}) ELSE true END) || ${jsonOf(stamps)})`;
      const isDue = carried.size > 0 ? 'true' : `description <> ${VERSION} || ${entries}::text`;
      const doubt = cause === null ? [] : [writeDoubt(cause)];
      return [beginAt(rows), ...doubt, copy, FORGET_SECRET, writeNote(OWN, VERSION, entries, isDue)].join('; ');
    },
  };

  async function carry(): Promise<ReadonlyMap<string, string | null>> {
    // The oid of a role that was dropped there must be nobody's in the cluster when it comes back as a removed one.
    await untilKnown();
    const rowsOfFirst = await first(READ_FIRST);
    const ofFirst = entriesOf(rowsOfFirst, 'found');
    const [passwords, passwordsOfFirst] = [passwordsOf(rows), passwordsOf(rowsOfFirst)];
    const { taken, refused } = merge(noted, found, ofFirst, (key) =>
      md5StampOf(secret ?? '', passwordsOfFirst.get(key) ?? ''),
    );
    if (taken.length === 0) return refused;
    const changes = await changesOf(first, taken, noted, found);
    const hidden = JSON.stringify(Object.fromEntries(taken.map((key) => [key, passwords.get(key)])));
    // What was refused, and what the further group has not seen of the first, stays as it was noted.
    const restamped = new Set(taken.map((key) => STAMP + key));
    const unseen = [...ofFirst.keys(), ...noted.keys()].filter(
      (key) => key.startsWith(STAMP) && !restamped.has(key) && ofFirst.get(key) !== noted.get(key),
    );
    const kept = new Set([...refused.keys(), ...unseen]);
    const note = `(((SELECT jsonb_object_agg(key, value) FROM (${STAMPS}) s (key, value)) || ${jsonOf(found)})
      - ARRAY(SELECT jsonb_array_elements_text(${literal(JSON.stringify([...kept]))}::jsonb))
      || ${jsonOf([...noted].filter(([key]) => kept.has(key)))})`;
    const begin = `${beginAt(rowsOfFirst)}; SET LOCAL lock_timeout = '200ms'`;
    await first([begin, ...changes, writeNote(group, `'${noteId}'`, note)].join('; '), hidden);
    await untilKnown();
    return refused;
  }
}

/** Begins a transaction that fails unless the roles are as they were read. */
function beginAt(rows: Rows): string {
  const [, version] = rows.find(([kind]) => kind === 'version') ?? [];
  // The cast fails. A user may have dropped PL/pgSQL.
  return `${ONE_MOMENT}; SELECT WHERE (CASE WHEN ${VERSION} <> '${version}' THEN 'roles have changed meanwhile' END)::boolean`;
}

function jsonOf(entries: Iterable<readonly [string, string]>): string {
  return `${literal(`{${[...entries].map(([key, value]) => `${JSON.stringify(key)}: ${value}`)}}`)}::jsonb`;
}

export function entriesOf(rows: Rows, kind: string): Entries {
  return new Map(rows.flatMap(([each, key, value]) => (each === kind ? [[key ?? '', value ?? '']] : [])));
}

function passwordsOf(rows: Rows): ReadonlyMap<string, string | null> {
  return new Map(rows.flatMap(([kind, key, , password]) => (kind === 'found' ? [[key ?? '', password ?? null]] : [])));
}

/**
 * Statements for the first group. None may fail for good, or no copy would be made any more. Their hidden value is a JSON
 * object with the passwords by key.
 */
async function changesOf(first: Query, keys: readonly string[], before: Entries, after: Entries): Promise<string[]> {
  const dropped: string[] = [];
  const drops: string[] = [];
  const roles: string[] = [];
  const others: string[] = [];
  for (const key of keys) {
    const [was, is] = [before.get(key), after.get(key)];
    const [kind, oid = '', ...words] = key.split(' ');
    const rest = words.join(' ');
    if (kind === 'membership') others.push(setMembership(oid, rest, is ?? '[]'));
    else if (kind === 'setting') others.push(setSetting(oid, rest, is === undefined ? null : JSON.parse(is)));
    else if (is === undefined) drops.push(await dropRole(first, oid, dropped));
    else {
      const [old, now] = [JSON.parse(was ?? '{}'), JSON.parse(is)] as [RoleRow, RoleRow];
      const changed = Object.keys(now).filter((column) => now[column] !== old[column]);
      const json = `${literal(is)}::jsonb || jsonb_build_object('rolpassword', ${HIDDEN_VALUE}::jsonb -> '${key}')`;
      const row = `jsonb_populate_record(NULL::pg_authid, ${json}) w`;
      if (was === undefined) roles.push(createRole(oid, row, String(now.rolname)));
      else {
        // Its name may be another one's now.
        if (changed.includes('rolname'))
          drops.push(`UPDATE pg_authid SET rolname = 'renamed_${oid}' WHERE oid = ${oid}`);
        roles.push(...changed.map((column) => alterRole(row, column)));
      }
    }
  }
  return [...drops, ...roles, ...others];
}

function createRole(oid: string, row: string, name: string): string {
  const insert = `INSERT INTO pg_authid SELECT * FROM ${row}`;
  if (!name.startsWith(`removed_${oid}_`)) return insert;
  return `WITH made AS (${insert} RETURNING oid) INSERT INTO pg_db_role_setting SELECT 4, oid, '{${MARK_REMOVED}}' FROM made`;
}

function alterRole(row: string, column: string): string {
  return `UPDATE pg_authid r SET ${column} = w.${column} FROM ${row} WHERE r.oid = w.oid`;
}

/**
 * Whoever owns something there stays, without name and rights. That is asked first, since only PL/pgSQL could catch the error.
 * From 16 on memberships depend on their grantor, but they go with their roles: this one, and those `dropped`, which it joins.
 */
async function dropRole(first: Query, oid: string, dropped: string[]): Promise<string> {
  const [[name] = []] = await first(`SELECT quote_ident(rolname) FROM pg_authid WHERE oid = ${oid} AND NOT EXISTS (
    SELECT FROM pg_shdepend WHERE refclassid = 'pg_authid'::regclass AND refobjid = ${oid} AND NOT EXISTS (
      SELECT FROM pg_auth_members m WHERE classid = m.tableoid AND objid = (to_jsonb(m) ->> 'oid')::oid
        AND ARRAY[roleid, member] && '{${[...dropped, oid]}}'))`);
  if (typeof name !== 'string') {
    return `UPDATE pg_authid SET ${WITHOUT_RIGHTS},
      rolname = 'removed_${oid}_' || regexp_replace(rolname, '^removed_${oid}_', '') WHERE oid = ${oid}`;
  }
  dropped.push(oid);
  return `DROP ROLE ${name}`;
}

/** `grants`: one for each grantor. Before 16 a membership gives all rights, and is there once. */
function setMembership(role: string, member: string, grants: string): string {
  const pair = `pg_auth_members m WHERE roleid = ${role} AND member = ${member}`;
  const isNew = "current_setting('server_version_num')::int >= 160000";
  return `DELETE FROM pg_shdepend WHERE classid = 'pg_auth_members'::regclass
      AND objid IN (SELECT (to_jsonb(m) ->> 'oid')::oid FROM ${pair});
    DELETE FROM ${pair};
    INSERT INTO pg_auth_members SELECT m.* FROM jsonb_array_elements(${literal(grants)}::jsonb) given,
      jsonb_populate_record(NULL::pg_auth_members, given
        || jsonb_build_object('oid', pg_nextoid('pg_auth_members', 'oid', to_regclass('pg_auth_members_oid_index')))) m
      WHERE ARRAY[m.roleid, m.member] <@ ARRAY(SELECT oid FROM pg_authid) AND (${isNew} OR given @> '{"set_option": true}')
      LIMIT CASE WHEN NOT ${isNew} THEN 1 END`;
}

/** `setting`: `name=value`; null for none. */
function setSetting(role: string, name: string, setting: string | null): string {
  return `WITH gone AS (DELETE FROM pg_db_role_setting WHERE setdatabase = 0 AND setrole = ${role} RETURNING setconfig)
    INSERT INTO pg_db_role_setting SELECT 0, ${role}, array_agg(setting) FROM (
      SELECT setting FROM gone, unnest(setconfig) setting WHERE split_part(setting, '=', 1) <> ${literal(name)}
      ${setting === null ? '' : `UNION ALL SELECT ${literal(setting)}`}) settings
    HAVING count(*) > 0 AND (${role} = 0 OR ${role} IN (SELECT oid FROM pg_authid))`;
}
