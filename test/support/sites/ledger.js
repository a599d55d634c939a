// A client of all three doors, with TLS, for a machine of site-network.ts. It takes the FOLKMOOT_CA and FOLKMOOT_PASSWORD of "admin".
//
//   ledger.js write HOST...   writes numbers until it is ended, and prints "DOOR NUMBER TIME" for each that is acknowledged
//   ledger.js relay HOST...   the same, from $FIRST on, but through one door after the other, and each write until it is acknowledged
//   ledger.js read HOST       prints the numbers that each door has, as JSON
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import cassandra from 'cassandra-driver';
import { Redis } from 'ioredis';
import pg from 'pg';

const PACE_MS = 100;
/** `write` runs for minutes, through all doors at once. */
const WRITE_PACE_MS = 250;
const [action, ...hosts] = process.argv.slice(2);
const timeout = action === 'read' ? 60_000 : 5_000;
const tls = { ca: readFileSync(process.env.FOLKMOOT_CA) };
const [username, password] = ['admin', process.env.FOLKMOOT_PASSWORD];
const nothing = () => undefined;
const { AllowListPolicy, RoundRobinPolicy } = cassandra.policies.loadBalancing;
const onlyAt = (host) => new AllowListPolicy(new RoundRobinPolicy(), [`${host}:9042`]);

const DOORS = {
  redis(host) {
    const options = { host, port: 6380, tls, username, password, lazyConnect: true, retryStrategy: null };
    const client = new Redis({ ...options, commandTimeout: timeout, connectTimeout: timeout }).on('error', nothing);
    return {
      open: () => client.connect(),
      write: (id) => client.set(`ledger:${id}`, id),
      read: async () => (await client.keys('ledger:*')).map((key) => Number(key.split(':')[1])),
      close: async () => client.disconnect(),
    };
  },
  cql(host) {
    const client = new cassandra.Client({
      contactPoints: [host],
      localDataCenter: 'datacenter1',
      credentials: { username, password },
      sslOptions: tls,
      // A reader asks one node, and would otherwise wait for its connection to a node that is cut off.
      ...(action === 'read' && { policies: { loadBalancing: onlyAt(host) } }),
      socketOptions: { connectTimeout: timeout, readTimeout: timeout },
    });
    return {
      open: nothing,
      prepare: async () => {
        await client.execute(
          "CREATE KEYSPACE IF NOT EXISTS shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
        );
        await client.execute('CREATE TABLE IF NOT EXISTS shop.ledger (id int PRIMARY KEY)');
      },
      write: (id) => client.execute(`INSERT INTO shop.ledger (id) VALUES (${id})`),
      read: async () =>
        (await client.execute('SELECT id FROM shop.ledger', [], { fetchSize: 1e6 })).rows.map(({ id }) => id),
      close: () => client.shutdown(),
    };
  },
  sql(host) {
    const options = { host, user: username, password, database: 'postgres', ssl: { ...tls, host } };
    const client = new pg.Client({ ...options, connectionTimeoutMillis: timeout, query_timeout: timeout });
    client.on('error', nothing);
    return {
      open: () => client.connect(),
      prepare: () => client.query('CREATE TABLE IF NOT EXISTS ledger (id int PRIMARY KEY)'),
      write: (id) => client.query(`INSERT INTO ledger VALUES (${id}) ON CONFLICT DO NOTHING`),
      read: async () => (await client.query('SELECT id FROM ledger')).rows.map(({ id }) => id),
      close: () => client.end(),
    };
  },
};

/** After an error it goes on with the next number at the next host. */
async function write([door, connect]) {
  for (let [id, turn] = [0, 0]; ; turn++) {
    const client = connect(hosts[turn % hosts.length]);
    try {
      await client.open();
      if (id === 0) await client.prepare?.();
      for (;;) {
        await client.write(++id);
        process.stdout.write(`${door} ${id} ${Date.now()}\n`);
        await sleep(WRITE_PACE_MS);
      }
    } catch (error) {
      process.stderr.write(`${door} ${error}\n`);
      void client.close().catch(nothing);
      await sleep(2 * PACE_MS);
    }
  }
}

async function relay() {
  const lanes = Object.entries(DOORS).map(([door, connect]) => ({ door, connect, turn: 0, client: null }));
  for (let id = Number(process.env.FIRST ?? 1); ; id++) {
    for (const lane of lanes) {
      while (!(await relayOnce(lane, id))) await sleep(5 * PACE_MS);
      await sleep(PACE_MS / lanes.length);
    }
  }
}

async function relayOnce(lane, id) {
  try {
    if (lane.client === null) {
      lane.client = lane.connect(hosts[lane.turn++ % hosts.length]);
      await lane.client.open();
    }
    if (id === 1) await lane.client.prepare?.();
    await lane.client.write(id);
    process.stdout.write(`${lane.door} ${id} ${Date.now()}\n`);
    return true;
  } catch (error) {
    process.stderr.write(`${lane.door} ${error}\n`);
    void lane.client.close().catch(nothing);
    lane.client = null;
    return false;
  }
}

async function read([door, connect]) {
  const client = connect(hosts[0]);
  await client.open();
  return [door, await client.read().finally(client.close)];
}

if (action === 'write') await Promise.all(Object.entries(DOORS).map(write));
else if (action === 'relay') await relay();
else process.stdout.write(JSON.stringify(Object.fromEntries(await Promise.all(Object.entries(DOORS).map(read)))));
