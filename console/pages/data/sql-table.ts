/** The SQL tables that a user may read, and the rows of one in pieces. */
import type { Rows } from '../../../src/admin/console-api.ts';
import { ApiError } from '../../api.ts';
import { type Piece, rowsOf } from './queries.ts';

type Row = Rows['rows'][number];

/** Rows of schema and name. */
export const SQL_TABLES = `SELECT n.nspname, c.relname
  FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
  WHERE c.relkind IN ('r', 'p', 'v', 'm', 'f') AND n.nspname !~ '^(pg_|information_schema$)'
    AND has_schema_privilege(n.oid, 'USAGE') AND has_any_column_privilege(c.oid, 'SELECT')
  ORDER BY 1, 2`;

interface Shape {
  /** The columns that the user may read, with their names quoted. `keyPlace` is the place in the primary key. */
  readonly columns: readonly { readonly name: string; readonly type: string; readonly keyPlace: number | null }[];
  readonly key_length: number;
}

interface Cursor {
  /** The JSON of the shape that the rows before had. */
  readonly shape: string;
  readonly offset: number;
  /** The primary key of the last row. Left out where it is not known, and rows are then skipped by their count. */
  readonly after?: readonly string[];
}

/** Means the same under any `standard_conforming_strings`. */
export function sqlLiteral(text: string): string {
  return `E'${text.replace(/['\\]/g, '$&$&')}'`;
}

/**
 * `id` is the quoted name with its schema. The columns are looked up for each piece, and if they have changed, the rows begin anew.
 * A piece goes on behind the last primary key, so that rows which come or go before it shift nothing.
 */
export async function sqlRows(
  database: string,
  id: string,
  cursor: string | undefined,
  count: number,
): Promise<Piece<Row> & Pick<Rows, 'columns' | 'types'>> {
  const shape = await shapeOf(database, id);
  const before = cursor === undefined ? undefined : (JSON.parse(cursor) as Cursor);
  const { offset = 0, after } = before?.shape === shape ? before : {};
  const { columns: all, key_length } = JSON.parse(shape) as Shape;
  const readable = all
    .filter(({ keyPlace }) => keyPlace !== null)
    .sort((a, b) => Number(a.keyPlace) - Number(b.keyPlace));
  // A part of a key is not unique.
  const key = readable.length === key_length ? readable : [];
  const keyNames = key.map(({ name }) => name).join(', ');
  const text = [
    `SELECT ${all.map(({ name }) => name).join(', ')} FROM ${id}`,
    after && `WHERE (${keyNames}) > (${after.map((value, at) => `${sqlLiteral(value)}::${key[at]?.type}`).join(', ')})`,
    keyNames && `ORDER BY ${keyNames}`,
    `LIMIT ${count + 1} OFFSET ${after ? 0 : offset}`,
  ];
  const { columns, types, rows, hasMore } = await rowsOf('postgres', {
    database,
    text: text.filter(Boolean).join(' '),
    rows: count,
  });
  const last = key.map((column) => rows.at(-1)?.[all.indexOf(column)]);
  const isKnown = last.length > 0 && last.every((cell) => typeof cell === 'string');
  const next: Cursor = { shape, offset: offset + rows.length, ...(isKnown && { after: last as string[] }) };
  return { columns, types, items: rows, next: hasMore ? JSON.stringify(next) : undefined, replaces: offset === 0 };
}

/** The JSON of a `Shape`. */
async function shapeOf(database: string, id: string): Promise<string> {
  const text = `SELECT json_build_object('key_length', coalesce(i.indnkeyatts, 0), 'columns',
      (SELECT coalesce(json_agg(json_build_object('name', quote_ident(attname), 'type', format_type(atttypid, atttypmod),
          'keyPlace', array_position((i.indkey::int2[])[0:i.indnkeyatts - 1], attnum)) ORDER BY attnum), '[]')
        FROM pg_catalog.pg_attribute
        WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped AND has_column_privilege(attrelid, attnum, 'SELECT')))
    FROM pg_catalog.pg_class c LEFT JOIN pg_catalog.pg_index i ON i.indrelid = c.oid AND i.indisprimary
    WHERE c.oid = to_regclass(${sqlLiteral(id)})`;
  const shape = (await rowsOf('postgres', { database, text })).rows[0]?.[0];
  if (typeof shape !== 'string') throw new ApiError('NOT_FOUND', 'the table is gone', 'Choose another one.');
  return shape;
}
