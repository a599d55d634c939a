/** The parts that the browsers of all doors share. */
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import type { Cell, LongValue, Rows } from '../../../src/admin/console-api.ts';
import { counted } from '../../format.ts';
import { useTask } from '../../hooks.ts';
import { Empty, Loading, LongText, Problem } from '../../parts/basics.tsx';
import { type Column, Table } from '../../parts/table.tsx';
import { columnKind } from './column-kind.ts';
import { type Pieces, pieceOf } from './queries.ts';

const CELL_CHARS = 200;

export type Row = Rows['rows'][number];

/** From what a door has sent to what is shown. */
type Decode = (sent: string) => string;

interface RowTableProps extends Pick<Rows, 'columns' | 'types' | 'rows'> {
  readonly label: string;
  readonly isPartial: boolean;
  /** The name of a column of numbers, where there are no `types`. */
  readonly numeric?: string | undefined;
  readonly decode?: Decode;
  readonly buttons?: ((row: Row) => ComponentChildren) | undefined;
}

export function RowTable({ label, columns, types, rows, isPartial, numeric, decode = String, buttons }: RowTableProps) {
  const cell = (value: Cell | undefined) => {
    if (value == null) return <span class="null">NULL</span>;
    if (typeof value === 'string') return <LongText text={decode(value)} first={CELL_CHARS} />;
    return <InPieces value={value} decode={decode} />;
  };
  const title = (name: string, type: string | undefined) => (
    <>
      {name}
      {type && <span class="column-type"> {type}</span>}
    </>
  );
  const shown = columns.map((name, index): Column<Row> => {
    const cells = rows.map((row) => row[index]);
    const kind = name === numeric ? 'code number' : columnKind(types?.[index], cells);
    return [
      title(name, types?.[index]),
      (row) => (kind === 'code' ? <div class="wrapped">{cell(row[index])}</div> : cell(row[index])),
      kind,
      (row) => startOf(row[index]),
    ];
  });
  if (buttons) shown.push(['Actions', buttons, 'buttons']);
  return <Table label={label} rows={rows} isPartial={isPartial} columns={shown} />;
}

function startOf(cell: Cell | undefined): string | undefined {
  return (typeof cell === 'string' ? cell : cell?.start)?.slice(0, CELL_CHARS);
}

export function InPieces({ value, decode }: { readonly value: LongValue; readonly decode: Decode }) {
  const [loaded, setLoaded] = useState(value.start);
  const { run, isBusy, error } = useTask();
  const more = (): void => run(async () => setLoaded(loaded + (await pieceOf(value, loaded.length))));
  return (
    <div class="long-value">
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: what scrolls has to be reachable by keyboard */}
      <pre class="output" tabIndex={0}>
        {decode(loaded)}
      </pre>
      <Problem error={error} />
      {loaded.length < value.length && (
        <button type="button" class="link" disabled={isBusy} onClick={more}>
          {counted(value.length - loaded.length, 'more character')}
        </button>
      )}
    </div>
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

/** A button that changes data, and so waits for "Allow changes". */
export function WriteButton(props: {
  readonly label: string;
  readonly write: boolean;
  readonly style?: string | undefined;
  readonly onClick: () => void;
}) {
  const { label, write, style, onClick } = props;
  return (
    <button
      type="button"
      class={style}
      disabled={!write}
      title={write ? undefined : 'Allow changes first'}
      onClick={onClick}
    >
      {label}
    </button>
  );
}
