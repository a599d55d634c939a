/** The tables of the CQL or the SQL door, and the rows or the definition of one. */
import { useRef, useState } from 'preact/hooks';
import type { Rows } from '../../../src/admin/console-api.ts';
import { counted } from '../../format.ts';
import { useLoaded } from '../../hooks.ts';
import { Card, Choice, Empty, Loading, Problem } from '../../parts/basics.tsx';
import { lookingAhead, type Piece, type PieceLoader, rowsOf, usePieces } from './queries.ts';
import { NameList, PiecesEnd, type Row, RowTable } from './results.tsx';
import { SaveCsv } from './save-csv.tsx';
import { SQL_TABLES, sqlRows } from './sql-table.ts';
import { cqlFacts, sqlFacts } from './table-facts.ts';

type TableDoor = 'cql' | 'postgres';

const CQL_TABLES = 'SELECT keyspace_name, table_name FROM system_schema.tables';

const VIEWS = [
  ['Rows', 'Rows'],
  ['Definition', 'Definition and size'],
] as const;

function quoted(name: Row[number] | undefined): string {
  return `"${String(name).replaceAll('"', '""')}"`;
}

async function cqlRows(text: string, cursor: string | undefined, count: number) {
  const asked = { text, rows: count, onlyReadable: text === CQL_TABLES, ...(cursor && { page: cursor }) };
  const { columns, types, rows, next } = await rowsOf('cql', asked);
  return { columns, types, items: rows, next };
}

async function sqlTables(database: string, cursor: string | undefined, count: number): Promise<Piece<Row>> {
  const offset = Number(cursor ?? 0);
  const { rows, hasMore } = await rowsOf('postgres', { database, text: `${SQL_TABLES} OFFSET ${offset}`, rows: count });
  return { items: rows, next: hasMore ? String(offset + count) : undefined };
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
  const pieces = usePieces<Row>((cursor, count) =>
    door === 'cql' ? cqlRows(CQL_TABLES, cursor, 10 * count) : sqlTables(database, cursor, 10 * count),
  );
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
  const [schema, name] = table;
  const head = useRef<Pick<Rows, 'columns' | 'types'>>({ columns: [] });
  const load: PieceLoader<Row> = async (cursor, count) => {
    const id = idOf(table);
    const piece = await (door === 'cql'
      ? cqlRows(`SELECT * FROM ${id}`, cursor, count)
      : sqlRows(database, id, cursor, count));
    head.current = { columns: piece.columns, types: piece.types };
    return piece;
  };
  const pieces = usePieces(door === 'cql' ? lookingAhead(load) : load);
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
  const [schema, name] = table;
  const { value: facts, error } = useLoaded('facts', () =>
    door === 'cql' ? cqlFacts(idOf(table), String(schema), String(name)) : sqlFacts(database, idOf(table)),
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
