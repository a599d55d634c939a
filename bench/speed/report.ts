/** A row for the terminal, and all saved rows as bench/results/speed.md and speed.json. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { RESULTS } from '../comparison.ts';
import type { Machine } from '../measure/machine.ts';
import { spreadOf, spreadText } from '../statistics.ts';
import { GROUPS } from './rows.ts';
import type { RowResult, Series, Turn } from './turns.ts';

export interface SavedRow extends RowResult {
  readonly machine: Machine;
}

const METHOD = `# Speed

Run \`npm run build && npm run bench -- speed --save\` on Linux, with redis-cli, and Redis 8 in \`REDIS_8_BIN\`.

Three nodes with 12 tablets, of the working tree and of an earlier commit, take turns with a Redis Cluster: three masters with two replicas
each, \`appendfsync always\`, no rewrites of the log, and \`WAIT 1\` after each write or pipeline. Servers and load share the machine.
There are 50 clients, or 100 callers on the one ioredis connection. Redis values have 64 bytes, and collections begin with four members.
An error or a miss fails a row.

A turn begins when all clusters have flushed and are idle. Beside Redis, a turn of writes lasts long enough to include its flushes.
Redis puts off no work, and its turns last at most 10 s. Rows that compare Folkmoot with itself have short turns, which end before the flush.
Figures are medians and ranges; ratios are taken round by round. CPU is that of all servers, for a request.
`;

const methodBeside = (commit: string): string => `# Speed beside ${commit}

The rows of [speed.md](speed.md), by \`npm run bench -- speed --commit=${commit} --only-commit --save\`. Each row names the number and length of its
turns. Turns of writes that last less than a minute leave out a part of their flushes and merges.
`;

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

/** Replaces the saved row of that name. */
export function saveRow(result: RowResult, machine: Machine, onlyCommit?: string): void {
  const [report, method] =
    onlyCommit === undefined ? ['speed', METHOD] : [`speed-${onlyCommit}`, methodBeside(onlyCommit)];
  const file = join(RESULTS, `${report}.json`);
  const before = existsSync(file) ? (JSON.parse(readFileSync(file, 'utf8')) as { rows: SavedRow[] }).rows : [];
  const byName = new Map([...before, { ...result, machine }].map((row) => [row.name, row]));
  const rows = Object.values(GROUPS)
    .flat()
    .flatMap(({ name }) => byName.get(name) ?? []);
  writeFileSync(file, `${JSON.stringify({ rows }, null, 1)}\n`);
  writeFileSync(join(RESULTS, `${report}.md`), [method, ...rows.map(section)].join('\n'));
}

function section({ name, title, settings, series, machine }: SavedRow): string {
  return `## ${name}: ${title}

${machine.date}, commit ${machine.commit}, Node.js ${machine.node}, ${machine.cores} cores; ${settings.rounds} × ${settings.seconds} s, \`--keys=${settings.keys}\`.

| | requests a second | CPU, µs: all threads | serving threads | ratio |
|---|---:|---:|---:|---|
${series.map((each) => `| ${cellsOf(each).join(' | ')} |`).join('\n')}
`;
}
