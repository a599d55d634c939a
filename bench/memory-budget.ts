/**
 * Many clients with large values on nodes with little memory: `npm run bench -- memory-budget`, as root. Each node runs in a control group.
 * Every client writes and reads its value a few times, through a node that mostly has to forward it. Then all read at the same moment.
 */
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Redis } from 'ioredis';
import { type ComparedRow, RESULTS, saveComparison } from './comparison.ts';
import { bytesValue, intValue } from './cql/client.ts';
import { CqlSession } from './cql/session.ts';
import type { Endpoint } from './load/client.ts';
import { describeMachine, makeWorkFolder } from './measure/machine.ts';
import { cpuOf_ms, memoryOf } from './measure/processes.ts';
import { Flags } from './options.ts';
import { endServersWithThisProcess } from './servers/child.ts';
import { MemoryCap } from './servers/control-group.ts';
import { FolkmootCluster } from './servers/folkmoot.ts';
import { sum } from './statistics.ts';

const REPOSITORY = fileURLToPath(new URL('../..', import.meta.url));
const MIB = 2 ** 20;
const SAMPLE_MS = 20;

const flags = Flags.parse('Writes and reads large values from many clients, on nodes with little memory.', {
  doors: { default: 'redis,cql', help: 'the doors, one after the other' },
  memory: { default: '512', help: 'MiB for each of three nodes, the page cache included' },
  clients: { default: '150', help: 'clients, each with one value' },
  'value-bytes': { default: '2500000', help: 'the size of a value' },
  rounds: { default: '3', help: 'how often a client writes and reads it' },
  'catch-up': {
    default: '',
    isSwitch: true,
    help: 'then kill a node, write the other nodes’ values again, and start it',
  },
  backup: { default: '', isSwitch: true, help: 'at the end, back up, and restore into a new cluster' },
  root: { default: REPOSITORY, help: 'the built package that the nodes run' },
  data: { default: '', help: 'where to put the data; a folder in the temporary folder, if that is on a disk' },
  out: { default: RESULTS, help: 'where to write memory-budget.json and memory-budget.md' },
});
const value = randomBytes(flags.number('value-bytes'));
const rows: ComparedRow[] = [];

interface Client {
  write(): Promise<unknown>;
  /** Bytes that end with the value. */
  read(): Promise<Buffer | null>;
}

async function redisClient(id: number): Promise<Client> {
  const { host, port } = cluster.nodes[id % caps.length] as Endpoint;
  const redis = new Redis({ host, port: port + 1, lazyConnect: true, retryStrategy: () => null });
  // Its commands fail too.
  redis.on('error', () => undefined);
  await redis.connect();
  return { write: () => redis.set(`value:${id}`, value), read: () => redis.getBuffer(`value:${id}`) };
}

async function cqlClient(id: number): Promise<Client> {
  const session = await CqlSession.open([cluster.cqlNodes[id % caps.length] as Endpoint]);
  await session.query('CREATE TABLE IF NOT EXISTS blobs (id int PRIMARY KEY, value blob)');
  const insert = await session.prepare('INSERT INTO blobs (id, value) VALUES (?, ?)');
  const select = await session.prepare('SELECT value FROM blobs WHERE id = ?');
  return {
    write: () => session.execute(insert, intValue(id), bytesValue(value)),
    read: () => session.execute(select, intValue(id)),
  };
}

async function check(client: Client): Promise<void> {
  if (!(await client.read())?.subarray(-value.length).equals(value)) throw new Error('another value was read');
}

async function visit(client: Client): Promise<void> {
  for (let round = 0; round < flags.number('rounds'); round++) {
    await client.write();
    await check(client);
  }
}

function note(title: string, figure: number): void {
  rows.push({ name: title.toLowerCase().replaceAll(/\W+/g, '-'), title, rounds: [[figure]] });
  console.log(`${title}: ${figure.toFixed(1)}`);
}

async function measure(title: string, tasks: readonly Promise<unknown>[]): Promise<void> {
  const begun_ms = performance.now();
  let peak_bytes = 0;
  const sampling = setInterval(() => {
    for (const pid of cluster.pids) peak_bytes = Math.max(peak_bytes, memoryOf(pid).anonymous_bytes);
  }, SAMPLE_MS);
  const failures = (await Promise.allSettled(tasks)).filter((result) => result.status === 'rejected');
  clearInterval(sampling);
  for (const text of [...new Set(failures.map(({ reason }) => String(reason)))].slice(0, 5)) console.log(`  ${text}`);
  if (failures.length > 0) process.exitCode = 1;
  note(`${title}: failures`, failures.length);
  note(`${title}: seconds`, (performance.now() - begun_ms) / 1_000);
  note(`${title}: most anonymous memory of a node, MiB`, peak_bytes / MIB);
}

async function catchUp(clients: readonly Client[]): Promise<void> {
  await cluster.processOf(0).kill();
  await Promise.all(
    clients.filter((_, id) => id % caps.length !== 0).map((client) => client.write().catch(client.write)),
  );
  await cluster.startNode(0);
  await cluster.untilBalanced();
}

function startCluster(name: string): Promise<FolkmootCluster> {
  return FolkmootCluster.create({
    root: flags.text('root'),
    folder: join(folder, name),
    nodeCount: caps.length,
    launcher: (index) => (caps[index] as MemoryCap).launcher,
  });
}

/** The command itself runs outside the control groups. */
function measureCommand(name: 'backup' | 'restore'): Promise<void> {
  const { host, port } = cluster.nodes[0] as Endpoint;
  const words = [
    join(flags.text('root'), 'bin', 'folkmoot.js'),
    name,
    join(folder, 'backup'),
    `--host=${host}:${port + 2}`,
  ];
  return measure(name, [promisify(execFile)(process.execPath, words)]);
}

const folder = makeWorkFolder(REPOSITORY, flags.text('data') || undefined);
const caps: MemoryCap[] = [];
endServersWithThisProcess(() => {
  for (const cap of caps) cap.remove();
  rmSync(folder, { recursive: true, force: true });
});
const machine = describeMachine(REPOSITORY, folder);
while (caps.length < 3) caps.push(new MemoryCap(flags.number('memory') * MIB));
let cluster = await startCluster('data');
const isWhole = (): boolean => cluster.pids.length === caps.length;
for (const door of flags.list('doors')) {
  if (!isWhole()) break;
  const clients: Client[] = [];
  while (clients.length < flags.number('clients'))
    clients.push(await (door === 'cql' ? cqlClient : redisClient)(clients.length));
  await measure(`${door}, writes and reads`, clients.map(visit));
  if (isWhole()) await measure(`${door}, reads at once`, clients.map(check));
  const few = clients.map((_, id) => clients[id % caps.length] as Client);
  if (isWhole()) await measure(`${door}, as many reads on three connections`, few.map(check));
  if (isWhole() && flags.isOn('catch-up')) await measure(`${door}, catch-up`, [catchUp(clients)]);
}
note('CPU of the running nodes, s', sum(cluster.pids.map(cpuOf_ms)) / 1_000);
if (isWhole() && flags.isOn('backup')) {
  await measureCommand('backup');
  await cluster.kill();
  cluster = await startCluster('restored');
  await measureCommand('restore');
}
note('nodes killed by the kernel', sum(caps.map(({ kills }) => kills)));
const settings = Object.fromEntries(
  ['memory', 'clients', 'value-bytes', 'rounds'].map((name) => [name, flags.number(name)]),
);
saveComparison(flags.text('out'), 'memory-budget', { machine, settings, sides: ['Folkmoot'], rows });
process.exit();
