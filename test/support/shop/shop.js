/** The shop of cql-drivers.test.ts with DataStax's driver for Node.js. */
import { createInterface } from 'node:readline';
import { setTimeout } from 'node:timers/promises';
import cassandra from 'cassandra-driver';

const SELLER = 'node';
const [port, ...contactPoints] = process.argv.slice(2);
const client = new cassandra.Client({
  contactPoints,
  keyspace: 'shop',
  credentials: { username: 'cassandra', password: 'cassandra' },
  localDataCenter: 'datacenter1',
  protocolOptions: { port: Number(port) },
  queryOptions: { prepare: true, fetchSize: 7 },
});

async function retried(work) {
  for (;;) {
    try {
      return await work();
    } catch (error) {
      process.stderr.write(`${error}\n`);
      await setTimeout(100);
    }
  }
}

async function sell(id) {
  const claimed = await client.execute('INSERT INTO tickets (id, seller) VALUES (?, ?) IF NOT EXISTS', [id, SELLER]);
  if (!claimed.wasApplied() && claimed.first().seller !== SELLER) return 'taken';
  await client.batch([
    { query: 'INSERT INTO orders (seller, id, items) VALUES (?, ?, ?)', params: [SELLER, id, { seat: id }] },
    { query: 'UPDATE tickets SET paid = true WHERE id = ?', params: [id] },
  ]);
  return 'sold';
}

async function total() {
  const rows = await client.execute('SELECT items FROM orders WHERE seller = ?', [SELLER]);
  let sum = 0;
  for await (const { items } of rows) sum += items.seat;
  return sum;
}

for await (const id of createInterface(process.stdin)) {
  process.stdout.write(`${await retried(() => sell(Number(id)))} ${id}\n`);
}
process.stdout.write(`total ${await retried(total)}\n`);
await client.shutdown();
