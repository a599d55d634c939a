/**
 * What a dead or sick node costs the clients of a healthy one, as Markdown tables (bench/README.md). Faults of the
 * network need root, `ip` and `nft`.
 *
 *   npm run bench -- gaps [--rounds=3] [--only=loss] [--etcd=PROGRAM] [--postgres=off]
 *   npm run bench -- gaps --false-alarms=600
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { makeNamespaces, runInRouter } from '#built/testing/torture/namespaces';
import { record, shortInSmoke } from './all/record.ts';
import { startEtcd } from './gaps/etcd.ts';
import { countFalseAlarms } from './gaps/false-alarms.ts';
import { startFolkmoot } from './gaps/folkmoot.ts';
import { healNetwork, SICKNESSES, type Sickness } from './gaps/sicknesses.ts';
import type { Subject } from './gaps/subject.ts';
import { Writers } from './gaps/writers.ts';
import { Flags } from './options.ts';
import { endServersWithThisProcess } from './servers/child.ts';
import { spreadOf } from './statistics.ts';

const CLIENTS_PER_DOOR = 2;
/** Leaves the processors some room, so that one door's stall is not another's gain. */
const PAUSE_MS = 10;
const WARM_UP_MS = shortInSmoke(1_500);
/** Throughput is counted after the time in which leaders have to have moved. */
const SETTLE_MS = shortInSmoke(3_000);

const TITLES = {
  wait: 'Longest wait of a write, ms',
  throughput: 'Throughput from 3 s after the fault on, % of the healthy cluster',
  leads: 'Until the node leads nothing, ms',
};

interface Figure {
  readonly table: keyof typeof TITLES;
  readonly row: string;
  readonly column: string;
  readonly value: number;
}

const flags = Flags.parse('Measures what a dead or degraded node costs the clients of another.', {
  rounds: { default: '3', help: 'of each fault, each on new servers' },
  only: { default: '', help: 'a regular expression for the faults to measure' },
  healthy: { default: '2', help: 'seconds before the fault, in which the healthy throughput is counted' },
  seconds: { default: '8', help: 'for which a fault lasts; more than 3' },
  postgres: { default: 'on', help: 'off leaves that door out' },
  etcd: { default: '', help: 'its program, to measure it too' },
  'false-alarms': { default: '', help: 'instead, count the elections in so many seconds of full load' },
  router: { default: '', help: 'set by the benchmark itself, when it has entered its network namespace' },
});
const HEALTHY_MS = flags.number('healthy') * 1_000;
const SICK_MS = flags.number('seconds') * 1_000 - SETTLE_MS;
const router = flags.text('router') || undefined;
const etcd = flags.text('etcd') || undefined;
const hasPostgres = flags.text('postgres') === 'on';
if (flags.text('false-alarms') !== '') {
  console.log(await countFalseAlarms(flags.number('false-alarms'), hasPostgres));
  process.exit(0);
}
if (router === undefined) {
  const code = await runInRouter();
  if (code !== null) process.exit(code);
  console.error('Network namespaces need root and ip; faults of the network and etcd are left out');
}
endServersWithThisProcess(() => undefined);
const addresses = router === undefined ? undefined : (await makeNamespaces(router, 3)).addresses;
const subjects = new Map<string, () => Promise<Subject>>([['Folkmoot', () => startFolkmoot(addresses, hasPostgres)]]);
if (etcd !== undefined && addresses !== undefined) subjects.set('etcd', () => startEtcd(etcd, addresses));
const rows = SICKNESSES.filter(
  ({ name, needsRouter }) => new RegExp(flags.text('only')).test(name) && (router !== undefined || !needsRouter),
);

const figures: Figure[] = [];
for (let round = 1; round <= flags.number('rounds'); round++) {
  for (const sickness of rows) {
    for (const [name, start] of subjects) {
      const found = await measure(name, await start(), sickness);
      console.error(
        `round ${round}, ${sickness.name}, ${name}: ${found.map(({ value }) => Math.round(value)).join(' ')}`,
      );
      figures.push(...found);
      for (const { table, row, column, value } of found) if (table === 'wait') record(row, column, [value / 1_000]);
    }
  }
}
for (const [table, title] of Object.entries(TITLES)) {
  console.log(`\n${title}\n\n${markdown(figures.filter((figure) => figure.table === table))}`);
}
process.exit(0);

async function measure(name: string, subject: Subject, sickness: Sickness): Promise<Figure[]> {
  const strike = sickness.strikeOf(subject);
  const loads = [...subject.doors].map(([column, writer]) => ({
    column,
    writers: new Writers(writer, CLIENTS_PER_DOOR, PAUSE_MS),
  }));
  try {
    if (strike === undefined) return [];
    await sleep(WARM_UP_MS + HEALTHY_MS);
    const healthy = loads.map(({ writers }) => writers.rate(HEALTHY_MS));
    for (const { writers } of loads) writers.takeLongestWait_ms();
    await strike();
    const led_ms = await lastSeenLeading_ms(subject, SETTLE_MS + SICK_MS);
    const row = sickness.name;
    const ofDoors = loads.flatMap(({ column, writers }, at): Figure[] => [
      { table: 'wait', row, column, value: writers.takeLongestWait_ms() },
      { table: 'throughput', row, column, value: (100 * writers.rate(SICK_MS)) / (healthy[at] as number) },
    ]);
    return sickness.movesLeaders ? [...ofDoors, { table: 'leads', row, column: name, value: led_ms }] : ofDoors;
  } finally {
    for (const { writers } of loads) writers.stop();
    await subject.close();
    if (sickness.needsRouter) healNetwork();
  }
}

/** Watches for all of `duration_ms`, since leaders may come back. Infinite when the victim leads at the end. */
async function lastSeenLeading_ms(subject: Subject, duration_ms: number): Promise<number> {
  const begin_ms = performance.now();
  let led_ms = Number.POSITIVE_INFINITY;
  for (; performance.now() - begin_ms < duration_ms; await sleep(100)) {
    const leads = await subject.victimLeads();
    led_ms = leads ? Number.POSITIVE_INFINITY : Math.min(led_ms, performance.now() - begin_ms);
  }
  return led_ms;
}

function markdown(all: readonly Figure[]): string {
  const columns = [...new Set(all.map(({ column }) => column))];
  const shown = (value: number): string =>
    Number.isFinite(value) ? Math.round(value).toLocaleString('en-US') : 'never';
  const cell = (row: string, column: string): string => {
    const found = all.filter((figure) => figure.row === row && figure.column === column);
    const { median, min, max } = spreadOf(found.map(({ value }) => value));
    return found.length === 0 ? '' : `${shown(median)} (${shown(min)}–${shown(max)})`;
  };
  const body = [...new Set(all.map(({ row }) => row))].map((row) => [
    row,
    ...columns.map((column) => cell(row, column)),
  ]);
  const lines = [['fault', ...columns], ['---', ...columns.map(() => '---')], ...body];
  return lines.map((cells) => `| ${cells.join(' | ')} |`).join('\n');
}
