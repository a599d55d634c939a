/** SQL through three real nodes, beside PgBouncer before PostgreSQL, in one run: `npm run bench -- postgres`. */

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { IS_SMOKE, record } from './all/record.ts';
import { makeWorkFolder } from './measure/machine.ts';
import { Flags } from './options.ts';
import { endServersWithThisProcess } from './servers/child.ts';
import { type Address, PostgresServers, type Way } from './servers/postgres.ts';
import { rootOfCommit } from './speed/subjects.ts';
import { SqlCluster } from './sql/cluster.ts';
import { checkTls, type Load, measure, runClient } from './sql/pgbench.ts';
import { PEER, type Series, tableText } from './sql/report.ts';

/** bench/dist/ is two folders below the package. */
const REPOSITORY = fileURLToPath(new URL('../..', import.meta.url));
const BESIDE_PEER = ['reads', 'full-pool', 'mixed', 'tpc-b'];
const WITHOUT_TLS = [...BESIDE_PEER, 'capped', 'extensions'];
const PARTS = ['tls', ...WITHOUT_TLS];
/** Three times the connections of a pool. */
const CROWD = 60;
const WRITES_PER_S = 100;

const flags = Flags.parse(
  `Measures SQL through three nodes beside PgBouncer. Name any of ${PARTS.join(', ')}; the default is all.`,
  {
    rounds: { default: '5', help: 'rounds of every row, in turns' },
    seconds: { default: '4', help: 'how long a row is measured; it is first warmed for twice as long' },
    clients: { default: '16', help: 'clients of pgbench' },
    scale: { default: '10', help: 'of the tables of pgbench' },
    cores: { default: '0.4', help: 'for capped: of each node with its PostgreSQL server; needs root' },
    data: { default: '', help: 'where to put the data; a folder in the temporary folder, if that is on a disk' },
    root: { default: REPOSITORY, help: 'the built package to measure' },
    before: { default: '', help: 'another built package, which is measured beside this one' },
    commit: { default: '', help: 'an earlier commit, which is built and measured beside this one' },
  },
  PARTS,
);
const settings = {
  rounds: flags.number('rounds'),
  seconds: flags.number('seconds'),
  clients: flags.number('clients'),
  scale: flags.number('scale'),
};
const READS: Load = { args: ['-S'], clients: settings.clients };
const root = flags.text('root');
const folder = makeWorkFolder(root, flags.text('data') || undefined);
const peer = new PostgresServers(join(folder, 'postgres'));
const clusters: SqlCluster[] = [];

type Row = readonly [title: string, way: Way, load?: Partial<Load>];

const wants = (part: string): boolean => flags.words.length === 0 || flags.words.includes(part);

async function main(): Promise<void> {
  endServersWithThisProcess(() => rmSync(folder, { recursive: true, force: true }));
  const builds = [root, ...flags.list('before'), ...(await Promise.all(flags.list('commit').map(rootOfCommit)))];
  const needsPeer = ['tls', ...BESIDE_PEER].some(wants);
  if (needsPeer) await peer.startPrimary();
  const way = needsPeer ? await peer.pgbouncer() : undefined;
  if (way !== undefined) await fill(way.writer, 'plain');
  // First, while the peer has no standbys.
  if (wants('tls')) await withTls(builds);
  if (WITHOUT_TLS.some(wants)) await startClusters(builds, false);
  if (way !== undefined) await besidePeer([PEER, way]);
  await peer.stop();
  if (wants('capped')) await capped(clusters[0] as SqlCluster);
  if (wants('extensions')) await withExtensions(clusters[0] as SqlCluster);
}

async function startClusters(builds: readonly string[], hasTls: boolean): Promise<void> {
  for (const [at, build] of builds.entries()) {
    const cluster = await SqlCluster.start(build, join(folder, `${hasTls ? 'tls' : 'cluster'}${at}`), hasTls);
    clusters.push(cluster);
    await fill(cluster.writer, 'plain');
  }
}

async function closeClusters(): Promise<void> {
  await Promise.all(clusters.splice(0).map((cluster) => cluster.close()));
}

function rowsAt(title: string, port: 'postgres' | 'postgresRead', node: number): Row[] {
  return clusters.map((cluster, at) => [at === 0 ? title : `${title}, other build`, cluster.way(port, node)]);
}

async function withTls(builds: readonly string[]): Promise<void> {
  await startClusters(builds, true);
  const rows: Row[] = [
    [PEER, await peer.pgbouncer(true)],
    ...rowsAt("the primary's node", 'postgres', 0),
    ...rowsAt('another node', 'postgres', 1),
  ];
  for (const [, { addresses }] of rows) await Promise.all(addresses.map(checkTls));
  await compare('Reads with TLS', READS, rows);
  await closeClusters();
}

async function besidePeer(first: Row): Promise<void> {
  const own = rowsAt("the primary's node", 'postgres', 0);
  const other = rowsAt('another node', 'postgres', 1);
  const readPort = rowsAt("read port, a standby's node", 'postgresRead', 1);
  const farReadPort = rowsAt("read port, the primary's node", 'postgresRead', 0);
  if (wants('reads')) await compare('Reads', READS, [first, ...own, ...other, ...readPort, ...farReadPort]);
  if (wants('full-pool')) await compare(`Reads, ${CROWD} clients`, { ...READS, clients: CROWD }, [first, ...own]);
  if (wants('mixed') || wants('tpc-b')) await peer.startStandbys();
  if (wants('mixed'))
    await compare(`Reads beside ${WRITES_PER_S} commits/s`, { ...READS, writes: WRITES_PER_S }, [first, ...readPort]);
  if (wants('tpc-b')) await compare('TPC-B', { ...READS, args: [] }, [first, ...own, ...other]);
}

async function capped(cluster: SqlCluster): Promise<void> {
  const rows: Row[] = [
    ['write port, all nodes', cluster.way('postgres', 0, 1, 2)],
    ["write port, the primary's node", cluster.way('postgres', 0)],
    ['read port, all nodes', cluster.way('postgresRead', 0, 1, 2)],
    ["read port, the primary's node", cluster.way('postgresRead', 0)],
  ];
  // Under the cap the compiler would need many seconds.
  for (const [, way] of rows) await measure(way, READS, settings.seconds);
  const lift = cluster.cap(flags.number('cores'));
  await compare(`Reads with ${flags.text('cores')} cores for each node`, READS, rows).finally(lift);
}

/** Last, since preloaded libraries cost every database something. */
async function withExtensions(cluster: SqlCluster): Promise<void> {
  const names = await cluster.furnish();
  await fill(cluster.writer, 'postgres');
  // Both databases must be able to fill their pools.
  await runClient('psql', cluster.writer, ['-X', '-c', 'ALTER ROLE ALL SET folkmoot.server_connections = 50']);
  await runClient('dropdb', cluster.writer, ['plain']);
  await fill(cluster.writer, 'plain');
  const way = cluster.way('postgres', 0);
  const rows: Row[] = [
    ['no extension', way],
    [names.join(', '), way, { database: 'postgres' }],
  ];
  for (const clients of [settings.clients, CROWD])
    await compare(`Reads with extensions, ${clients} clients`, { ...READS, clients }, rows);
}

async function fill(address: Address, database: string): Promise<void> {
  if (database !== 'postgres') await runClient('createdb', address, [database]);
  await runClient('pgbench', address, ['-i', '-q', '-s', String(settings.scale), database]);
  await runClient('psql', address, ['-X', '-c', 'CHECKPOINT']);
}

async function compare(title: string, load: Load, rows: readonly Row[]): Promise<void> {
  const all = rows.map(([title, way, own]) => ({ way, own, series: { title, rounds: [] } as Series }));
  // Round 0 warms up. The order alternates, so that a machine that gets slower favours nobody.
  for (let round = IS_SMOKE ? 1 : 0; round <= settings.rounds; round += 1) {
    for (const { way, own, series } of round % 2 === 0 ? all : all.toReversed()) {
      const sample = await measure(way, { ...load, ...own }, (round === 0 ? 2 : 1) * settings.seconds);
      if (round > 0) series.rounds.push(sample);
    }
  }
  const table = { title, series: all.map(({ series }) => series) };
  for (const { title: way, rounds } of table.series) {
    record(
      title,
      way,
      rounds.map(({ rate }) => rate),
    );
    record(
      `${title}, CPU`,
      way,
      rounds.map(({ proxies_us }) => proxies_us),
    );
  }
  console.log(tableText(table));
}

main()
  .finally(closeClusters)
  .then(
    () => process.exit(0),
    (error: unknown) => {
      console.error(error);
      process.exit(1);
    },
  );
