/** Figures of several sides in several rounds, as a table. */

import { fileURLToPath } from 'node:url';
import { record } from './all/record.ts';
import type { Machine } from './measure/machine.ts';
import { ratiosOf, spreadText } from './statistics.ts';

/** bench/dist/ is beside it. */
export const RESULTS = fileURLToPath(new URL('../results', import.meta.url));

export interface ComparedRow {
  readonly name: string;
  readonly title: string;
  /** For each side, the figure of each round. */
  readonly rounds: readonly (readonly number[])[];
}

export interface Comparison {
  readonly machine: Machine;
  readonly settings: Readonly<Record<string, number | string>>;
  /** The first is compared with each of the others. */
  readonly sides: readonly string[];
  readonly rows: readonly ComparedRow[];
}

/** Prints the table and returns it. `all` gets the figures, if it runs this program. */
export function reportComparison(comparison: Comparison): string {
  for (const { name: row, rounds } of comparison.rows)
    for (const [at, side] of comparison.sides.entries()) record(row, side, rounds[at] ?? []);
  const text = comparisonText(comparison);
  console.log(`\n${text}`);
  return text;
}

function comparisonText({ machine, settings, sides, rows }: Comparison): string {
  const head = [...sides, ...sides.slice(1).map((side) => `${sides[0]} / ${side}`)];
  const lines = rows.map(({ title, rounds }) => {
    const cells = [...rounds, ...rounds.slice(1).map((other) => ratiosOf(rounds[0] ?? [], other))];
    return `| ${title} | ${cells.map((cell) => (cell.some(Number.isNaN) ? '' : spreadText(cell))).join(' | ')} |`;
  });
  const given = Object.entries(settings).map(([name, value]) => `${name} ${value}`);
  return `Measured on ${machine.date}: Folkmoot ${machine.folkmoot} (commit ${machine.commit}), Node.js ${machine.node}, ${machine.cores} cores, of which
${machine.coresBusyBefore.toFixed(1)} were busy before; ${given.join(', ')}.

| | ${head.join(' | ')} |
|---|${'---:|'.repeat(head.length)}
${lines.join('\n')}
`;
}
