/** A torture run on a terminal: what happens line by line, then the table and the verdict, and the history in a file. */
import { createWriteStream } from 'node:fs';
import { mkdir, mkdtemp, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { count } from '../../base/count.ts';
import { folderError } from '../../base/errors.ts';
import type { Cluster } from '../../testing/cluster.ts';
import type { History } from '../../testing/linearizability/history.ts';
import { encodeHistoryLines } from '../../testing/linearizability/history-codec.ts';
import { drawHistory } from '../../testing/linearizability/picture.ts';
import { measureGaps } from '../../testing/torture/failover-gaps.ts';
import { reportLines, type TortureReport } from '../../testing/torture/report.ts';
import { type Progress, type TortureOptions, torture } from '../../testing/torture/torture.ts';
import { left, right, table } from '../table.ts';

export interface RunOptions extends Omit<TortureOptions, 'onProgress'> {
  /** Where the history goes; a temporary folder when left out. */
  readonly out: string | undefined;
  /** Measures in the end what the loss of one node costs at each door. */
  readonly showsGaps?: boolean;
  readonly print: (line: string) => void;
}

const PICTURES_MAX = 5;

export async function runAndShow(options: RunOptions): Promise<TortureReport> {
  const { out, print, seed, seconds, nodes, sabotage } = options;
  const folder = await outFolder(out, seed);
  const lie = sabotage === undefined ? '' : `; the clients lie: ${sabotage}`;
  print(`${nodes} nodes, ${count(seconds)} s, seed ${seed}${lie}`);
  const path = join(folder, 'history.jsonl');
  let gaps: string[] = [];
  const { report, judgement } = await torture({
    ...options,
    logFolder: folder,
    onHistory: (history) => pipeline(linesOf(history), createWriteStream(path)),
    afterReads: async (cluster, hasPostgres) => {
      if (options.showsGaps) gaps = [...(await gapLines(cluster, hasPostgres)), ''];
    },
    onProgress: (progress) => print(progressLine(progress)),
  });
  print('');
  for (const line of [...gaps, ...verdictLines(report)]) print(`  ${line}`.trimEnd());
  print(`  written       ${path}, and the log of each node`);
  for (const [index, finding] of judgement.findings.slice(0, PICTURES_MAX).entries()) {
    const picture = join(folder, `violation-${index + 1}.html`);
    await writeFile(picture, drawHistory(finding.result));
    print(`  picture       ${picture}   ${finding.key}`);
  }
  return report;
}

/** The history of a long run is longer than a string can be. */
function* linesOf(history: History): Generator<string> {
  for (const line of encodeHistoryLines(history)) yield `${line}\n`;
}

async function outFolder(out: string | undefined, seed: number): Promise<string> {
  const folder = out === undefined ? tmpdir() : resolve(out);
  try {
    if (out === undefined) return await mkdtemp(join(folder, `folkmoot-verify-${seed}-`));
    await mkdir(folder, { recursive: true });
    return folder;
  } catch (error) {
    throw folderError(error, folder);
  }
}

function progressLine({ elapsed_ms, total, event }: Progress): string {
  const seconds = (elapsed_ms / 1_000).toFixed(1).padStart(6);
  const numbers = `${count(total.operations).padStart(9)} operations ${count(total.acknowledged).padStart(9)} acknowledged`;
  return `${seconds} s ${numbers}  ${event ?? ''}`.trimEnd();
}

export const DOOR_NAMES = {
  cluster: 'redis, cluster port',
  single: 'redis, single-endpoint port',
  cql: 'cassandra',
  postgres: 'postgresql',
} as const;

/** A measurement that fails says so, and has no bearing on the verdict. */
async function gapLines(cluster: Cluster, hasPostgres: boolean): Promise<string[]> {
  try {
    const killed = await measureGaps(cluster, 'killed', hasPostgres);
    const silent = await measureGaps(cluster, 'silent', hasPostgres);
    const cell = (gap_ms = 0): string => `${count(Math.round(gap_ms))} ms`;
    const rows = [...killed].map(([door, gap_ms]) => [DOOR_NAMES[door], cell(gap_ms), cell(silent.get(door))]);
    return table([left('write gap at'), right('node killed'), right('node silent')], rows);
  } catch (error) {
    return [`write gaps were not measured: ${error instanceof Error ? error.message : String(error)}`];
  }
}

function verdictLines(report: TortureReport): string[] {
  const columns = [
    left('door'),
    left('workload'),
    right('operations'),
    right('acknowledged'),
    right('unknown'),
    right('refused'),
    left('commands'),
  ];
  const rows = report.rows.map(({ door, workload, what, tally }) => [
    DOOR_NAMES[door],
    workload,
    count(tally.operations),
    count(tally.acknowledged),
    count(tally.unknown),
    count(tally.failed),
    what,
  ]);
  return [...table(columns, rows), '', ...reportLines(report)];
}
