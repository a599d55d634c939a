// The cost of ORDER BY ... ANN OF on three nodes: node bench/vector-search.js [VECTORS] [DIMENSIONS], after a build.
import { readFileSync } from 'node:fs';
import cassandra from 'cassandra-driver';
import { createCluster } from 'folkmoot/testing';

const [count = 100_000, dimensions = 384] = process.argv.slice(2).map(Number);
const SEARCHES = 9;
const MS_PER_TICK = 10;
const draw = () => Float32Array.from({ length: dimensions }, () => Math.random() - 0.5);

const cluster = await createCluster({ nodes: 3 });
const client = new cassandra.Client({
  contactPoints: cluster.nodes.map(({ host, ports }) => `${host}:${ports.cql}`),
  localDataCenter: 'datacenter1',
  credentials: { username: 'cassandra', password: 'cassandra' },
  socketOptions: { readTimeout: 60_000 },
});
const cpu_ms = () =>
  cluster.nodes
    .flatMap(({ pid }) => readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1].split(' ').slice(11, 13))
    .reduce((sum, ticks) => sum + ticks * MS_PER_TICK, 0);
try {
  await client.execute("CREATE KEYSPACE b WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}");
  await client.execute(`CREATE TABLE b.t (k int PRIMARY KEY, v vector<float, ${dimensions}>)`);
  await client.execute("CREATE INDEX ON b.t (v) USING 'sai'");
  let next = 0;
  const load = async () => {
    while (next < count)
      await client.execute('INSERT INTO b.t (k, v) VALUES (?, ?)', [next++, draw()], { prepare: true });
  };
  await Promise.all(Array.from({ length: 128 }, load));
  const rounds = [];
  for (let round = 0; round < SEARCHES; round += 1) {
    const [began_ms, used_ms] = [performance.now(), cpu_ms()];
    await client.execute('SELECT k FROM b.t ORDER BY v ANN OF ? LIMIT 10', [draw()], { prepare: true });
    rounds.push({ elapsed: performance.now() - began_ms, 'CPU of all nodes': cpu_ms() - used_ms });
  }
  for (const name of Object.keys(rounds[0])) {
    const values = rounds.map((round) => Math.round(round[name])).sort((a, b) => a - b);
    console.log(`${name}: ${values[SEARCHES >> 1]} ms (${values[0]}-${values.at(-1)})`);
  }
} finally {
  await client.shutdown();
  await cluster.close();
}
