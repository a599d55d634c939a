/** Draws the main ratios of the saved results: `npm run bench -- chart`. A benchmark without a result is left out. */
import { writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { readGroups } from './chart/ratios.ts';
import { chartSvg } from './chart/svg.ts';
import { RESULTS } from './comparison.ts';
import { Flags } from './options.ts';

const flags = Flags.parse('Draws the main ratios of the saved results.', {
  results: { default: RESULTS, help: 'the folder of the results' },
  out: { default: fileURLToPath(new URL('../../docs/performance.svg', import.meta.url)), help: 'the chart' },
});
const groups = readGroups(flags.text('results'));
if (groups.length === 0) throw new Error(`${flags.text('results')} has no results: run a benchmark first`);
writeFileSync(flags.text('out'), chartSvg(groups));
console.log(`written: ${flags.text('out')}`);
