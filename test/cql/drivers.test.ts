/**
 * Unmodified drivers of five languages run the same small shop (support/shop) on one cluster while a leader is killed.
 *
 * A shop reads ticket numbers from its input. It claims each with a condition, books it with a logged batch, and prints
 * `sold N` or `taken N`; after an error it tries again. At the end it pages through its orders and prints their `total`.
 * LangChain's vector store works beside the shops.
 */

import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import type { Cluster } from '../../src/testing/index.ts';
import { CqlServer } from '../../src/transfer/cassandra/server.ts';
import { createCalmCluster } from '../support/calm.ts';
import { CQL_LIBRARIES, GO_PACKAGES, goWith, jarsOf, pythonWith, RUST_SHOP } from '../support/probes.ts';
import { needs, Program } from '../support/programs.ts';

const SHOP = fileURLToPath(new URL('../support/shop', import.meta.url));
const STORE = fileURLToPath(new URL('../support/libraries/cassandra_store.py', import.meta.url));
const JARS = jarsOf('examples/java');
const python = pythonWith('cassandra');
const go = goWith('gocql/gocql');

const SELLERS = [
  { name: 'node', isHere: true, command: [process.execPath, `${SHOP}/shop.js`] },
  {
    name: 'python',
    isHere: python !== undefined,
    command: [python ?? '', `${SHOP}/shop.py`],
  },
  {
    name: 'java',
    isHere: JARS !== undefined,
    command: ['java', '-XX:TieredStopAtLevel=1', '-cp', `${JARS}/*`, `${SHOP}/Shop.java`],
  },
  {
    name: 'go',
    isHere: go !== undefined,
    command: ['GO111MODULE=off', `GOPATH=${GO_PACKAGES}`, 'GOFLAGS=', go ?? '', 'run', `${SHOP}/shop.go`],
  },
  { name: 'rust', isHere: RUST_SHOP !== undefined, command: [RUST_SHOP ?? ''] },
];
const ROUNDS = 60;
const PATIENCE_MS = 180_000;

let cluster: Cluster;
let server: CqlServer;
const shops = new Map<string, Program>();
let store: Program | undefined;

/** In each round all shops compete for one ticket, and each has one to itself. */
function offer(round: number): void {
  for (const [at, shop] of [...shops.values()].entries()) shop.send(`${10 * round}\n${10 * round + at + 1}`);
  store?.send(String(round));
}

function allPrinted(pattern: RegExp): Promise<void> {
  return vi.waitFor(() => {
    for (const [name, { stdout, stderr }] of shops) expect(stdout, `${name}: ${stderr.slice(-1_000)}`).toMatch(pattern);
  }, PATIENCE_MS);
}

beforeAll(async () => {
  cluster = await createCalmCluster({ nodes: 3 });
  const leader = await cluster.leaderOf('any');
  const port = String(leader.ports.cql);
  const others = cluster.nodes.map(({ host }) => host).filter((host) => host !== leader.host);
  server = new CqlServer(`cassandra://${others[0]}:${port}`);
  for (const text of [
    "KEYSPACE IF NOT EXISTS shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
    'TABLE IF NOT EXISTS shop.tickets (id int PRIMARY KEY, seller text, paid boolean)',
    'TABLE IF NOT EXISTS shop.orders (seller text, id int, items map<text, int>, PRIMARY KEY (seller, id))',
  ])
    await server.change(`CREATE ${text}`);
  for (const { name, isHere, command } of SELLERS) {
    if (isHere) shops.set(name, new Program('env', [...command, port, leader.host, ...others]));
  }
  if (CQL_LIBRARIES !== undefined)
    store = new Program('env', [`PYTHONPATH=${CQL_LIBRARIES}`, 'python3', STORE, port, leader.host, ...others]);

  offer(0);
  await store?.printed(/found 0/);
  await allPrinted(/sold/);
  for (let round = 1; round < ROUNDS - 10; round += 1) offer(round);
  await allPrinted(/ 30\n/);
  await cluster.kill(leader);
  for (let round = ROUNDS - 10; round < ROUNDS; round += 1) offer(round);
  for (const shop of shops.values()) shop.process.stdin?.end();
  store?.process.stdin?.end();
  await store?.printed(/left.*\n/);
  await allPrinted(/total \d+\n/);
}, 3 * PATIENCE_MS);

afterAll(async () => {
  for (const shop of shops.values()) shop.process.kill();
  store?.process.kill();
  server?.close();
  await cluster?.close();
});

for (const { name, isHere } of SELLERS) {
  test.skipIf(!isHere)(`${name}: exactly what it has sold is booked${needs(isHere, 'its driver')}`, async () => {
    const stdout = shops.get(name)?.stdout ?? '';
    const sold = [...stdout.matchAll(/^sold (\d+)$/gm)].map(([, id]) => Number(id));
    expect(sold.length).toBeGreaterThanOrEqual(ROUNDS);
    expect(stdout).toContain(`total ${sold.reduce((sum, id) => sum + id)}\n`);
    const orders = await server.json(`id, items FROM shop.orders WHERE seller = '${name}'`);
    expect(orders).toEqual(sold.map((id) => ({ id, items: { seat: id } })));
    const tickets = await server.json<{ id: number }>(
      `id, paid FROM shop.tickets WHERE seller = '${name}' ALLOW FILTERING`,
    );
    expect(tickets.sort((a, b) => a.id - b.id)).toEqual(sold.map((id) => ({ id, paid: true })));
  });
}

test.skipIf(CQL_LIBRARIES === undefined)(
  `LangChain's vector store finds the nearest of all acknowledged documents by their metadata${needs(CQL_LIBRARIES !== undefined, 'what .ci/install release installs')}`,
  () => expect(store?.stdout).toContain(`found ${ROUNDS - 1}\nleft 5 10 20 25 35 40 50 55\n`),
);
