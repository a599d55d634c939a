/**
 * The Cassandra door against Apache Cassandra, side by side: `npm run bench -- cql --cassandra=FOLDER`. The method is in
 * bench/README.md.
 */

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { IS_SMOKE, record } from './all/record.ts';
import { FOLKMOOT } from './all/result.ts';
import { CQL_POINTS, CqlLoad, type CqlPoint, type CqlResult, READS } from './cql/load.ts';
import { cqlTables } from './cql/report.ts';
import type { CqlResults, CqlSide } from './cql/results.ts';
import { JvmCompilers } from './measure/jvm-compilers.ts';
import { describeMachine, makeWorkFolder } from './measure/machine.ts';
import { measureWhenSteady } from './measure/steady.ts';
import { Flags } from './options.ts';
import { CassandraCluster } from './servers/cassandra.ts';
import { endServersWithThisProcess } from './servers/child.ts';
import { FolkmootCluster } from './servers/folkmoot.ts';

/** bench/dist/ is two folders below the package. */
const REPOSITORY = fileURLToPath(new URL('../..', import.meta.url));
/** Of Cassandra's CPU in a pass over all points. It is warm once its compilers take no more. */
const COMPILER_SHARE_MAX = 0.03;
const PASSES_MAX = 60;

const flags = Flags.parse('Measures the Cassandra door of Folkmoot beside Apache Cassandra.', {
  cassandra: {
    default: '',
    help: 'folder with the jars of Apache Cassandra in lib/; only Folkmoot is measured without',
  },
  nodes: { default: '3', help: 'nodes of each side, all with every row' },
  heap: { default: '2048', help: 'MiB of heap of each Cassandra node' },
  clients: { default: '64', help: 'statements under way at a time' },
  rounds: { default: '6', help: 'of every point, without a pause, once its rate has stopped rising' },
  seconds: { default: '11', help: 'of a round of writes; reads take half as long' },
  'flush-seconds': {
    default: '',
    help: "of a round of Folkmoot's writes instead, so that the rounds include its flush",
  },
  'start-seconds': { default: '5', help: 'of each point in a pass of the warm-up' },
  only: { default: '', help: `${CQL_POINTS.join(', ')}; all when left out` },
  side: { default: '', help: 'folkmoot or cassandra; both when left out' },
  root: { default: REPOSITORY, help: 'the built package to measure' },
});

const root = flags.text('root');
const nodeCount = flags.number('nodes');
const points = CQL_POINTS.filter((point) => flags.list('only').length === 0 || flags.list('only').includes(point));
const folder = makeWorkFolder(root, undefined);
const clients = flags.number('clients');
const start_s = flags.number('start-seconds');

interface Side {
  readonly name: CqlSide;
  readonly servers: { readonly pids: readonly number[]; stop(): Promise<void> };
  readonly load: CqlLoad;
  /** Of each point, before the first is measured. */
  readonly warmup_s: number;
}

async function main(): Promise<void> {
  endServersWithThisProcess(() => rmSync(folder, { recursive: true, force: true }));
  const results: CqlResults = {
    machine: describeMachine(root, folder),
    nodes: nodeCount,
    clients,
    seconds: flags.number('seconds'),
    rounds: { folkmoot: {}, cassandra: {} },
    warmup_s: { folkmoot: {}, cassandra: {} },
  };
  const whyNot = CassandraCluster.whyNot(flags.text('cassandra'));
  if (whyNot !== undefined) console.log(`Apache Cassandra is not measured: ${whyNot}`);
  const wants = (side: CqlSide): boolean => flags.text('side') === '' || flags.text('side') === side;
  const sides: Side[] = [];
  if (whyNot === undefined && wants('cassandra')) sides.push(await startCassandra());
  if (wants('folkmoot')) sides.unshift(await startFolkmoot());
  // A point's two sides follow each other, since the speed of a shared machine drifts.
  for (const point of points) for (const side of sides) await measurePoint(point, side, results);
  for (const { load, servers } of sides) {
    load.close();
    await servers.stop();
  }
  console.log(`\n${cqlTables(results)}`);
}

async function startFolkmoot(): Promise<Side> {
  const servers = await FolkmootCluster.create({ root, folder: join(folder, 'folkmoot'), nodeCount });
  const load = await CqlLoad.open(servers.cqlNodes, root);
  await warmAllPoints(load, servers.pids);
  return { name: 'folkmoot', servers, load, warmup_s: start_s };
}

/** Its rate can stand still for a minute while the JVMs are still compiling, so the compilers are watched instead. */
async function startCassandra(): Promise<Side> {
  const servers = await CassandraCluster.create({
    home: flags.text('cassandra'),
    folder: join(folder, 'cassandra'),
    nodeCount,
    heap_mib: flags.number('heap'),
  });
  const compilers = new JvmCompilers(servers.pids);
  const load = await CqlLoad.open(servers.nodes, root);
  for (let pass = 1; pass <= PASSES_MAX; pass++) {
    const share = await compilers.shareDuring(() => warmAllPoints(load, servers.pids));
    console.log(`cassandra  warm-up ${pass}: the compilers took ${(100 * share).toFixed(1)} % of its CPU`);
    if (share <= COMPILER_SHARE_MAX || IS_SMOKE) return { name: 'cassandra', servers, load, warmup_s: pass * start_s };
  }
  throw new Error(`Cassandra is still compiling after ${PASSES_MAX} passes`);
}

async function warmAllPoints(load: CqlLoad, pids: readonly number[]): Promise<void> {
  for (const point of points) await load.measure(point, pids, { clients, warmup_ms: start_s * 1_000, window_ms: 1 });
}

async function measurePoint(point: CqlPoint, side: Side, { rounds, warmup_s }: CqlResults): Promise<void> {
  const { name, servers, load } = side;
  const isLonger = name === 'folkmoot' && flags.text('flush-seconds') !== '';
  const window_s = READS.includes(point)
    ? flags.number('seconds') / 2
    : flags.number(isLonger ? 'flush-seconds' : 'seconds');
  const steady = await measureWhenSteady(flags.number('rounds'), async () => {
    const result = await load.measure(point, servers.pids, { clients, warmup_ms: 0, window_ms: window_s * 1_000 });
    console.log(`${name.padEnd(10)} ${point.padEnd(7)} ${windowText(result)}`);
    return result;
  });
  rounds[name][point] = steady.rounds;
  // The figures that `all` publishes have no column for errors, so a point with errors is withheld and fails the run.
  if (steady.rounds.every(({ errors }) => errors === 0)) {
    const column = name === 'folkmoot' ? FOLKMOOT : 'Cassandra';
    record(
      point,
      column,
      steady.rounds.map(({ opsPerSecond }) => opsPerSecond),
    );
    record(
      `${point}, p99`,
      column,
      steady.rounds.map(({ p99_us }) => p99_us / 1_000),
    );
  }
  warmup_s[name][point] = side.warmup_s + steady.warmupWindows * window_s;
}

function windowText({ opsPerSecond, p99_us, serverCpu_us, errors, errorSample }: CqlResult): string {
  const wrong = errors === 0 ? '' : `  ${errors} errors: ${errorSample}`;
  const p99 = (p99_us / 1_000).toFixed(1).padStart(6);
  return `${opsPerSecond.toFixed(0).padStart(7)}/s  p99 ${p99} ms  servers ${serverCpu_us.toFixed(0)} us/op${wrong}`;
}

await main();
process.exit(0);
