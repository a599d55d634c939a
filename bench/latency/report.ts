/** A row as a table, and all saved rows as bench/results/latency.md and latency.json. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { RESULTS } from '../comparison.ts';
import type { Machine } from '../measure/machine.ts';
import { spreadText } from '../statistics.ts';
import type { Figures } from './row.ts';
import { ROWS } from './rows.ts';

/** The commit that the working tree took turns with. */
interface Earlier {
  readonly commit: string;
  readonly scale: number;
  readonly rounds: readonly Figures[];
}

interface SavedRow {
  readonly earlier?: Earlier | undefined;
  readonly machine: Machine;
  readonly rounds: readonly Figures[];
}

const METHOD = `# Latency

Run \`npm run build && npm run bench -- latency --save\` on Linux, with PostgreSQL, redis-cli, and Redis 8 in \`REDIS_8_BIN\`.

Servers and load share the machine. At a fixed rate of arrival, latency counts from the time at which a request was due. Each round has new
servers; figures are medians and ranges.
`;

const methodBeside = (commit: string): string => `# Latency beside ${commit}

The rows of [latency.md](latency.md), by \`npm run bench -- latency --commit=${commit} --save\`. Their sizes and durations are multiplied by the scale.
`;

export function tableOf(rounds: readonly Figures[], earlier?: Earlier): string {
  const head = earlier === undefined ? ['result'] : ['tree', earlier.commit];
  const sides = earlier === undefined ? [rounds] : [rounds, earlier.rounds];
  const lines = Object.keys(rounds[0] ?? {}).map((title) => {
    const cells = sides.map((side) => spreadText(side.flatMap((figures) => figures[title] ?? [])));
    return `| ${title} | ${cells.join(' | ')} |`;
  });
  return [`| figure | ${head.join(' | ')} |`, `|---|${'---:|'.repeat(head.length)}`, ...lines, ''].join('\n');
}

/** Replaces the saved row of that name. */
export function saveRow(name: string, row: SavedRow): void {
  const commit = row.earlier?.commit;
  const [report, method] = commit === undefined ? ['latency', METHOD] : [`latency-${commit}`, methodBeside(commit)];
  const file = join(RESULTS, `${report}.json`);
  const saved: Record<string, SavedRow> = existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : {};
  saved[name] = row;
  writeFileSync(file, `${JSON.stringify(saved, null, 1)}\n`);
  const sections = ROWS.filter((each) => each.name in saved).map((each) => {
    const { machine, rounds, earlier } = saved[each.name] as SavedRow;
    const where = `${machine.date}, commit ${machine.commit}, Node.js ${machine.node}, ${machine.cores} cores`;
    const how = earlier === undefined ? `${each.method}\n\n${where}` : `${where}; scale: ${earlier.scale}`;
    return `## ${each.name}\n\n${how}; rounds: ${rounds.length}.\n\n${tableOf(rounds, earlier)}`;
  });
  writeFileSync(join(RESULTS, `${report}.md`), [method, ...sections].join('\n'));
}
