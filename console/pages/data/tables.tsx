/** The tables of the CQL or the SQL door, and the rows or the definition of one. */
import { useRef, useState } from 'preact/hooks';
import type { Rows } from '../../../src/admin/console-api.ts';
import { counted } from '../../format.ts';
import { useLoaded } from '../../hooks.ts';
import { Card, Choice, Empty, Loading, Problem } from '../../parts/basics.tsx';
import { rowsOf, usePieces } from './queries.ts';
import { NameList, PiecesEnd, type Row, RowTable } from './results.tsx';
import { SaveCsv } from './save-csv.tsx';
import { cqlFacts, sqlFacts } from './table-facts.ts';

type TableDoor = 'cql' | 'postgres';

/** Rows of schema, name and, for SQL, the columns of the primary key as a quoted list, and the oid. */
const LISTS: Readonly<Record<TableDoor, string>> = {
  cql: 'SELECT keyspace_name, table_name FROM system_schema.tables',
  postgres: `SELECT n.nspname, c.relname,
      (SELECT string_agg(quote_ident(a.attname), ', ' ORDER BY array_position(i.indkey::int2[], a.attnum))
        FROM pg_catalog.pg_index i JOIN pg_catalog.pg_attribute a ON a.attrelid = i.indrelid AND a.attnum = ANY (i.indkey)
        WHERE i.indrelid = c.oid AND i.indisprimary), c.oid
    FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
    WHERE c.relkind IN ('r', 'p', 'v', 'm', 'f') AND n.nspname !~ '^(pg_|information_schema$)' AND has_table_privilege(c.oid, 'SELECT')
    ORDER BY 1, 2`,
};

const VIEWS = [
  ['Rows', 'Rows'],
  ['Definition', 'Definition and size'],
] as const;

function quoted(name: Row[number] | undefined): string {
  return `"${String(name).replaceAll('"', '""')}"`;
}

/** CQL pages by the door's own state, SQL by offset. */
async function page(door: TableDoor, database: string, text: string, cursor: string | undefined, count: number) {
  if (door === 'cql') {
    const onlyReadable = text === LISTS.cql;
    const { columns, types, rows, next } = await rowsOf(door, {
      text,
      rows: count,
      onlyReadable,
      ...(cursor && { page: cursor }),
    });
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
  const [view, setView] = useState<'Rows' | 'Definition'>('Rows');
  const View = view === 'Rows' ? TableRows : TableDefinition;
  return (
    <div class="row wide-last narrow-first">
      <Card title="Tables">
        <TableList key={changes} {...place} chosen={chosen} onChoose={setChosen} />
      </Card>
      <Card title={view} tools={chosen && <Choice label="View" value={view} choices={VIEWS} onChange={setView} />}>
        {chosen === undefined ? (
          <Empty>Choose a table.</Empty>
        ) : (
          <View key={`${changes} ${idOf(chosen)}`} {...place} table={chosen} />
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
  const sheet = { ...head.current, rows: pieces.items ?? [] };
  const isPartial = pieces.more !== undefined;
  return (
    <>
      <h3 class="code">{`${schema}.${name}`}</h3>
      {pieces.items && <RowTable label="Rows" {...sheet} isPartial={isPartial} />}
      <PiecesEnd pieces={pieces} loaded={counted(sheet.rows.length, 'row')}>
        <SaveCsv name={`${schema}.${name}`} sheet={sheet} isPartial={isPartial} />
      </PiecesEnd>
    </>
  );
}

function TableDefinition({ door, database, table }: Place & { readonly table: Row }) {
  const [schema, name, , oid] = table;
  const { value: facts, error } = useLoaded('facts', () =>
    door === 'cql' ? cqlFacts(idOf(table), String(schema), String(name)) : sqlFacts(database, Number(oid)),
  );
  if (facts === undefined) return error ? <Problem error={error} /> : <Loading />;
  return (
    <>
      <h3 class="code">{`${schema}.${name}`}</h3>
      {facts.size !== '' && <p class="muted">{facts.size}</p>}
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: what scrolls has to be reachable by keyboard */}
      <pre class="output" tabIndex={0}>
        {facts.definition}
      </pre>
    </>
  );
}
