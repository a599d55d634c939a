import { Client } from 'cassandra-driver';

const [host, port] = (process.argv[2] ?? '127.0.0.1:9042').split(':');
const client = new Client({
  contactPoints: [host],
  protocolOptions: { port: Number(port) },
  localDataCenter: 'datacenter1',
  credentials: { username: 'cassandra', password: 'cassandra' },
  queryOptions: { prepare: true },
});

await client.execute(`CREATE KEYSPACE IF NOT EXISTS app
  WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}`);
await client.execute('CREATE TABLE IF NOT EXISTS app.cities (id int PRIMARY KEY, name text)');
await client.execute('INSERT INTO app.cities (id, name) VALUES (?, ?)', [1, 'Oulu']);
const result = await client.execute('SELECT name FROM app.cities WHERE id = ?', [1]);
console.log(result.first().name);
await client.shutdown();
