/**
 * Roles of PostgreSQL, read and changed with SQL. What was agreed on a role (role-plan.ts) is a setting of it in the database template0, into
 * which nobody can log in: so it is written in the same transaction as a change, is gone with the role, is in no dump, and no session has it.
 */

import type { Role } from '../../../cluster/access/role.ts';
import { isSqlRoleName } from '../../../cluster/access/role-names.ts';
import { HIDDEN_VALUE } from '../pool/hidden-value.ts';
import type { Rows } from '../pool/server-connection.ts';
import type { FoundRoles, RolePlan } from './role-plan.ts';
import { type AgreedState, agreedOn, type FoundRole, type RoleState, stateOf } from './role-state.ts';

/** Rejects with PostgreSQL's words. `hidden`: what `HIDDEN_VALUE` stands for. */
export type Query = (sql: string, hidden?: string) => Promise<Rows>;

const AGREED = 'folkmoot.role';
/** In place of what was agreed: the role was removed from the cluster. */
const REMOVED = 'removed';
export const MARK_REMOVED = `${AGREED}=${REMOVED}`;
/** By which earlier versions knew the roles that they had made. */
const MARK_OF_EARLIER = 'role of the cluster';
const NAME_BYTES_MAX = 63;
/** Version of PostgreSQL. */
const GRANTORS_SINCE = 160_000;

/** From 16 on, a member may lack the right to become the role, as its creator does. Other doors would give it all. */
const WITHOUT_SET = '{"set_option": false}';

const IDENTIFY =
  "SELECT system_identifier, pg_catalog.current_setting('server_version_num') FROM pg_catalog.pg_control_system()";
const READ = `SELECT r.oid, r.rolname, r.rolcanlogin, r.rolsuper, coalesce(r.rolpassword, ''),
    CASE WHEN r.rolvaliduntil IS NULL OR r.rolvaliduntil = 'infinity' THEN NULL WHEN r.rolvaliduntil = '-infinity' THEN 0
      ELSE pg_catalog.floor(EXTRACT(epoch FROM r.rolvaliduntil) * 1000) END,
    r.rolconnlimit,
    (SELECT pg_catalog.json_agg(DISTINCT g.rolname) FROM pg_catalog.pg_auth_members m JOIN pg_catalog.pg_authid g ON g.oid = m.roleid
      WHERE m.member = r.oid AND NOT pg_catalog.to_jsonb(m) @> '${WITHOUT_SET}'),
    (SELECT pg_catalog.substr(s, ${AGREED.length + 2}) FROM pg_catalog.pg_db_role_setting d, pg_catalog.unnest(d.setconfig) s
      WHERE d.setrole = r.oid AND d.setdatabase = (SELECT oid FROM pg_catalog.pg_database WHERE datname = 'template0')
        AND pg_catalog.starts_with(s, '${AGREED}=')),
    coalesce(pg_catalog.shobj_description(r.oid, 'pg_authid'::pg_catalog.name), '') = '${MARK_OF_EARLIER}'
  FROM pg_catalog.pg_authid r WHERE NOT pg_catalog.starts_with(r.rolname::pg_catalog.text, 'pg_')`;

/** `cluster`: what was agreed with another one, whose data this was, means nothing here. */
export async function readRoles(query: Query, cluster: string): Promise<FoundRoles> {
  const [[system, version] = []] = await query(IDENTIFY);
  const roles = (await query(READ)).map((row) => foundRole(row, cluster));
  return { system: system ?? '', version: Number(version), roles };
}

function foundRole(row: readonly (string | null)[], cluster: string): FoundRole {
  const [oid, name, login, superuser, password, validUntil, limit, groups, agreed, isOfEarlier] = row;
  const memberOf = (JSON.parse(groups ?? '[]') as string[]).filter(isSqlRoleName).sort();
  return {
    oid: oid ?? '',
    name: name ?? '',
    state: {
      login: login === 't',
      superuser: superuser === 't',
      password: password ?? '',
      validUntil_ms: typeof validUntil === 'string' ? Number(validUntil) : null,
      sessions_max: Number(limit) < 0 ? null : Number(limit),
      memberOf,
    },
    agreed: readAgreed(agreed ?? null, cluster),
    isRemoved: agreed === REMOVED,
    isOfEarlier: isOfEarlier === 't',
  };
}

function readAgreed(agreed: string | null, cluster: string): AgreedState | null {
  if (agreed === null || !agreed.startsWith('{')) return null;
  const { cluster: with_, ...state } = JSON.parse(agreed) as AgreedState & { readonly cluster: string };
  return with_ === cluster ? state : null;
}

/** To be a member of `group`, or without one a superuser. */
export interface Right {
  readonly member: string;
  readonly group: string | null;
}

/** Selects the places in the list of those that PostgreSQL grants. */
export function grantsAny(rights: readonly Right[]): string {
  const rows = rights.map(
    ({ member, group }, at) => `(${at}, ${text(member)}, ${group === null ? 'NULL' : text(group)})`,
  );
  return `SELECT v.at FROM (VALUES ${rows.join(', ')}) v(at, member, of_group) JOIN pg_catalog.pg_authid r ON r.rolname = v.member
    WHERE CASE WHEN v.of_group IS NULL THEN r.rolsuper ELSE EXISTS (
      SELECT FROM pg_catalog.pg_auth_members m JOIN pg_catalog.pg_authid g ON g.oid = m.roleid
        WHERE m.member = r.oid AND g.rolname = v.of_group AND NOT pg_catalog.to_jsonb(m) @> '${WITHOUT_SET}') END`;
}

/** What PostgreSQL refuses is told to `refused` and left. Resolves with the oids of roles that were made. */
export async function carryOut(
  query: Query,
  version: number,
  { removed, created, altered }: Pick<RolePlan, 'removed' | 'created' | 'altered'>,
  cluster: string,
  refused: (statement: string, error: unknown) => void,
): Promise<Map<Role, string>> {
  const run = async (sql: string, password?: string): Promise<Rows | null> => {
    try {
      return await query(sql, password);
    } catch (error) {
      refused(sql, error);
      return null;
    }
  };
  for (const { found, wanted } of altered) {
    // A later step would record a failed one as agreed, and the old value would pass for a change by SQL.
    for (const sql of await changes(query, found, wanted, cluster, version))
      if ((await run(sql, wanted.password)) === null) break;
  }
  // Only now: the steps above name groups as they were found.
  for (const found of removed) {
    // Whoever owns something, or may do something with it, cannot be dropped.
    await query(`DROP ROLE ${quoted(found.name)}`).catch(async () => run(await retire(query, found, version)));
  }
  const oids = new Map<Role, string>();
  for (const role of created) {
    const state = { ...stateOf(role, role.superuser), memberOf: [] };
    const name = quoted(role.name);
    const make = `CREATE ROLE ${name}${attributes(state, null)}; ${setPassword(role.name, state, null)}${agree(name, state, cluster)}`;
    const rows = await run(
      `${make}; SELECT oid FROM pg_catalog.pg_authid WHERE rolname = ${text(role.name)}`,
      state.password,
    );
    const oid = rows?.[0]?.[0];
    if (typeof oid === 'string') oids.set(role, oid);
  }
  return oids;
}

/** Each is one transaction, after which what was agreed is true. */
async function changes(
  query: Query,
  { name, oid, state }: FoundRole,
  wanted: RoleState,
  cluster: string,
  version: number,
): Promise<string[]> {
  const role = quoted(name);
  let now: RoleState = { ...wanted, memberOf: state.memberOf };
  const change = attributes(wanted, state);
  const statements = [
    `${change === '' ? '' : `ALTER ROLE ${role}${change}; `}${setPassword(name, wanted, state)}${agree(role, now, cluster)}`,
  ];
  const step = (sql: string, memberOf: readonly string[]): void => {
    now = { ...now, memberOf: [...memberOf].sort() };
    statements.push(`${sql}; ${agree(role, now, cluster)}`);
  };
  for (const group of state.memberOf) {
    if (!wanted.memberOf.includes(group))
      step(
        await revoke(query, `roleid = ${oidOf(group)} AND member = ${oid}`, version),
        now.memberOf.filter((each) => each !== group),
      );
  }
  const rights = version < GRANTORS_SINCE ? '' : ' WITH SET TRUE';
  for (const group of wanted.memberOf) {
    if (!state.memberOf.includes(group)) step(`GRANT ${quoted(group)} TO ${role}${rights}`, [...now.memberOf, group]);
  }
  return statements;
}

/** What differs from `before`; all that is not PostgreSQL's default when it is null. */
function attributes(state: RoleState, before: RoleState | null): string {
  const { login, superuser, password, validUntil_ms, sessions_max } = state;
  let list = '';
  if (login !== (before?.login ?? false)) list += login ? ' LOGIN' : ' NOLOGIN';
  if (superuser !== (before?.superuser ?? false)) list += superuser ? ' SUPERUSER' : ' NOSUPERUSER';
  // `setPassword` follows in the same transaction.
  if (password !== (before?.password ?? '')) list += ' PASSWORD NULL';
  if (validUntil_ms !== (before?.validUntil_ms ?? null)) {
    list += ` VALID UNTIL '${validUntil_ms === null ? 'infinity' : new Date(validUntil_ms).toISOString()}'`;
  }
  if (sessions_max !== (before?.sessions_max ?? null)) list += ` CONNECTION LIMIT ${sessions_max ?? -1}`;
  return list;
}

/** ALTER ROLE takes a password only as part of its text. */
function setPassword(name: string, { password }: RoleState, before: RoleState | null): string {
  if (password === '' || password === before?.password) return '';
  return `UPDATE pg_catalog.pg_authid SET rolpassword = ${HIDDEN_VALUE} WHERE rolname = ${text(name)}; `;
}

function agree(role: string, state: RoleState, cluster: string): string {
  return setAgreed(role, JSON.stringify({ cluster, ...agreedOn(state) }));
}

function setAgreed(role: string, agreed: string): string {
  return `ALTER ROLE ${role} IN DATABASE template0 SET ${AGREED} TO ${text(agreed)}`;
}

/**
 * Statements that revoke the rows of pg_auth_members with that condition. From PostgreSQL 16 on a membership is there once
 * for each who has granted it. A DO block would need PL/pgSQL, which a user may have dropped.
 */
async function revoke(query: Query, condition: string, version: number): Promise<string> {
  const statement = version < GRANTORS_SINCE ? 'REVOKE %s FROM %s' : 'REVOKE %s FROM %s GRANTED BY %s CASCADE';
  const columns = ['roleid', 'member', 'grantor'].map((column) => `${column}::pg_catalog.regrole`).join(', ');
  const rows = await query(
    `SELECT pg_catalog.format('${statement}', ${columns}) FROM pg_catalog.pg_auth_members WHERE ${condition}`,
  );
  return rows.flat().join('; ');
}

function oidOf(name: string): string {
  return `(SELECT oid FROM pg_catalog.pg_authid WHERE rolname = ${text(name)})`;
}

/** It keeps what it owns and nothing else, under a name that is free for another one. */
async function retire(query: Query, { name, oid }: FoundRole, version: number): Promise<string> {
  const role = quoted(name);
  let retired = `removed_${oid}_${name}`;
  while (Buffer.byteLength(retired) > NAME_BYTES_MAX) retired = retired.slice(0, -1);
  const none = 'NOLOGIN NOSUPERUSER NOCREATEDB NOCREATEROLE NOREPLICATION NOBYPASSRLS PASSWORD NULL';
  // Its creator's right to administer it stays.
  const givesRights = version < GRANTORS_SINCE ? 'true' : '(inherit_option OR set_option)';
  return [
    await revoke(query, `${oid} IN (roleid, member) AND ${givesRights}`, version),
    `ALTER ROLE ${role} ${none}`,
    setAgreed(role, REMOVED),
    `ALTER ROLE ${role} RENAME TO ${quoted(retired)}`,
  ].join('; ');
}

/** The connection speaks UTF-8. */
function text(value: string): string {
  const doubled = value.replaceAll("'", "''");
  return doubled.includes('\\') ? ` E'${doubled.replaceAll('\\', '\\\\')}'` : `'${doubled}'`;
}

function quoted(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}
