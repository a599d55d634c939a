/** What a snapshot asks of PostgreSQL's catalogs. All queries expect `search_path = pg_catalog`, under which names come with their schema. */

/** Made by users: not by initdb, nor in a temporary schema, nor as a part of an extension or of another object. */
function ofUsers(catalog: string, oid: string, namespace: string): string {
  return `${oid} >= 16384 AND ${namespace}::regnamespace::text !~ '^pg_'
    AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = '${catalog}'::regclass AND objid = ${oid} AND objsubid = 0
      AND (deptype = 'e' OR deptype = 'i' AND refobjid <> objid AND refclassid <> 'pg_class'::regclass))`;
}

/** Rows are saved as texts without names, so the order of columns counts. */
function columnsOf(relation: string): string {
  return `ARRAY(SELECT format('%I %s', attname, format_type(atttypid, atttypmod)) FROM pg_attribute
    WHERE attrelid = ${relation} AND attnum > 0 AND NOT attisdropped ORDER BY attnum)`;
}

const RELATIONS = `SELECT oid, relkind, relispopulated, relrowsecurity, relforcerowsecurity, reloptions, relpartbound
  FROM pg_class c WHERE ${ofUsers('pg_class', 'c.oid', 'relnamespace')}`;

/**
 * The objects of a database: a `name` that says their kind, a `definition` that changes when they are altered, and the statement that
 * drops them. Owners, grants and comments are left out.
 */
export const OBJECTS = `WITH relations AS (${RELATIONS}),
  objects (catalog, oid, definition) AS (
    SELECT 'pg_namespace', oid, '' FROM pg_namespace n WHERE ${ofUsers('pg_namespace', 'n.oid', 'n.oid')}
    UNION ALL SELECT 'pg_extension', oid, extversion FROM pg_extension
    UNION ALL SELECT 'pg_class', oid, CASE WHEN relkind IN ('v', 'm') THEN concat(reloptions, pg_get_viewdef(oid))
        WHEN relkind IN ('i', 'I') THEN pg_get_indexdef(oid)
        WHEN relkind = 'S' THEN (SELECT (seqtypid, seqstart, seqincrement, seqmin, seqmax, seqcache, seqcycle)::text
          FROM pg_sequence WHERE seqrelid = r.oid)
        ELSE concat(relrowsecurity, relforcerowsecurity, ${columnsOf('r.oid')}, pg_get_expr(relpartbound, oid),
          ARRAY(SELECT inhparent::regclass FROM pg_inherits WHERE inhrelid = r.oid ORDER BY inhseqno)) END
      FROM relations r WHERE relkind NOT IN ('c', 't')
        AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = r.oid AND objsubid = 0
          AND (deptype = 'P' OR deptype = 'i' AND refobjid <> objid))
    UNION ALL SELECT 'pg_type', oid, concat(ARRAY(SELECT enumlabel FROM pg_enum WHERE enumtypid = t.oid ORDER BY enumsortorder),
        ${columnsOf('typrelid')}, typnotnull, pg_get_expr(typdefaultbin, 0),
        ARRAY(SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE contypid = t.oid ORDER BY conname))
      FROM pg_type t WHERE ${ofUsers('pg_type', 't.oid', 'typnamespace')}
        AND (typrelid = 0 OR (SELECT relkind FROM pg_class WHERE oid = typrelid) = 'c')
    UNION ALL SELECT 'pg_proc', oid, CASE WHEN prokind = 'a' THEN '' ELSE md5(pg_get_functiondef(oid)) END
      FROM pg_proc p WHERE ${ofUsers('pg_proc', 'p.oid', 'pronamespace')}
    UNION ALL SELECT 'pg_trigger', t.oid, pg_get_triggerdef(t.oid) || tgenabled::text
      FROM pg_trigger t JOIN relations r ON r.oid = tgrelid WHERE NOT tgisinternal AND tgparentid = 0
    UNION ALL SELECT 'pg_policy', p.oid,
        concat(polcmd, polpermissive, polroles::regrole[], pg_get_expr(polqual, polrelid), pg_get_expr(polwithcheck, polrelid))
      FROM pg_policy p JOIN relations r ON r.oid = polrelid
    UNION ALL SELECT 'pg_rewrite', w.oid, pg_get_ruledef(w.oid)
      FROM pg_rewrite w JOIN relations r ON r.oid = ev_class WHERE rulename <> '_RETURN')
  SELECT type || ' ' || identity AS name, definition, format('DROP %s IF EXISTS %s CASCADE', type, identity) AS drop
    FROM objects, pg_identify_object(catalog::regclass, oid, 0)
  UNION ALL SELECT format('column %I of %s', attname, r.oid::regclass),
      concat_ws(' ', format_type(atttypid, atttypmod), attnotnull, attidentity, pg_get_expr(adbin, adrelid)),
      CASE WHEN attislocal THEN format('ALTER TABLE IF EXISTS %s DROP COLUMN IF EXISTS %I CASCADE', r.oid::regclass, attname) END
    FROM relations r JOIN pg_attribute ON attrelid = r.oid LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum
    WHERE relkind IN ('r', 'p') AND attnum > 0 AND NOT attisdropped
  UNION ALL SELECT format('constraint %I of %s', conname, r.oid::regclass),
      concat(pg_get_constraintdef(c.oid), EXISTS (SELECT FROM pg_trigger WHERE tgconstraint = c.oid AND tgenabled = 'D')),
      CASE WHEN coninhcount = 0 THEN format('ALTER TABLE IF EXISTS %s DROP CONSTRAINT IF EXISTS %I CASCADE', r.oid::regclass, conname) END
    FROM pg_constraint c JOIN relations r ON r.oid = conrelid WHERE contype NOT IN ('n', 't') AND conparentid = 0`;

/**
 * What holds data, oldest first. `columns` are those that can be written. `mute` and `unmute` are for the triggers and rules that fire even
 * under `session_replication_role = replica`.
 */
export const HOLDERS = `WITH relations AS (${RELATIONS}),
  eager (relation, kind, name, mode) AS (
    SELECT tgrelid, 'TRIGGER', tgname, tgenabled FROM pg_trigger WHERE tgenabled IN ('A', 'R')
    UNION ALL SELECT ev_class, 'RULE', rulename, ev_enabled FROM pg_rewrite WHERE ev_enabled IN ('A', 'R'))
  SELECT r.oid::regclass AS name, relkind AS kind, relispopulated AS populated,
    (SELECT string_agg(quote_ident(attname), ', ' ORDER BY attnum) FROM pg_attribute
      WHERE attrelid = r.oid AND attnum > 0 AND NOT attisdropped AND attgenerated = '') AS columns,
    (SELECT seqcache > 1 FROM pg_sequence WHERE seqrelid = r.oid) AS cached,
    (SELECT string_agg(format('ALTER TABLE %s DISABLE %s %I;', relation::regclass, kind, name), '')
      FROM eager WHERE relation = r.oid) AS mute,
    (SELECT string_agg(format('ALTER TABLE %s ENABLE %s %s %I;', relation::regclass,
      CASE mode WHEN 'A' THEN 'ALWAYS' ELSE 'REPLICA' END, kind, name), '') FROM eager WHERE relation = r.oid) AS unmute
  FROM relations r WHERE relkind IN ('r', 'm', 'S') ORDER BY r.oid`;

export const DATABASES = 'SELECT datname FROM pg_database WHERE datallowconn AND NOT datistemplate';
