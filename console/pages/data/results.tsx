/** The parts that the browsers of all doors share. */
import type { Rows } from '../../../src/admin/console-api.ts';
import { Empty, Loading, LongText, Problem } from '../../parts/basics.tsx';
import { type Column, Table } from '../../parts/table.tsx';
import type { Pieces } from './queries.ts';

const CELL_CHARS = 200;

export type Row = Rows['rows'][number];

export function RowTable({ label, columns, rows }: Pick<Rows, 'columns' | 'rows'> & { readonly label: string }) {
  const cell = (text: string | null | undefined) =>
    text == null ? <span class="muted">null</span> : <LongText text={text} first={CELL_CHARS} />;
  return (
    <Table
      label={label}
      rows={rows}
      columns={columns.map((name, index): Column<Row> => [name, (row) => cell(row[index]), 'code'])}
    />
  );
}

/** Says how much is there, and whether that is all. */
export function PiecesEnd({ pieces, loaded }: { readonly pieces: Pieces<unknown>; readonly loaded: string }) {
  const { items, more, isBusy, error } = pieces;
  if (items === undefined) return error ? <Problem error={error} /> : <Loading />;
  return (
    <>
      <Problem error={error} />
      <div class="bar">
        <p class="muted">{more ? `${loaded} so far` : loaded}</p>
        {more && (
          <button type="button" disabled={isBusy} onClick={more}>
            Load more
          </button>
        )}
      </div>
    </>
  );
}

interface NameListProps {
  readonly names: readonly (readonly [id: string, label: string])[];
  readonly chosen: string | undefined;
  readonly empty: string;
  readonly onChoose: (id: string) => void;
}

export function NameList({ names, chosen, empty, onChoose }: NameListProps) {
  if (names.length === 0) return <Empty>{empty}</Empty>;
  return (
    <ul class="names">
      {names.map(([id, label]) => (
        <li key={id}>
          <button type="button" aria-current={id === chosen} onClick={() => onChoose(id)}>
            {label.slice(0, CELL_CHARS) || '(empty)'}
          </button>
        </li>
      ))}
    </ul>
  );
}
