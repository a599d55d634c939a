/** The roles that a database needs and the cluster lacks. Those that the cluster has are never changed. */
import { statementsOf } from '../../../postgres-rules/tokens.ts';
import type { Move } from './move.ts';
import { withoutRestriction } from './schema.ts';
import { versionOf } from './survey.ts';

const FIRST_WITH_GRANT_OPTIONS = 16;

/** For a row `r` of pg_roles. A member of a superuser role can act as one. */
const IS_SUPERUSER = `EXISTS (SELECT FROM pg_roles s WHERE s.rolsuper AND pg_has_role(r.oid, s.oid, 'MEMBER')) AS "isSuperuser"`;

/** Needed are the roles that the database names, their members, and the roles that any of these belong to. */
const SOURCE_ROLES = `WITH RECURSIVE this AS (SELECT oid, datdba FROM pg_database WHERE datname = current_database()),
  users AS (
    SELECT refobjid AS oid FROM pg_shdepend, this WHERE refclassid = 'pg_authid'::regclass
      AND (dbid = this.oid OR classid = 'pg_database'::regclass AND objid = this.oid)
    UNION SELECT datdba FROM this
    UNION SELECT relowner FROM pg_class
    UNION SELECT setrole FROM pg_db_role_setting, this WHERE setdatabase = this.oid
    UNION SELECT oid FROM pg_roles WHERE rolname IN ('pg_read_all_data', 'pg_write_all_data')
    UNION SELECT member FROM pg_auth_members JOIN users ON roleid = users.oid),
  needed AS (SELECT oid FROM users UNION SELECT roleid FROM pg_auth_members JOIN needed ON member = needed.oid)
  SELECT rolname AS name, rolcanlogin AS "canLogIn", ${IS_SUPERUSER}, oid IN (SELECT oid FROM needed) AS "isNeeded",
    has_table_privilege('pg_authid', 'SELECT') AS "showsPassword"
  FROM pg_roles r WHERE rolname !~ '^pg_' ORDER BY 1`;

type Role = { name: string } & Record<'canLogIn' | 'isSuperuser' | 'isNeeded' | 'showsPassword', boolean>;

export interface RolePlan {
  readonly names: readonly string[];
  /** It has the verifiers of passwords. */
  readonly script: string;
  readonly remarks: readonly string[];
  /** Superusers only in the cluster. Their members and their SECURITY DEFINER functions would gain that power. */
  readonly clashes: readonly string[];
}

export async function planRoles({ source, target }: Move): Promise<RolePlan> {
  const roles = await source.rows<Role>(SOURCE_ROLES);
  const ours = await target.maintenance.rows<Pick<Role, 'name' | 'isSuperuser'>>(
    `SELECT rolname AS name, ${IS_SUPERUSER} FROM pg_roles r`,
  );
  const existing = new Map(ours.map(({ name, isSuperuser }) => [name, isSuperuser]));
  const lacking = roles.filter(({ name, isNeeded }) => isNeeded && !existing.has(name));
  const names = lacking.map(({ name }) => name);
  // pg_dumpall would read a bare name with = in it as a connection string.
  const database = `--database=dbname='${source.name.replace(/['\\]/g, '\\$&')}'`;
  const flags = ['--roles-only', '--quote-all-identifiers', '--encoding=UTF8', database];
  const passwords = roles.every(({ showsPassword }) => showsPassword) ? [] : ['--no-role-passwords'];
  const dump = await source.run('pg_dumpall', [...flags, ...passwords]);
  const groups: [string, Role[]][] = [
    ['these roles become superusers of the cluster', lacking.filter(({ isSuperuser }) => isSuperuser)],
    [
      'only a superuser of the source can read passwords, so set them anew for',
      lacking.filter(({ canLogIn, showsPassword }) => canLogIn && !showsPassword),
    ],
    [
      'these roles exist, and keep the passwords, rights and memberships that they have in the cluster',
      roles.filter(({ name, isNeeded }) => isNeeded && existing.has(name)),
    ],
    [
      'these roles are left out, since the database gives them no rights of their own',
      roles.filter(({ name, isNeeded, canLogIn }) => canLogIn && !isNeeded && !existing.has(name)),
    ],
  ];
  const made = statementsFor(dump, new Set(names));
  const { kept, leftOut } =
    (await versionOf(target.maintenance)) < FIRST_WITH_GRANT_OPTIONS
      ? withoutGrantOptions(made)
      : { kept: made, leftOut: [] };
  return {
    names,
    clashes: roles
      .filter((role) => role.isNeeded && !role.isSuperuser && existing.get(role.name))
      .map(({ name }) => name),
    script: kept.join('\n'),
    remarks: [
      ...groups.flatMap(([text, of]) => (of.length === 0 ? [] : `${text}: ${of.map(({ name }) => name).join(', ')}`)),
      ...leftOut.map((grant) => `the target's version cannot limit a membership, so this is left out: ${grant}`),
    ],
  };
}

/** Those of pg_dumpall's statements that make and describe these roles, or grant something to them. The grantor may not exist here. */
export function statementsFor(dump: string, roles: ReadonlySet<string>): string[] {
  const script = withoutRestriction(dump);
  return statementsOf(script).flatMap((tokens) => {
    const indexOf = (word: string): number => tokens.findIndex(({ kind, value }) => kind === 'word' && value === word);
    const subject = tokens[indexOf(indexOf('grant') === 0 ? 'to' : 'role') + 1];
    if (subject?.kind !== 'name' || !roles.has(subject.value)) return [];
    const kept = indexOf('granted') < 0 ? tokens : tokens.slice(0, indexOf('granted'));
    return `${script.slice(kept[0]?.start, kept.at(-1)?.end)};`;
  });
}

/** For a server whose memberships have no INHERIT and SET. One that is limited by them would give more than it does in the source. */
export function withoutGrantOptions(statements: readonly string[]): Record<'kept' | 'leftOut', string[]> {
  const isLimited = (statement: string): boolean => /^GRANT .*(?:INHERIT|SET) FALSE;$/s.test(statement);
  return {
    kept: statements.filter((each) => !isLimited(each)).map((each) => each.replace(/(?: WITH|,) INHERIT TRUE;$/, ';')),
    leftOut: statements.filter(isLimited),
  };
}
