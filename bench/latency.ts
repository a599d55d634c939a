/** The worst moments of a cluster, and what it costs at rest: `npm run bench -- latency [ROW...]`. */

import { mkdirSync, rmSync } from 'node:fs';
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { record } from './all/record.ts';
import { FOLKMOOT } from './all/result.ts';
import { tableOf } from './latency/report.ts';
import type { Figures } from './latency/row.ts';
import { ROWS } from './latency/rows.ts';
import { makeWorkFolder } from './measure/machine.ts';
import { Flags } from './options.ts';
import { endServersWithThisProcess } from './servers/child.ts';
import { rootOfCommit } from './speed/subjects.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const names = ROWS.map(({ name }) => name);

const flags = Flags.parse(
  `Measures stalls, percentiles, start and rest. Name rows, or none for all: ${names.join(' ')}`,
  {
    rounds: { default: '3', help: 'of each row, each on new servers' },
    scale: { default: '1', help: 'multiplies sizes and durations, for a quick look' },
    root: { default: '', help: 'the folder of another built package to measure' },
    commit: { default: '', help: 'an earlier commit to take turns with' },
  },
  names,
);
const scale = flags.number('scale');
const root = resolve(flags.text('root') || ROOT);
const commit = flags.text('commit');

const commitRoot = commit === '' ? undefined : await rootOfCommit(commit);
const folder = makeWorkFolder(ROOT, undefined);
const removeData = (): void => rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
endServersWithThisProcess(removeData);

for (const row of ROWS.filter(({ name }) => flags.words.length === 0 || flags.words.includes(name))) {
  const rounds: Figures[] = [];
  const earlier = commitRoot === undefined ? undefined : { commit, rounds: [] as Figures[] };
  const sides = new Map([[root, rounds]]);
  if (commitRoot !== undefined && earlier !== undefined) sides.set(commitRoot, earlier.rounds);
  try {
    for (let round = 0; round < flags.number('rounds'); round++) {
      for (const [root, figures] of round % 2 === 0 ? sides : [...sides].reverse()) {
        mkdirSync(folder, { recursive: true });
        figures.push(...[await row.measure({ root, folder, scale, round }).finally(removeData)].flat());
      }
    }
    for (const figures of rounds)
      for (const [title, value] of Object.entries(figures)) record(`${row.name}: ${title}`, FOLKMOOT, [value]);
    console.log(`${row.name}: ${row.method}\n${tableOf(rounds, earlier)}`);
  } catch (error) {
    console.error(`${row.name} FAILED: ${error instanceof Error ? error.message : error}`);
    process.exitCode = 1;
  }
}
process.exit();
