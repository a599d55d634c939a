import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { counted, NOTHING } from '../format.ts';
import { compare, type Sortable } from '../order.ts';
import { Empty } from './basics.tsx';

export type Column<Row> = readonly [
  title: ComponentChildren,
  cell: (row: Row) => ComponentChildren,
  /** `code` is wrapped anywhere, `code whole` and `code number` never. */
  kind?: 'number' | 'code' | 'code whole' | 'code number' | 'buttons' | 'meter-cell' | undefined,
  /** With it, a click on the title sorts the table. */
  order?: (row: Row) => Sortable,
];

export function textColumn<Row>(title: string, text: (row: Row) => string | undefined, kind?: 'code'): Column<Row> {
  return [title, (row) => text(row) || NOTHING, kind, (row) => text(row) || null];
}

export function numberColumn<Row>(
  title: string,
  value: (row: Row) => number | null | undefined,
  format: (value: number) => string,
): Column<Row> {
  const cell = (found: number | null | undefined): string => (found == null ? NOTHING : format(found));
  return [title, (row) => cell(value(row)), 'number', value];
}

interface TableProps<Row> {
  readonly label: string;
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[];
  /** Said in its place when there are no rows. */
  readonly empty?: ComponentChildren;
  /** So many rows are shown at a time. */
  readonly step?: number;
  /** There are more rows than these, which sorting does not bring in. */
  readonly isPartial?: boolean;
}

interface Sorting {
  readonly column: number;
  readonly isDescending: boolean;
}

export function Table<Row>({ label, columns, rows, empty, step = Infinity, isPartial }: TableProps<Row>) {
  const [sorting, setSorting] = useState<Sorting>();
  const [shown, setShown] = useState(step);
  if (rows.length === 0 && empty !== undefined) return <Empty>{empty}</Empty>;
  // A row keeps its first place as its key, so that what was loaded into a cell moves with it.
  const entries = [...rows.entries()];
  const order = sorting && columns[sorting.column]?.[3];
  if (order) {
    const keys = rows.map((row) => order(row));
    entries.sort(([a], [b]) => compare(keys[a], keys[b], sorting.isDescending));
  }
  return (
    <>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: what scrolls has to be reachable by keyboard */}
      <div class="scroll" tabIndex={0}>
        <table aria-label={label}>
          <thead>
            <tr>
              {columns.map((column, index) => (
                <Heading
                  key={index}
                  column={column}
                  isDescending={sorting?.column === index ? sorting.isDescending : undefined}
                  onSort={(isDescending) => setSorting({ column: index, isDescending })}
                />
              ))}
            </tr>
          </thead>
          <tbody>
            {entries.slice(0, shown).map(([at, row]) => (
              <tr key={at}>
                {columns.map(([, cell, kind], index) => (
                  <td key={index} class={kind}>
                    {cell(row)}
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {rows.length > shown && (
        <button type="button" class="link" onClick={() => setShown(shown + step)}>
          Show {counted(Math.min(step, rows.length - shown), 'more row')}
        </button>
      )}
      {order && isPartial && <p class="notice warning">Only the rows that are loaded are sorted. There are more.</p>}
    </>
  );
}

function Heading<Row>({
  column: [title, , kind, order],
  isDescending,
  onSort,
}: {
  readonly column: Column<Row>;
  /** Undefined unless the table is sorted by this column. */
  readonly isDescending: boolean | undefined;
  readonly onSort: (isDescending: boolean) => void;
}) {
  const direction = isDescending ? 'descending' : 'ascending';
  // Of numbers, people look for the largest.
  const next = isDescending === undefined ? kind === 'number' : !isDescending;
  return (
    <th
      scope="col"
      class={kind === 'number' || kind === 'code number' ? 'number' : undefined}
      aria-sort={isDescending === undefined ? undefined : direction}
    >
      {order ? (
        <button type="button" class="sort" onClick={() => onSort(next)}>
          {title}
        </button>
      ) : (
        <span class={kind === 'buttons' || kind === 'meter-cell' ? 'unseen' : undefined}>{title}</span>
      )}
    </th>
  );
}
