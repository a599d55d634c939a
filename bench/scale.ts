/** What another machine adds, and what growing costs: `npm run bench:scale`. Prints the tables of docs/performance/scale.md. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { makeWorkFolder } from './measure/machine.ts';
import { Flags } from './options.ts';
import { type Capacities, folkmootCapacity, redisCapacity, WORKLOADS } from './scale/capacity.ts';
import { measureGrowth } from './scale/growth.ts';
import { endServersWithThisProcess } from './servers/child.ts';
import { spreadOf } from './statistics.ts';

const REPOSITORY = fileURLToPath(new URL('../..', import.meta.url));
const SIZES = [3, 6, 9];
const TITLES = { 'set-50': 'SET', 'set-50-p16': 'SET, pipeline 16', 'get-50': 'GET' };

const flags = Flags.parse('Measures the capacity of 3, 6 and 9 nodes, and what clients feel while a cluster grows.', {
  rounds: { default: '3', help: 'rounds of the capacity, the sides and sizes in turn; 0 leaves it out' },
  seconds: { default: '6', help: 'length of each measurement' },
  megabytes: { default: '1024', help: 'data of the cluster that grows; 0 leaves it out' },
  data: { default: '', help: 'where to put the data; a folder in the temporary folder, if that is on a disk' },
});
const folder = makeWorkFolder(REPOSITORY, flags.text('data') || undefined);
const window_ms = flags.number('seconds') * 1_000;

async function capacityTable(rounds: number): Promise<string[]> {
  const data = join(folder, 'data');
  const sides = [
    { name: 'Folkmoot', measure: (nodes: number) => folkmootCapacity(REPOSITORY, data, nodes, window_ms) },
    { name: 'Redis Cluster', measure: (nodes: number) => redisCapacity(data, nodes, window_ms) },
  ].map((side) => ({ ...side, rounds: [] as Capacities[][] }));
  for (let round = 0; round < rounds; round += 1) {
    for (const side of sides) {
      const bySize: Capacities[] = [];
      for (const nodes of SIZES) {
        bySize.push(await side.measure(nodes));
        console.error(`round ${round + 1}, ${side.name}, ${nodes} nodes: ${JSON.stringify(bySize.at(-1))}`);
        rmSync(data, { recursive: true, force: true });
      }
      side.rounds.push(bySize);
    }
  }
  const cell = (values: readonly number[], digits: number): string => {
    const { median, min, max } = spreadOf(values);
    const text = (value: number): string => Number(value.toPrecision(digits)).toLocaleString('en-US');
    return values.length > 1 ? `${text(median)} (${text(min)}–${text(max)})` : text(median);
  };
  const rows = WORKLOADS.flatMap((work) =>
    sides.map((side) => {
      const at = (size: number): number[] => side.rounds.map((bySize) => bySize[size]?.[work] ?? Number.NaN);
      const ratios = (size: number): number[] => at(size).map((value, round) => value / (at(0)[round] as number));
      return `| ${TITLES[work]} | ${side.name} | ${cell(at(0), 3)} | ${cell(ratios(1), 2)} | ${cell(ratios(2), 2)} |`;
    }),
  );
  return ['| work | | 3 nodes, a second | 6 nodes / 3 | 9 nodes / 3 |', '|---|---|--:|--:|--:|', ...rows];
}

endServersWithThisProcess(() => rmSync(folder, { recursive: true, force: true }));
if (flags.number('rounds') > 0) console.log(`${(await capacityTable(flags.number('rounds'))).join('\n')}\n`);
if (flags.number('megabytes') > 0) console.log((await measureGrowth(flags.number('megabytes'))).join('\n'));
