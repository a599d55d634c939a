/**
 * What is written down for role-carry.ts. Notes are rows of pg_shdescription that describe no object: they are written with the
 * roles, and are in no dump.
 *
 * A *note* lists the roles of a further group, and the *stamps* of the first group's rows that they go back to. That group has
 * one as of its last copy. The first group has one as of the last change that it took from there, which counts while the former
 * is the same; so nothing is carried twice. The *doubt* of a further group says when a change was last found not to be carried.
 */
import { createHash } from 'node:crypto';
import type { GroupId } from '../servers.ts';
import { literal } from '../session/settings.ts';

/** The first superuser, and those that were made later. The others are PostgreSQL's own, and differ by version. */
export const isCopied = (oid: string): string => `(${oid} = 10 OR ${oid} >= 16384)`;
/** Of the membership `m` of the role `r`, as from PostgreSQL 16 on. */
export const MEMBERSHIP = "jsonb_build_object('inherit_option', r.rolinherit, 'set_option', true) || to_jsonb(m)";

export const ONE_MOMENT = "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; SET LOCAL TimeZone = 'UTC'";
/** Another one after every change of roles. */
export const VERSION = `(SELECT md5(string_agg(xmin::text, ' ' ORDER BY xmin::text)) FROM (SELECT xmin FROM pg_authid
  UNION ALL SELECT xmin FROM pg_auth_members UNION ALL SELECT xmin FROM pg_db_role_setting WHERE setdatabase = 0) found)`;
/** Everybody may read a note, and passwords could be tried against a hash of an MD5 hash. */
export const ENTRIES = `SELECT 'role ' || oid, to_jsonb(r) || jsonb_build_object('rolpassword', CASE
      WHEN starts_with(rolpassword, 'md5') THEN xmin::text ELSE encode(sha256(convert_to(rolpassword, 'UTF8')), 'hex') END),
    rolpassword FROM pg_authid r WHERE ${isCopied('oid')}
  UNION ALL SELECT format('membership %s %s', roleid, member), jsonb_agg((${MEMBERSHIP}) - 'oid' ORDER BY grantor), NULL
    FROM pg_auth_members m JOIN pg_authid r ON r.oid = member WHERE ${isCopied('member')} GROUP BY roleid, member
  UNION ALL SELECT format('setting %s %s', setrole, split_part(setting, '=', 1)), to_jsonb(setting), NULL
    FROM pg_db_role_setting, unnest(setconfig) setting WHERE setdatabase = 0`;
/** Before the key of an entry, it makes that of its stamp. */
export const STAMP = 'stamp ';
/** A stamp is another one whenever its entry was written, also with the same value. */
export const STAMPS = `SELECT '${STAMP}role ' || oid, to_jsonb(xmin::text) FROM pg_authid WHERE ${isCopied('oid')}
  UNION ALL SELECT format('${STAMP}membership %s %s', roleid, member), to_jsonb(string_agg(xmin::text, ' ' ORDER BY grantor))
    FROM pg_auth_members WHERE ${isCopied('member')} GROUP BY roleid, member
  UNION ALL SELECT format('${STAMP}setting %s %s', setrole, split_part(setting, '=', 1)), to_jsonb(s.xmin::text)
    FROM pg_db_role_setting s, unnest(setconfig) setting WHERE setdatabase = 0`;

/**
 * The first note has no stamps, and its entries do not tell one MD5 hash from another. So it has a digest of each, under a secret.
 * Until the first copy, that is the password of pg_signal_backend, which cannot log in and is neither copied nor dumped.
 */
export const MD5_STAMP = `${STAMP}md5 `;
export const SECRET = '(SELECT rolpassword FROM pg_authid WHERE oid = 4200)';
export const FORGET_SECRET = 'UPDATE pg_authid SET rolpassword = NULL WHERE oid = 4200 AND rolpassword IS NOT NULL';
const MD5_ROLES = `pg_authid WHERE ${isCopied('oid')} AND starts_with(rolpassword, 'md5')`;
const MAKE_SECRET = `UPDATE pg_authid SET rolpassword = gen_random_uuid() WHERE oid = 4200 AND EXISTS (SELECT FROM ${MD5_ROLES})`;
const MD5_STAMPS = `SELECT '${MD5_STAMP}role ' || oid,
  to_jsonb(encode(sha256(convert_to(${SECRET} || rolpassword, 'UTF8')), 'hex')), NULL FROM ${MD5_ROLES}`;
export const md5StampOf = (secret: string, password: string): string =>
  JSON.stringify(
    createHash('sha256')
      .update(secret + password)
      .digest('hex'),
  );

/** In place of a group's id: the notes that a further group has of itself. */
export const OWN = 0;
const DOUBT = 2 ** 31 - 1;
const isNote = (of: GroupId): string => `classoid = 0 AND objoid = ${of}`;
const BODY = 'substr(description, 33)::jsonb';
/** A row for each entry, since answers are limited in length. */
export const readNote = (of: GroupId, condition = 'true'): string => `SELECT 'noted', key, value::text, NULL
  FROM pg_shdescription, jsonb_each(${BODY}) WHERE ${isNote(of)} AND ${condition}`;
/** `head`: 32 characters. `condition`: for replacing one. */
export const writeNote = (of: GroupId, head: string, body: string, condition = 'true'): string =>
  `DELETE FROM pg_shdescription WHERE ${isNote(of)} AND ${condition};
  INSERT INTO pg_shdescription SELECT ${of}, 0, ${head} || ${body}::text
    WHERE NOT EXISTS (SELECT FROM pg_shdescription WHERE ${isNote(of)})`;

/** A removed role may have the oid of one that is withheld, and would become that one if it were noted. */
const FIRST_ENTRIES = `(SELECT jsonb_object_agg(key, value) FROM (${ENTRIES} UNION ALL ${MD5_STAMPS}) e (key, value)
  WHERE starts_with(value ->> 'rolname', format('removed_%s_', value ->> 'oid')) IS NOT TRUE)`;
/** Nobody can end such a transaction before the group serves. It is a client's, so it came after the note. */
const FIND_LOCK = `SELECT 1 FROM pg_locks
  WHERE pid IS NULL AND relation = 'pg_shdescription'::regclass AND mode = 'AccessExclusiveLock'`;

/**
 * A new group has no note, and pg_upgrade drops it. Without one no change would be seen, so a primary runs this before it
 * serves. Every client's commit is behind it in the log, so it needs no standby.
 */
export async function writeFirstNote(query: (sql: string) => Promise<readonly unknown[]>): Promise<void> {
  // One by one, since a statement waits for the lock before it runs; and a user may have dropped PL/pgSQL.
  if ((await query(FIND_LOCK)).length > 0) return;
  if ((await query(`SELECT 1 FROM pg_shdescription WHERE ${isNote(OWN)}`)).length > 0) return;
  const note = writeNote(OWN, VERSION, FIRST_ENTRIES, 'false');
  await query(`${ONE_MOMENT}; SET LOCAL synchronous_commit = local; ${MAKE_SECRET}; ${note}`);
}

export const NOTE_ID = `(SELECT md5(xmin::text || description) FROM pg_shdescription WHERE ${isNote(OWN)})`;
/** Names what has changed in a further group since the last copy; null for nothing. */
const CHANGE = `(SELECT md5(xmin::text || version) FROM pg_shdescription, ${VERSION} now (version)
  WHERE ${isNote(OWN)} AND left(description, 32) <> version)`;
const NOW_MS = 'ceil(extract(epoch FROM clock_timestamp()) * 1000)';

/** One row: the time; a change that is neither carried nor doubted; the time and cause of the doubt. */
export const FIND_UNCARRIED = `SELECT ${NOW_MS}, nullif(${CHANGE}, left(description, 32)), ${BODY} ->> 'at_ms', ${BODY} ->> 'cause'
  FROM (SELECT) one LEFT JOIN pg_shdescription ON ${isNote(DOUBT)}`;

/** The latest one stays. Without `seen`, it is about the roles as they are now. */
export function writeDoubt(cause: string, seen?: { readonly change: string; readonly at_ms: string }): string {
  const [change, at_ms] =
    seen === undefined ? [`coalesce(${CHANGE}, md5(''))`, NOW_MS] : [`'${seen.change}'`, seen.at_ms];
  const body = `jsonb_build_object('at_ms', ${at_ms}, 'cause', ${literal(cause)}::text)`;
  const isLater =
    seen === undefined ? 'true' : `CASE WHEN ${isNote(DOUBT)} THEN (${BODY} ->> 'at_ms')::numeric <= ${at_ms} END`;
  return writeNote(DOUBT, change, body, `left(description, 32) <> ${change} AND ${isLater}`);
}
