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
import { type CqlResults, type CqlRow, type CqlSide, WITH_TLS } from './cql/results.ts';
import type { Endpoint } from './load/client.ts';
import { JvmCompilers } from './measure/jvm-compilers.ts';
import { describeMachine, makeWorkFolder } from './measure/machine.ts';
import { measureWhenSteady } from './measure/steady.ts';
import { Flags } from './options.ts';
import { CassandraCluster } from './servers/cassandra.ts';
import { endServersWithThisProcess } from './servers/child.ts';
import { FolkmootCluster } from './servers/folkmoot.ts';
import { rootOfCommit } from './speed/subjects.ts';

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
  tls: { default: '', help: 'points that are also measured with TLS; the nodes of each side then use it between them' },
  side: { default: '', help: 'folkmoot or cassandra; both when left out' },
  root: { default: REPOSITORY, help: 'the built package to measure' },
  commit: { default: '', help: 'an earlier commit to measure instead' },
});

const root = flags.text('commit') === '' ? flags.text('root') : await rootOfCommit(flags.text('commit'));
const nodeCount = flags.number('nodes');
const points = CQL_POINTS.filter((point) => flags.list('only').length === 0 || flags.list('only').includes(point));
const tlsPoints = points.filter((point) => flags.list('tls').includes(point));
const hasTls = tlsPoints.length > 0;
const runs = points.flatMap((point): Run[] => [
  { point, row: point },
  ...(tlsPoints.includes(point) ? [{ point, row: `${point}${WITH_TLS}` as const }] : []),
]);
const folder = makeWorkFolder(root, undefined);
const clients = flags.number('clients');
const start_s = flags.number('start-seconds');

interface Run {
  readonly point: CqlPoint;
  readonly row: CqlRow;
}

/** The servers take both kinds of client, so Cassandra has to be warmed only once. */
interface Loads {
  readonly plain: CqlLoad;
  readonly secure: CqlLoad;
}

interface Side {
  readonly name: CqlSide;
  readonly servers: { readonly pids: readonly number[]; stop(): Promise<void> };
  readonly loads: Loads;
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
  for (const run of runs) for (const side of sides) await measurePoint(run, side, results);
  for (const { loads, servers } of sides) {
    for (const load of Object.values(loads)) load.close();
    await servers.stop();
  }
  console.log(`\n${cqlTables(results)}`);
}

async function startFolkmoot(): Promise<Side> {
  const tls = hasTls && { hasTls, flags: ['--client-tls=optional'] };
  const servers = await FolkmootCluster.create({ root, folder: join(folder, 'folkmoot'), nodeCount, ...tls });
  const loads = await openLoads(servers.cqlNodes);
  await warmAllPoints(loads, servers.pids);
  return { name: 'folkmoot', servers, loads, warmup_s: start_s };
}

async function openLoads(nodes: readonly Endpoint[]): Promise<Loads> {
  const plain = await CqlLoad.open(
    nodes.map(({ host, port }) => ({ host, port })),
    root,
  );
  return { plain, secure: hasTls ? await plain.by(nodes) : plain };
}

function loadOf({ point, row }: Run, { plain, secure }: Loads): CqlLoad {
  return row === point ? plain : secure;
}

/** Its rate can stand still for a minute while the JVMs are still compiling, so the compilers are watched instead. */
async function startCassandra(): Promise<Side> {
  const servers = await CassandraCluster.create({
    home: flags.text('cassandra'),
    folder: join(folder, 'cassandra'),
    nodeCount,
    heap_mib: flags.number('heap'),
    hasTls,
  });
  const compilers = new JvmCompilers(servers.pids);
  const loads = await openLoads(servers.nodes);
  for (let pass = 1; pass <= PASSES_MAX; pass++) {
    const share = await compilers.shareDuring(() => warmAllPoints(loads, servers.pids));
    console.log(`cassandra  warm-up ${pass}: the compilers took ${(100 * share).toFixed(1)} % of its CPU`);
    if (share <= COMPILER_SHARE_MAX || IS_SMOKE) return { name: 'cassandra', servers, loads, warmup_s: pass * start_s };
  }
  throw new Error(`Cassandra is still compiling after ${PASSES_MAX} passes`);
}

async function warmAllPoints(loads: Loads, pids: readonly number[]): Promise<void> {
  for (const run of runs)
    await loadOf(run, loads).measure(run.point, pids, { clients, warmup_ms: start_s * 1_000, window_ms: 1 });
}

async function measurePoint(run: Run, side: Side, { rounds, warmup_s }: CqlResults): Promise<void> {
  const { point, row } = run;
  const { name, servers } = side;
  const load = loadOf(run, side.loads);
  const isLonger = name === 'folkmoot' && flags.text('flush-seconds') !== '';
  const window_s = READS.includes(point)
    ? flags.number('seconds') / 2
    : flags.number(isLonger ? 'flush-seconds' : 'seconds');
  const steady = await measureWhenSteady(flags.number('rounds'), async () => {
    const result = await load.measure(point, servers.pids, { clients, warmup_ms: 0, window_ms: window_s * 1_000 });
    console.log(`${name.padEnd(10)} ${row.padEnd(16)} ${windowText(result)}`);
    return result;
  });
  rounds[name][row] = steady.rounds;
  // The figures that `all` publishes have no column for errors, so a point with errors is withheld and fails the run.
  if (steady.rounds.every(({ errors }) => errors === 0)) {
    const column = name === 'folkmoot' ? FOLKMOOT : 'Cassandra';
    const recordAs = (suffix: string, of: (result: CqlResult) => number): void =>
      record(row + suffix, column, steady.rounds.map(of));
    recordAs('', ({ opsPerSecond }) => opsPerSecond);
    recordAs(', p99', ({ p99_us }) => p99_us / 1_000);
    recordAs(', CPU', ({ serverCpu_us }) => serverCpu_us);
  }
  warmup_s[name][row] = side.warmup_s + steady.warmupWindows * window_s;
}

function windowText({ opsPerSecond, p99_us, serverCpu_us, errors, errorSample }: CqlResult): string {
  const wrong = errors === 0 ? '' : `  ${errors} errors: ${errorSample}`;
  const p99 = (p99_us / 1_000).toFixed(1).padStart(6);
  return `${opsPerSecond.toFixed(0).padStart(7)}/s  p99 ${p99} ms  servers ${serverCpu_us.toFixed(0)} us/op${wrong}`;
}

await main();
process.exit(0);
