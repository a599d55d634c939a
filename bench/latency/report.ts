/** A row as a table, and all saved rows as bench/results/latency.md and latency.json. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { RESULTS } from '../comparison.ts';
import type { Machine } from '../measure/machine.ts';
import { spreadText } from '../statistics.ts';
import type { Figures } from './row.ts';
import { ROWS } from './rows.ts';

interface SavedRow {
  readonly machine: Machine;
  readonly rounds: readonly Figures[];
}

const METHOD = `# Latency

Run \`npm run build && npm run bench -- latency --save\` on Linux, with PostgreSQL, redis-cli, and Redis 8 in \`REDIS_8_BIN\`.

Servers and load share the machine. At a fixed rate of arrival, latency counts from the time at which a request was due. Each round has new
servers; figures are medians and ranges.
`;

export function tableOf(rounds: readonly Figures[]): string {
  const lines = Object.keys(rounds[0] ?? {}).map(
    (title) => `| ${title} | ${spreadText(rounds.flatMap((figures) => figures[title] ?? []))} |`,
  );
  return ['| figure | result |', '|---|---:|', ...lines, ''].join('\n');
}

/** Replaces the saved row of that name. */
export function saveRow(name: string, row: SavedRow): void {
  const file = join(RESULTS, 'latency.json');
  const saved: Record<string, SavedRow> = existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : {};
  saved[name] = row;
  writeFileSync(file, `${JSON.stringify(saved, null, 1)}\n`);
  const sections = ROWS.filter((each) => each.name in saved).map((each) => {
    const { machine, rounds } = saved[each.name] as SavedRow;
    const where = `${machine.date}, commit ${machine.commit}, Node.js ${machine.node}, ${machine.cores} cores`;
    return `## ${each.name}\n\n${each.method}\n\n${where}; rounds: ${rounds.length}.\n\n${tableOf(rounds)}`;
  });
  writeFileSync(join(RESULTS, 'latency.md'), [METHOD, ...sections].join('\n'));
}
