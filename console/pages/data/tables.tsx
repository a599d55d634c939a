/** The tables of the CQL or the SQL door, and the rows of one. */
import { useRef, useState } from 'preact/hooks';
import type { Rows } from '../../../src/admin/console-api.ts';
import { counted } from '../../format.ts';
import { Card, Empty } from '../../parts/basics.tsx';
import { rowsOf, usePieces } from './queries.ts';
import { NameList, PiecesEnd, type Row, RowTable } from './results.tsx';

type TableDoor = 'cql' | 'postgres';

/** Rows of schema, name and, for SQL, the columns of the primary key as a quoted list. */
const LISTS: Readonly<Record<TableDoor, string>> = {
  cql: 'SELECT keyspace_name, table_name FROM system_schema.tables',
  postgres: `SELECT n.nspname, c.relname,
      (SELECT string_agg(quote_ident(a.attname), ', ' ORDER BY array_position(i.indkey::int2[], a.attnum))
        FROM pg_catalog.pg_index i JOIN pg_catalog.pg_attribute a ON a.attrelid = i.indrelid AND a.attnum = ANY (i.indkey)
        WHERE i.indrelid = c.oid AND i.indisprimary)
    FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
    WHERE c.relkind IN ('r', 'p', 'v', 'm', 'f') AND n.nspname !~ '^(pg_|information_schema$)' AND has_table_privilege(c.oid, 'SELECT')
    ORDER BY 1, 2`,
};

function quoted(name: Row[number] | undefined): string {
  return `"${String(name).replaceAll('"', '""')}"`;
}

/** CQL pages by the door's own state, SQL by offset. */
async function page(door: TableDoor, database: string, text: string, cursor: string | undefined, count: number) {
  if (door === 'cql') {
    const { columns, types, rows, next } = await rowsOf(door, { text, rows: count, ...(cursor && { page: cursor }) });
    return { columns, types, items: rows, next };
  }
  const offset = Number(cursor ?? 0);
  const { columns, types, rows } = await rowsOf(door, {
    text: `${text} LIMIT ${count} OFFSET ${offset}`,
    database,
    rows: count,
  });
  return { columns, types, items: rows, next: rows.length < count ? undefined : String(offset + count) };
}

interface Place {
  readonly door: TableDoor;
  readonly database: string;
}

export function Tables({ changes, ...place }: Place & { readonly changes: number }) {
  const [chosen, setChosen] = useState<Row>();
  return (
    <div class="row wide-last">
      <Card title="Tables">
        <TableList key={changes} {...place} chosen={chosen} onChoose={setChosen} />
      </Card>
      <Card title="Rows">
        {chosen === undefined ? (
          <Empty>Choose a table.</Empty>
        ) : (
          <TableRows key={`${changes} ${idOf(chosen)}`} {...place} table={chosen} />
        )}
      </Card>
    </div>
  );
}

function idOf([schema, name]: Row): string {
  return `${quoted(schema)}.${quoted(name)}`;
}

function TableList({
  door,
  database,
  chosen,
  onChoose,
}: Place & { readonly chosen: Row | undefined; readonly onChoose: (table: Row | undefined) => void }) {
  const pieces = usePieces<Row>((cursor, count) => page(door, database, LISTS[door], cursor, 10 * count));
  const tables = pieces.items?.filter(
    ([schema]) =>
      door !== 'cql' || !/^system(_(auth|schema|distributed|traces|views|virtual_schema))?$/.test(String(schema)),
  );
  return (
    <>
      {tables && (
        <NameList
          names={tables.map((table) => [idOf(table), `${table[0]}.${table[1]}`])}
          chosen={chosen && idOf(chosen)}
          empty="There is none that you can see. CREATE TABLE makes one, GRANT opens one."
          onChoose={(id) => onChoose(tables.find((table) => idOf(table) === id))}
        />
      )}
      <PiecesEnd pieces={pieces} loaded={counted(tables?.length ?? 0, 'table')} />
    </>
  );
}

function TableRows({ door, database, table }: Place & { readonly table: Row }) {
  const [schema, name, primaryKey] = table;
  const head = useRef<Pick<Rows, 'columns' | 'types'>>({ columns: [] });
  const pieces = usePieces<Row>(async (cursor, count) => {
    const piece = await page(
      door,
      database,
      `SELECT * FROM ${idOf(table)}${primaryKey ? ` ORDER BY ${primaryKey}` : ''}`,
      cursor,
      count,
    );
    head.current = { columns: piece.columns, types: piece.types };
    return piece;
  });
  return (
    <>
      <h3 class="code">{`${schema}.${name}`}</h3>
      {pieces.items && (
        <RowTable label="Rows" {...head.current} rows={pieces.items} isPartial={pieces.more !== undefined} />
      )}
      <PiecesEnd pieces={pieces} loaded={counted(pieces.items?.length ?? 0, 'row')} />
    </>
  );
}
