/** Writes the saved run into the marked blocks of docs/performance.md, and draws its chart: `npm run bench -- publish`. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { RUN_FOLDER, readResults } from './all/saved.ts';
import { Flags } from './options.ts';
import { fillBlocks } from './publish/blocks.ts';
import { publicationOf } from './publish/page.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));

const flags = Flags.parse('Fills the marked blocks of a page with the results of `all`, and draws the chart.', {
  results: { default: join(ROOT, RUN_FOLDER), help: 'the folder of the results' },
  page: { default: join(ROOT, 'docs/performance.md'), help: 'the page with the blocks' },
  chart: { default: join(ROOT, 'docs/performance.svg'), help: 'the chart' },
});
try {
  const { blocks, chart } = publicationOf(readResults(flags.text('results')));
  writeFileSync(flags.text('page'), fillBlocks(readFileSync(flags.text('page'), 'utf8'), blocks));
  writeFileSync(flags.text('chart'), chart);
  console.log(`written: ${flags.text('page')} and ${flags.text('chart')}`);
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
}
