/** The tables for people, made of nothing but the result. */
import { ratiosOf, type Spread, spreadOf } from '../statistics.ts';
import { CQL_POINTS, type CqlResult, WHAT } from './load.ts';
import { type CqlResults, type CqlRow, WITH_TLS } from './results.ts';

export function cqlTables({ machine, nodes, clients, seconds, rounds, warmup_s }: CqlResults): string {
  const titles = new Map(
    CQL_POINTS.flatMap((point): [CqlRow, string][] => [
      [point, WHAT[point]],
      [`${point}${WITH_TLS}`, WHAT[point] + WITH_TLS],
    ]),
  );
  const measured = [...titles.keys()].filter((row) => (rounds.folkmoot[row] ?? rounds.cassandra[row]) !== undefined);
  const rows = measured.map((point) => {
    const ours = rounds.folkmoot[point] ?? [];
    const theirs = rounds.cassandra[point] ?? [];
    const rate = ({ opsPerSecond }: CqlResult): number => opsPerSecond;
    const ratio = (of: (result: CqlResult) => number): string => spreadText(ratiosOf(ours.map(of), theirs.map(of)), 2);
    const cpu = (results: readonly CqlResult[]): string =>
      medianText(
        results.map((result) => result.serverCpu_us),
        1,
      );
    const p99 = (results: readonly CqlResult[]): string =>
      medianText(
        results.map((result) => result.p99_us / 1_000),
        1,
      );
    return [
      titles.get(point),
      ratio(rate),
      spreadText(ours.map(rate), 0),
      spreadText(theirs.map(rate), 0),
      `${p99(ours)} / ${p99(theirs)}`,
      `${cpu(ours)} / ${cpu(theirs)}`,
      ratio(({ serverCpu_us }) => serverCpu_us),
      `${medianText(
        ours.map((result) => result.clientCpu_us),
        0,
      )} / ${medianText(
        theirs.map((result) => result.clientCpu_us),
        0,
      )}`,
      `${warmup_s.folkmoot[point] ?? '-'} / ${warmup_s.cassandra[point] ?? '-'}`,
    ].join(' | ');
  });
  const errors = [...Object.values(rounds.folkmoot), ...Object.values(rounds.cassandra)]
    .flat()
    .reduce((n, r) => n + r.errors, 0);
  const count = Math.max(...measured.map((point) => rounds.folkmoot[point]?.length ?? 0), 0);
  return `Measured on ${machine.date}, commit ${machine.commit}, Node.js ${machine.node}, ${nodes} ${nodes === 1 ? 'node' : 'nodes'} each, ${clients} statements under way, ${count} rounds of ${seconds} s (half of that for reads), ${errors} errors.

| operation | ratio | Folkmoot ops/s | Cassandra ops/s | 99 % in ms, F / C | server CPU us/op, F / C | ratio of CPU | load CPU us/op, F / C | warm-up in s, F / C |
|---|---|---|---|---|---|---|---|---|
${rows.map((row) => `| ${row} |`).join('\n')}
`;
}

function spreadText(values: readonly number[], digits: number): string {
  if (values.length === 0) return 'not measured';
  const { median, min, max }: Spread = spreadOf(values);
  const text = (value: number): string =>
    value.toLocaleString('en-US', { minimumFractionDigits: digits, maximumFractionDigits: digits });
  return `${text(median)} (${text(min)} to ${text(max)})`;
}

function medianText(values: readonly number[], digits: number): string {
  return values.length === 0 ? '-' : spreadOf(values).median.toFixed(digits);
}
