/** A row for the terminal, and for `all`. */
import { record } from '../all/record.ts';
import { ratiosOf, spreadOf, spreadText } from '../statistics.ts';
import type { RowResult, Series, Turn } from './turns.ts';

/** What follows the name of a row in that of each figure. */
const RECORDED = { rate: '', cpu_us: ', CPU', clientCpu_us: ', CPU of the load', p50_us: ', median' } as const;

export function recordRow({ name, series }: RowResult): void {
  for (const { name: side, turns } of series)
    for (const [figure, suffix] of Object.entries(RECORDED))
      record(name + suffix, side, roundsOf(turns, figure as keyof Turn));
}

export function rowText({ name, title, series }: RowResult): string {
  return [`${name}: ${title}`, ...series.flatMap(linesOf)].join('\n');
}

function linesOf({ name, turns, others }: Series): string[] {
  const spread = (figure: keyof Turn): string => spreadText(roundsOf(turns, figure));
  const median = (figure: keyof Turn): string => spreadText([spreadOf(roundsOf(turns, figure)).median]);
  const hasDetails = turns[0]?.p50_us !== undefined;
  const cpu = `CPU ${spread('cpu_us')} µs, serving ${median('servingCpu_us')}`;
  const details = `, load ${median('clientCpu_us')}; latency ${median('p50_us')} µs, 99 % ${median('p99_us')}`;
  const ratios = others.map((other) => {
    const ratio = (figure: keyof Turn): string =>
      spreadText(ratiosOf(roundsOf(turns, figure), roundsOf(other.turns, figure)));
    const latency = hasDetails ? `, latency ${ratio('p50_us')}` : '';
    return `    / ${other.name.padEnd(25)}rate ${ratio('rate')}, CPU ${ratio('cpu_us')}${latency}`;
  });
  return [`  ${name.padEnd(29)}${spread('rate')}/s; ${cpu}${hasDetails ? details : ''}`, ...ratios];
}

function roundsOf(turns: readonly Turn[], figure: keyof Turn): number[] {
  return turns.map((turn) => turn[figure] ?? Number.NaN);
}
