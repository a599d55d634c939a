/** The results of `bench/postgres.ts`, as tables. */
import { ratiosOf, spreadOf, spreadText } from '../statistics.ts';
import type { Sample } from './pgbench.ts';

export interface Series {
  readonly title: string;
  readonly rounds: Sample[];
}

/** Its series take turns. Each is compared with the first. */
export interface Table {
  readonly title: string;
  readonly series: readonly Series[];
}

export const PEER = 'PgBouncer';

export function tableText({ title, series }: Table): string {
  const first = series[0]?.rounds ?? [];
  const rows = series.map(({ title, rounds }) => {
    const ratio = (of: (sample: Sample) => number): string => spreadText(ratiosOf(rounds.map(of), first.map(of)));
    const median = (name: keyof Sample): string => spreadOf(rounds.map((each) => each[name])).median.toFixed(0);
    const cells = [
      title,
      spreadText(rounds.map(({ rate }) => rate)),
      ratio(({ rate }) => rate),
      median('proxies_us'),
      ratio(({ proxies_us }) => proxies_us),
      ...(['primaryThread_us', 'servers_us'] as const).map(median),
      ratio(({ proxies_us, servers_us }) => proxies_us + servers_us),
    ];
    return `| ${cells.join(' | ')} |\n`;
  });
  return `## ${title}

| | transactions/s | ratio | CPU of proxies, µs | ratio | of which the primary's serving thread | CPU of PostgreSQL | ratio of all CPU |
|---|--:|--:|--:|--:|--:|--:|--:|
${rows.join('')}`;
}
