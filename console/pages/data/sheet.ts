/** Rows to show or save, and how records whose fields differ become such rows. */
import type { Cell, Rows } from '../../../src/admin/console-api.ts';
import { NUMERAL } from '../../order.ts';

/** Records may each have names of their own, such as the ids of sensors. A column for each would be mostly gaps. */
const FIELD_COLUMNS_MAX = 40;

export interface Sheet extends Pick<Rows, 'columns' | 'types' | 'rows'> {
  /** The places of the columns of numbers, where there are no `types`. */
  readonly numeric?: readonly number[] | undefined;
}

/** Each record has a cell for each of `heads`, and then names and values in turn. A field that it lacks is null. */
export function sheetOfRecords(heads: readonly string[], records: readonly (readonly Cell[])[]): Sheet {
  const columns = [...heads];
  /** By name. An entry of a stream may have a name several times. */
  const places = new Map<string, number[]>();
  const parts = records.map((record) => {
    const cells = record.slice(0, heads.length);
    const others: string[] = [];
    for (let at = heads.length; at < record.length; at += 2) {
      const [name, value] = [nameOf(record[at]), record[at + 1] ?? null];
      const known = places.get(name) ?? [];
      let place = known.find((each) => cells[each] === undefined);
      // A long value is loaded in pieces, for which it needs a cell of its own.
      if (place === undefined && (columns.length < heads.length + FIELD_COLUMNS_MAX || typeof value !== 'string')) {
        place = columns.push(name) - 1;
        places.set(name, [...known, place]);
      }
      if (place === undefined) others.push(`${name}: ${value}`);
      else cells[place] = value;
    }
    return { cells, others };
  });
  const hasOthers = parts.some(({ others }) => others.length > 0);
  const rows = parts.map(({ cells, others }) => [
    ...columns.map((_, at) => cells[at] ?? null),
    ...(hasOthers ? [others.join('\n') || null] : []),
  ]);
  // A leading zero makes it a code, such as a postal one.
  const isNumber = (cell: Cell | undefined): boolean =>
    cell === null || cell === '' || (typeof cell === 'string' && NUMERAL.test(cell) && !/^0\d/.test(cell));
  const numeric = [...columns.keys()].filter((at) => rows.every((row) => isNumber(row[at])));
  return { columns: hasOthers ? [...columns, 'Other fields'] : columns, rows, numeric };
}

function nameOf(cell: Cell | undefined): string {
  return typeof cell === 'string' ? cell : `${cell?.start ?? ''}...`;
}
