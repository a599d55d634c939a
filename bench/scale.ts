/** What another machine adds, and what growing costs: `npm run bench -- scale`. */

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { record } from './all/record.ts';
import { makeWorkFolder } from './measure/machine.ts';
import { Flags } from './options.ts';
import { type Capacities, folkmootCapacity, redisCapacity, WORKLOADS } from './scale/capacity.ts';
import { measureGrowth } from './scale/growth.ts';
import { besideSeparateClusters, WRITES } from './scale/separate.ts';
import { endServersWithThisProcess } from './servers/child.ts';
import { spreadOf } from './statistics.ts';

const REPOSITORY = fileURLToPath(new URL('../..', import.meta.url));
const TITLES = { 'set-50': 'SET', 'set-50-p16': 'SET, pipeline 16', 'get-50': 'GET' };

const flags = Flags.parse('Measures the capacity of 3, 6 and 9 nodes, and what clients feel while a cluster grows.', {
  rounds: { default: '3', help: 'rounds of the capacity, all on one cluster of each size; 0 leaves it out' },
  seconds: { default: '6', help: 'length of each measurement' },
  cores: { default: '0.15', help: 'share of a core for each node, which needs root; 0 for no cap' },
  sizes: { default: '3,6,9', help: 'numbers of nodes' },
  processes: {
    default: '3',
    help: 'also measures the smallest size with so many capped processes a node; 1 leaves it out',
  },
  separate: { default: '3', help: 'rounds of nine nodes beside three clusters of three; 0 leaves it out' },
  megabytes: { default: '1024', help: 'data of the cluster that grows; 0 leaves it out' },
  data: { default: '', help: 'where to put the data; a folder in the temporary folder, if that is on a disk' },
});
const folder = makeWorkFolder(REPOSITORY, flags.text('data') || undefined);
const method = {
  rounds: flags.number('rounds'),
  window_ms: flags.number('seconds') * 1_000,
  cores: flags.number('cores'),
};
const sizes = flags.list('sizes').map(Number);

function cell(values: readonly number[], digits: number): string {
  const { median, min, max } = spreadOf(values);
  const text = (value: number): string => Number(value.toPrecision(digits)).toLocaleString('en-US');
  return values.length > 1 ? `${text(median)} (${text(min)}–${text(max)})` : text(median);
}

async function separateTable(rounds: number): Promise<string[]> {
  const rates = await besideSeparateClusters(REPOSITORY, join(folder, 'separate'), { ...method, rounds });
  const rows = WRITES.map((work) => {
    const { joint, separate } = rates[work];
    record(`${work}, cheap load`, 'nine nodes', joint);
    record(`${work}, cheap load`, 'three clusters', separate);
    const ratios = joint.map((rate, round) => rate / (separate[round] as number));
    return `| ${TITLES[work]} | ${cell(joint, 3)} | ${cell(separate, 3)} | ${cell(ratios, 2)} |`;
  });
  return ['| a second | nine nodes | three clusters of three | ratio |', '|---|--:|--:|--:|', ...rows];
}

async function capacityTable(): Promise<string[]> {
  const data = join(folder, 'data');
  const sides = [
    { name: 'Folkmoot', measure: (nodes: number) => folkmootCapacity(REPOSITORY, data, nodes, method) },
    { name: 'Redis Cluster', measure: (nodes: number) => redisCapacity(data, nodes, method) },
  ].map((side) => ({ ...side, bySize: [] as Capacities[] }));
  for (const nodes of sizes) {
    for (const side of sides) {
      const capacities = await side.measure(nodes);
      side.bySize.push(capacities);
      console.error(`${side.name}, ${nodes} nodes: ${JSON.stringify(capacities)}`);
      for (const work of WORKLOADS) record(`${work}, ${nodes} nodes`, side.name, capacities[work]);
      rmSync(data, { recursive: true, force: true });
    }
  }
  const [machines = 3, processes] = [sizes[0], flags.number('processes')];
  if (processes > 1) {
    const capacities = await folkmootCapacity(REPOSITORY, data, machines, method, processes);
    console.log(`Folkmoot, ${machines} machines with ${processes} processes: ${JSON.stringify(capacities)}`);
    for (const work of WORKLOADS) record(`${work}, ${machines} nodes`, 'several processes', capacities[work]);
  }
  const rows = WORKLOADS.flatMap((work) =>
    sides.map((side) => {
      const at = (size: number): number[] => side.bySize[size]?.[work] ?? [];
      const ratios = (size: number): number[] => at(size).map((value, round) => value / (at(0)[round] as number));
      const cells = sizes.map((_, size) => (size === 0 ? cell(at(0), 3) : cell(ratios(size), 2)));
      return `| ${TITLES[work]} | ${side.name} | ${cells.join(' | ')} |`;
    }),
  );
  const heads = sizes.map((nodes, size) => (size === 0 ? `${nodes} nodes, a second` : `${nodes} nodes / ${sizes[0]}`));
  return [`| work | | ${heads.join(' | ')} |`, `|---|---|${'--:|'.repeat(sizes.length)}`, ...rows];
}

endServersWithThisProcess(() => rmSync(folder, { recursive: true, force: true }));
if (flags.number('rounds') > 0) console.log(`${(await capacityTable()).join('\n')}\n`);
if (flags.number('separate') > 0) console.log(`${(await separateTable(flags.number('separate'))).join('\n')}\n`);
if (flags.number('megabytes') > 0) console.log((await measureGrowth(flags.number('megabytes'))).join('\n'));
