/** From the results of one run to the blocks and the chart of docs/performance.md. Nothing here reads or writes a file. */
import { PLAN } from '../all/plan.ts';
import { mismatchOf, type Result } from '../all/result.ts';
import { spreadOf, spreadText, sum } from '../statistics.ts';
import { lacksOfCell, roundsOf } from './cells.ts';
import { drawChart } from './chart.ts';
import { CHART_ROWS } from './chart-rows.ts';
import { TABLES, type Table } from './tables.ts';

export interface Publication {
  /** Markdown, by the name of its block. */
  readonly blocks: ReadonlyMap<string, string>;
  readonly chart: string;
}

/** Throws, with all reasons, unless the results are those of a whole run at full size on one commit and one host. */
export function publicationOf(results: readonly Result[]): Publication {
  const refusals = refusalsOf(results);
  if (refusals.length > 0) throw new Error(`These results cannot be published:\n${refusals.join('\n')}`);
  const resultOf = (name: string): Result => results.find(({ benchmark }) => benchmark === name) as Result;
  const tables = [...Map.groupBy(TABLES, ({ block }) => block)].map(
    ([block, its]) => [block, its.map((table) => tableText(table, resultOf(table.benchmark))).join('\n\n')] as const,
  );
  const groups = [...new Set(CHART_ROWS.map(({ group }) => group))].map((group) => ({
    title: group,
    rows: CHART_ROWS.filter((row) => row.group === group).map(({ title, benchmark, cell }) => ({
      title,
      ratio: spreadOf(roundsOf(cell, resultOf(benchmark))),
    })),
  }));
  return {
    blocks: new Map([['run', runText(results)], ...tables]),
    chart: drawChart(groups, `All servers and the load share ${results[0]?.host.cores} cores.`),
  };
}

/** What the tables and the chart need of this benchmark, and it does not have. */
export function lacksOf(result: Result): string[] {
  const isIts = ({ benchmark }: { readonly benchmark: string }): boolean => benchmark === result.benchmark;
  const cells = [
    ...TABLES.filter(isIts).flatMap(({ rows }) => rows.flatMap(([, ...cells]) => cells)),
    ...CHART_ROWS.filter(isIts).map(({ cell }) => cell),
  ];
  return [...new Set(cells.flatMap((cell) => (cell === null ? [] : lacksOfCell(cell, result))))];
}

export function tableText({ head, rows }: Table, result: Result): string {
  const line = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`;
  const body = rows.map(([title, ...cells]) =>
    line([title, ...cells.map((cell) => (cell === null ? '' : spreadText(roundsOf(cell, result))))]),
  );
  return [line(head), `|---|${'--:|'.repeat(head.length - 1)}`, ...body].join('\n');
}

function refusalsOf(results: readonly Result[]): string[] {
  const smoke = results.filter(({ isSmoke }) => isSmoke);
  if (smoke.length > 0) return smoke.map(({ benchmark }) => `${benchmark} is from a smoke run`);
  const absent = PLAN.filter(({ name }) => !results.some(({ benchmark }) => benchmark === name));
  return [
    ...results.flatMap((result) => mismatchOf(result, results[0] as Result) ?? []),
    ...absent.map(({ name }) => `${name} has no result: run \`npm run bench -- all\``),
    ...results.flatMap(lacksOf),
  ];
}

function runText(results: readonly Result[]): string {
  const { version, host } = results[0] as Result;
  const minutes = Math.round(sum(results.map(({ duration_s }) => duration_s)) / 60);
  const peers = [...new Set(results.flatMap((result) => result.peers))].sort((a, b) => a.localeCompare(b, 'en'));
  return `The tables are from one run of \`npm run bench -- all\` with Folkmoot ${version} on Node.js ${host.node.slice(1)}, which took ${minutes} minutes.
The machine had ${host.cores} cores (${host.processor}) and ${host.memory_gib} GiB of memory.
The other programs were ${peers.join(', ')}.`;
}
