// The write gap at every door after a node is killed or falls silent, as a Markdown table. Run `npm run build` first.
//
//   npm run bench:gaps -- --rounds=10 [--postgres=off]
import { parseArgs } from 'node:util';
import { DOOR_NAMES } from '../dist/cli/verify/run.js';
import { createCluster } from '../dist/testing/cluster.js';
import { LOSSES, measureGaps } from '../dist/testing/torture/failover-gaps.js';

const { rounds, postgres } = parseArgs({
  options: { rounds: { type: 'string', default: '10' }, postgres: { type: 'string', default: 'on' } },
}).values;
const results = [];
const cluster = await createCluster({ nodes: 3, tablets: 12, options: { postgres }, startTimeout_ms: 120_000 });
try {
  for (let round = 0; round < Number(rounds); round++) {
    for (const loss of LOSSES) results.push({ loss, gaps: await measureGaps(cluster, loss, postgres === 'on') });
  }
} finally {
  await cluster.close();
}
console.log(`| door | ${LOSSES.map((loss) => `${loss}: median (least to most)`).join(' | ')} |\n|---|---|---|`);
for (const door of results[0]?.gaps.keys() ?? []) {
  console.log(`| ${DOOR_NAMES[door]} | ${LOSSES.map((loss) => spread(door, loss)).join(' | ')} |`);
}

function spread(door, wanted) {
  const all = results.filter(({ loss }) => loss === wanted).map(({ gaps }) => Math.round(gaps.get(door)));
  all.sort((a, b) => a - b);
  return `${all[all.length >> 1]} ms (${all[0]} to ${all.at(-1)})`;
}
