/** How the contents of each kind of SQL object are read as one text, and written back from it. */
import type { Row } from '../../pg/server/local-server.ts';

export interface Holder {
  /** An expression for the contents. */
  readonly read: string;
  write(contents: string): string;
  /** A rollback would not undo `write`. */
  readonly isImmediate?: true;
  /** It can change without `read` showing that. */
  readonly isHidden?: boolean;
}

/** `row`: of the query `HOLDERS`. */
export function holderOf(row: Row): Holder {
  const [name, kind, populated, columns, cached, mute, unmute] = row;
  if (kind === 'S') {
    // Only ALTER makes other sessions forget the values that they have cached.
    const forget = cached === 't' ? `ALTER SEQUENCE ${name} RESTART; ` : '';
    return {
      read: `(SELECT last_value || ', ' || is_called FROM ${name})`,
      write: (contents) => `${forget}SELECT setval(${literal(String(name))}, ${contents})`,
      isImmediate: true,
      isHidden: cached === 't',
    };
  }
  if (kind === 'm') {
    const isPopulated = `(SELECT relispopulated FROM pg_class WHERE oid = ${literal(String(name))}::regclass)`;
    // Reading a view that is not populated would fail.
    const rows = `query_to_xml(${literal(`SELECT md5(${rowsOf(String(name))})`)}, false, false, '')::text`;
    return {
      read: `CASE WHEN ${isPopulated} THEN ${rows} ELSE '' END`,
      write: () => `REFRESH MATERIALIZED VIEW ${name}${populated === 't' ? '' : ' WITH NO DATA'}`,
    };
  }
  const into = `${name}${columns === null ? '' : ` (${columns})`}`;
  return {
    read: rowsOf(String(name)),
    // TRUNCATE would wait for every open transaction that has read the table.
    write: (contents) => `${mute ?? ''} DELETE FROM ONLY ${name};
      INSERT INTO ${into} OVERRIDING SYSTEM VALUE SELECT ${columns ?? ''} FROM unnest(${literal(contents)}::${name}[]); ${unmute ?? ''}`,
  };
}

export const LARGE_OBJECTS: Holder = {
  read: `(SELECT coalesce(string_agg(format('SELECT lo_from_bytea(%s, %L); ALTER LARGE OBJECT %1$s OWNER TO %3$s;',
    oid, lo_get(oid), lomowner::regrole), '' ORDER BY oid), '') FROM pg_largeobject_metadata)`,
  write: (contents) => `SELECT lo_unlink(oid) FROM pg_largeobject_metadata; ${contents}`,
};

function rowsOf(name: string): string {
  return `ARRAY(SELECT (t.*)::${name} FROM ONLY ${name} t)::text`;
}

/** Expects `standard_conforming_strings`. */
export function literal(text: string): string {
  return `'${text.replaceAll("'", "''")}'`;
}
