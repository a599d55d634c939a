/** What a cell of a table or a row of the chart shows, and how its rounds follow from a result. */
import type { Result } from '../all/result.ts';
import { ratiosOf } from '../statistics.ts';

/** Fewer rounds give no spread that is worth the name. */
const ROUNDS_MIN = 3;

/** The row and the column of a figure. */
type Place = readonly [row: string, column: string];

export interface Cell {
  readonly of: Place;
  /** The cell is a ratio, round by round, to this figure. */
  readonly over?: Place;
  /** Its title says that it was measured once or twice. */
  readonly hasFewRounds?: true;
}

export function figure(row: string, column: string): Cell {
  return { of: [row, column] };
}

export function ratio(row: string, column: string, over: string): Cell {
  return { of: [row, column], over: [row, over] };
}

export function once(cell: Cell): Cell {
  return { ...cell, hasFewRounds: true };
}

/** Why `result` cannot fill the cell. A smoke run has one round of everything. */
export function lacksOfCell({ of, over, hasFewRounds }: Cell, result: Result): string[] {
  const wanted = hasFewRounds || result.isSmoke ? 1 : ROUNDS_MIN;
  return (over === undefined ? [of] : [of, over]).flatMap((place) => {
    const rounds = roundsAt(place, result);
    const name = `${result.benchmark}: "${place[0]}" of ${place[1]}`;
    if (rounds.length === 0) return [`${name} is missing`];
    if (rounds.length < wanted) return [`${name} has ${rounds.length} of ${wanted} rounds`];
    return over !== undefined && rounds.includes(0) ? [`${name} is 0 in a round, which gives no ratio`] : [];
  });
}

export function roundsOf({ of, over }: Cell, result: Result): readonly number[] {
  return over === undefined ? roundsAt(of, result) : ratiosOf(roundsAt(of, result), roundsAt(over, result));
}

function roundsAt([row, column]: Place, { figures }: Result): readonly number[] {
  return figures.find((each) => each.row === row && each.column === column)?.rounds ?? [];
}
