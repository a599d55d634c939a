/** `npm run bench -- NAME [options]` runs a benchmark; without a name it lists them. */
import { fileURLToPath } from 'node:url';

const BENCHMARKS: Readonly<Record<string, string>> = {
  all: 'the twelve benchmarks behind docs/performance.md',
  publish: 'writes the results of all into that page and its chart',
  speed: 'rates and CPU of the working tree beside an earlier commit and Redis',
  sweep: 'the CPU time of everyday operations at all doors, beside Redis, Cassandra and PgBouncer',
  latency: 'the slowest second, percentiles, stalls, start and rest',
  store: 'rates, device bytes and disk space with many keys, beside Redis Cluster and Kvrocks',
  etcd: 'writes beside etcd',
  cql: 'the Cassandra door beside Apache Cassandra',
  postgres: 'SQL through three nodes beside PgBouncer',
  search: 'FT.SEARCH as an index grows',
  vectors: 'vector search at both doors, beside pgvector',
  gaps: 'how long writes stop when a node is dead or degraded',
  sites: 'requests and failover over three distant sites',
  standby: 'lag, cost, switch and promotion of a standby cluster',
  transfer: 'time and CPU for each GB to fill a new node, to back up and to restore',
  scale: 'what another machine adds, and what growing costs',
  processes: 'what a second process on a machine adds',
  large: 'fifty million keys and rows on nodes of 1 GiB, from loading to a restore',
  soak: 'an hour of queue, cache and time series, drawn over time',
  terabyte: 'stalls and writes of a node with the layout of a terabyte, in sparse files',
  profile: 'the functions in which nodes spend their time',
};

const [, , name = '--help'] = process.argv;
if (Object.hasOwn(BENCHMARKS, name)) {
  const program = new URL(`./${name}.js`, import.meta.url);
  // As if it had been started itself: it parses its own arguments, and may start itself again in a network namespace.
  process.argv.splice(1, 2, fileURLToPath(program));
  await import(program.href);
} else {
  if (name !== '--help') {
    console.error(`There is no benchmark "${name}".\n`);
    process.exitCode = 2;
  }
  console.log('npm run build && npm run bench -- NAME [options]\n');
  for (const [each, purpose] of Object.entries(BENCHMARKS)) console.log(`  ${each.padEnd(20)}${purpose}`);
}
