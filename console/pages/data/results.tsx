/** The parts that the browsers of all doors share. */
import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';
import type { Cell, LongValue, Rows } from '../../../src/admin/console-api.ts';
import { counted, NOTHING } from '../../format.ts';
import { useTask, useWidth } from '../../hooks.ts';
import { Empty, Loading, LongText, Problem } from '../../parts/basics.tsx';
import { type Column, Table } from '../../parts/table.tsx';
import { holdsNumbers, wrappingOf } from './column-kind.ts';
import { type Pieces, pieceOf } from './queries.ts';
import type { Sheet } from './sheet.ts';
import { sortKeyOf } from './sort-key.ts';

const CELL_CHARS = 200;

export type Row = Rows['rows'][number];

/** From what a door has sent to what is shown. */
type Decode = (sent: string) => string;

interface RowTableProps extends Sheet {
  readonly label: string;
  readonly isPartial: boolean;
  /** False for Redis, where a missing field is no value. */
  readonly hasNulls?: boolean;
  readonly decode?: Decode;
  readonly buttons?: ((row: Row) => ComponentChildren) | undefined;
}

export function RowTable({ label, isPartial, hasNulls = true, decode = String, buttons, ...sheet }: RowTableProps) {
  const { columns, types, rows } = sheet;
  const [frame, width] = useWidth();
  // Only the browser knows whether the table fits. Wrapping that is left to it would break a UUID although there is room.
  useLayoutEffect(() => {
    const scroller = frame.current?.querySelector('.scroll');
    frame.current?.removeAttribute('data-tight');
    if (scroller && scroller.scrollWidth > scroller.clientWidth) frame.current?.setAttribute('data-tight', '');
  }, [width, rows.length, buttons === undefined]);
  const cell = (value: Cell | undefined) => {
    if (value == null) return hasNulls ? <span class="null">NULL</span> : <span class="muted">{NOTHING}</span>;
    if (typeof value === 'string') return <LongText text={decode(value)} first={CELL_CHARS} />;
    return <InPieces key={value.digest} value={value} decode={decode} />;
  };
  const title = (name: string, type: string | undefined) => (
    <>
      {decode(name.slice(0, CELL_CHARS))}
      {type && <span class="column-type"> {type}</span>}
    </>
  );
  const shown = columns.map((name, index): Column<Row> => {
    const wrapping = wrappingOf(sheet, index);
    return [
      title(name, types?.[index]),
      (row) => (wrapping === 'never' ? cell(row[index]) : <div class={`wrapped-${wrapping}`}>{cell(row[index])}</div>),
      holdsNumbers(sheet, index) ? 'code number' : wrapping === 'always' ? 'code' : 'code whole',
      (row) => orderOf(row[index], types?.[index]),
    ];
  });
  if (buttons) shown.push(['Actions', buttons, 'buttons']);
  return (
    <div ref={frame} class="stack rows">
      <Table label={label} rows={rows} isPartial={isPartial} columns={shown} />
    </div>
  );
}

function orderOf(cell: Cell | undefined, type: string | undefined): string | undefined {
  if (cell == null) return undefined;
  return sortKeyOf((typeof cell === 'string' ? cell : cell.start).slice(0, CELL_CHARS), type);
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

/** Says how much is there, and whether that is all. `children` are further buttons. */
export function PiecesEnd({
  pieces,
  loaded,
  children,
}: {
  readonly pieces: Pieces<unknown>;
  readonly loaded: string;
  readonly children?: ComponentChildren;
}) {
  const { items, more, isBusy, error } = pieces;
  if (items === undefined) return error ? <Problem error={error} /> : <Loading />;
  return (
    <>
      <Problem error={error} />
      <div class="bar">
        <p class="muted">{more ? `${loaded} so far` : loaded}</p>
        <div class="tools">
          {children}
          {more && (
            <button type="button" disabled={isBusy} onClick={more}>
              Load more
            </button>
          )}
        </div>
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
