/** A row for the terminal. */
import { spreadOf, spreadText } from '../statistics.ts';
import type { RowResult, Series, Turn } from './turns.ts';

function cellsOf({ name, turns, ratios }: Series): [string, string, string, string, string] {
  const median = (figure: keyof Turn): string => spreadText([spreadOf(turns.map((turn) => turn[figure])).median]);
  return [
    name,
    spreadText(turns.map(({ rate }) => rate)),
    median('cpu_us'),
    median('servingCpu_us'),
    ratios.map(({ over, rounds }) => `${spreadText(rounds)} × ${over}`).join('; '),
  ];
}

export function rowText({ name, title, series }: RowResult): string {
  const lines = series
    .map(cellsOf)
    .map(([subject, rate, all, serving, ratios]) =>
      `  ${subject.padEnd(23)}${rate.padStart(26)}/s  CPU ${all.padStart(5)} µs, serving ${serving.padStart(5)}  ${ratios}`.trimEnd(),
    );
  return [`${name}: ${title}`, ...lines].join('\n');
}
