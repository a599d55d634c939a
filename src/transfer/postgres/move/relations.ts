/** The tables, sequences and materialized views of a database, and which of them a publication has. */
import { quotedName } from '../database-facts.ts';
import { MOVE_NAME } from './move.ts';
import { literal, type Side } from './side.ts';

/** For FROM: the relations `c` of users, in the schemas `n`. Of an extension's, only those with users' data count, by their filter `f`. */
export const USERS_RELATIONS = `pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
  LEFT JOIN (SELECT unnest(extconfig) AS oid, unnest(extcondition) AS filter FROM pg_extension) f ON f.oid = c.oid
  WHERE c.relkind IN ('r', 'S', 'm') AND n.nspname !~ '^pg_' AND n.nspname <> 'information_schema' AND (f.oid IS NOT NULL
    OR NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e'))`;

/** For a row of USERS_RELATIONS: a table that logical replication can follow. */
export const CAN_FOLLOW = "c.relkind = 'r' AND c.relpersistence = 'p' AND f.oid IS NULL";

export interface Relation {
  readonly kind: 'table' | 'sequence' | 'view';
  /** For people. */
  readonly label: string;
  /** For SQL, and as a pattern of pg_dump. */
  readonly sql: string;
  /** Their types, by name. */
  readonly columns: Readonly<Record<string, string>>;
  /** Only for a relation of an extension: the WHERE clause, or nothing, that selects the rows of users. */
  readonly filter: string | null;
  readonly canFollow: boolean;
  readonly isPublished: boolean;
  readonly isPopulated: boolean;
}

export async function readRelations(side: Side): Promise<Relation[]> {
  const rows = await side.rows<Omit<Relation, 'label' | 'sql'> & { schema: string; name: string }>(`
    SELECT CASE c.relkind WHEN 'r' THEN 'table' WHEN 'S' THEN 'sequence' ELSE 'view' END AS kind, n.nspname AS schema, c.relname AS name,
      (SELECT coalesce(jsonb_object_agg(attname, format_type(atttypid, atttypmod)), '{}') FROM pg_attribute
        WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped) AS columns,
      f.filter, ${CAN_FOLLOW} AS "canFollow", c.relispopulated AS "isPopulated",
      c.oid IN (SELECT prrelid FROM pg_publication_rel JOIN pg_publication p ON p.oid = prpubid WHERE pubname ~ ${MOVE_NAME}) AS "isPublished"
    FROM ${USERS_RELATIONS} ORDER BY 2, 3`);
  return rows.map(({ schema, name, ...rest }) => ({
    ...rest,
    label: `${schema}.${name}`,
    sql: `${quotedName(schema)}.${quotedName(name)}`,
  }));
}

/** What keeps a database from counting as empty. A cutover would replace its large objects, and users' rows in extensions' tables. */
export async function heldBy(side: Side): Promise<string[]> {
  const relations = await readRelations(side);
  const rowsIn = (label: string, from: string): string =>
    `SELECT ${literal(label)} AS label WHERE EXISTS (SELECT FROM ${from}\n)`;
  const filled = await side.rows<{ label: string }>(
    rowsIn('large objects', 'pg_largeobject_metadata'),
    ...relations
      .filter(({ kind, filter }) => kind === 'table' && filter !== null)
      .map(({ label, sql, filter }) => rowsIn(`rows in ${label}`, `ONLY ${sql} ${filter}`)),
  );
  return [...relations.filter(({ filter }) => filter === null), ...filled].map(({ label }) => label);
}

/** What the target lacks to take the source's rows, or has beyond it. Unlike a dump, this reads the same in all versions. */
export function shapeDifferences(source: readonly Relation[], target: readonly Relation[]): string[] {
  const [here, there] = [shapesOf(source), shapesOf(target)];
  const onlyIn = (role: string, one: Shapes, other: Shapes): string[] =>
    [...one].flatMap(([relation, columns]) => {
      const others = other.get(relation);
      if (others === undefined) return `only the ${role} has ${relation}`;
      return Array.from(columns.difference(others), (column) => `only the ${role} has ${column} in ${relation}`);
    });
  return [...onlyIn('source', here, there), ...onlyIn('target', there, here)];
}

type Shapes = ReadonlyMap<string, ReadonlySet<string>>;

function shapesOf(relations: readonly Relation[]): Shapes {
  return new Map(
    relations
      .filter(({ filter }) => filter === null)
      .map(({ kind, label, columns }) => [
        `the ${kind} ${label}`,
        new Set(Object.entries(columns).map(([name, type]) => `the column ${name} ${type}`)),
      ]),
  );
}
