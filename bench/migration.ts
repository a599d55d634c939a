/**
 * The migration from LMDB to sorted files: `npm run bench -- migration`. Three nodes are filled at cluster version 4. The upgrade is then
 * finished while clients overwrite, delete and read, and one node is killed in the middle of its migration. At the end every key is read
 * from every node's own replicas.
 */
import { readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { type ClusterNode, createCluster } from 'folkmoot/testing';
import { AdminClient } from '#built/admin/admin-client';
import { ClusterClient, OutcomeUnknown } from '#built/clients/redis/cluster-client';
import { RespConnection, RespError, type RespValue } from '#built/clients/redis/resp-connection';
import { makeWorkFolder } from './measure/machine.ts';
import { Flags } from './options.ts';
import { sum } from './statistics.ts';

const flags = Flags.parse('Migrates a loaded cluster to sorted files, kills a node meanwhile, and checks every key.', {
  keys: { default: '10000000', help: 'with values of 200 bytes' },
  clients: { default: '8', help: 'each sends one command of ten keys at a time' },
  rate: {
    default: '1000',
    help: 'keys a second that all clients use at most; the migration gets the processors’ other time',
  },
  'kill-at': { default: '40', help: 'percent of the third node’s migration' },
});

/** So many keys share a slot, and are filled and checked by one command. */
const GROUP_KEYS = 100;
const COMMAND_KEYS = 10;
const LANES = 48;
const VALUE_BYTES = 200;
const TIMEOUT_MS = 600_000;
const BEFORE_MS = 3_000;
const UNFLUSHED_KEYS_MAX = 1_000;
const DELETED = 0;
const WATCH_MS = 250;
/** Values are cut from it, so they cost next to nothing and compress like JSON. */
const FIELDS = Array.from({ length: 2 ** 16 }, () => `,"field":"${Math.random().toString(36).slice(2, 9)}"`).join('');

const groups = Math.ceil(flags.number('keys') / GROUP_KEYS);
/** Which value each key has. */
const versions = new Uint32Array(groups * GROUP_KEYS).fill(1);
const folder = makeWorkFolder(fileURLToPath(new URL('../..', import.meta.url)), undefined);
const options = { postgres: 'off', 'hold-cluster-version': 4 };
const cluster = await createCluster({ nodes: 3, dataFolder: folder, options, startTimeout_ms: TIMEOUT_MS });
const client = new ClusterClient(cluster.nodes.map(({ host, ports }) => ({ host, port: ports.redis })));
let commands = 0;
let longest_ms = 0;
let isLoaded = true;

try {
  await timed('filled', () => forGroups((keys) => send('MSET', keys)));
  await untilInPlace();
  for (const node of cluster.nodes)
    while ((await metricOf(node, 'overlay_cells')) > UNFLUSHED_KEYS_MAX) await pause(250);
  console.log(`${versions.length} keys; stores of ${cluster.nodes.map(storeMb).join(', ')} MB`);
  const load = Promise.all(Array.from({ length: flags.number('clients') }, (_, lane) => work(lane)));
  await Promise.race([load, measured('before', () => pause(BEFORE_MS)).then(() => measured('meanwhile', migrate))]);
  isLoaded = false;
  await load;
  await untilInPlace();
  await timed('checked', check);
  const crashes = cluster.nodes.flatMap((node) => node.crashes);
  if (crashes.length > 0) throw new Error(crashes.join('\n'));
} finally {
  client.close();
  await cluster.close();
  rmSync(folder, { recursive: true, force: true });
}

async function migrate(): Promise<void> {
  const begin_ms = performance.now();
  await adminOf(cluster.nodes[0] as ClusterNode).finishUpgrade();
  const watch = async (node: ClusterNode, at: number): Promise<void> => {
    let isToBeKilled = at === 2;
    let peak_mb = 0;
    while (readdirSync(join(node.dataFolder, 'store')).includes('data.mdb')) {
      const { migration } = (isToBeKilled && (await cluster.status(node)).nodes.find(({ id }) => id === node.id)) || {};
      peak_mb = Math.max(peak_mb, ownMemoryMb(node));
      if (migration !== undefined && migration.percent >= flags.number('kill-at')) {
        await cluster.kill(node);
        console.log(`${node.name}: killed at ${migration.percent} %`);
        await cluster.start(node);
        isToBeKilled = false;
      }
      await pause(WATCH_MS);
    }
    if (isToBeKilled) throw new Error(`${node.name} was done before it could be killed: give more keys`);
    const seconds = ((performance.now() - begin_ms) / 1_000).toFixed(1);
    console.log(
      `${node.name}: migrated after ${seconds} s to ${storeMb(node)} MB, with ${peak_mb} MB of memory at most`,
    );
  };
  await Promise.all(cluster.nodes.map(watch));
}

async function timed(what: string, run: () => Promise<unknown>): Promise<void> {
  const begin_ms = performance.now();
  await run();
  console.log(`${what} in ${((performance.now() - begin_ms) / 1_000).toFixed(1)} s`);
}

async function measured(when: string, run: () => Promise<unknown>): Promise<void> {
  const begin_ms = performance.now();
  [commands, longest_ms] = [0, 0];
  await run();
  const rate = Math.round((1_000 * COMMAND_KEYS * commands) / (performance.now() - begin_ms));
  console.log(`${when}: clients use ${rate} keys a second; the longest command takes ${Math.round(longest_ms)} ms`);
}

/** Each client has groups of its own, so it knows what they hold. */
async function work(lane: number): Promise<void> {
  const lanes = flags.number('clients');
  const interval_ms = (1_000 * COMMAND_KEYS * lanes) / flags.number('rate');
  const below = (end: number): number => Math.floor(Math.random() * end);
  for (let version = 2; isLoaded; version += 1) {
    const first = (below(Math.floor(groups / lanes)) * lanes + lane) * GROUP_KEYS + below(GROUP_KEYS - COMMAND_KEYS);
    const keys = Array.from({ length: COMMAND_KEYS }, (_, at) => first + at);
    const command = (['MSET', 'MSET', 'DEL', 'MGET', 'MGET'] as const)[below(5)] ?? 'MGET';
    if (command !== 'MGET') versions.fill(command === 'DEL' ? DELETED : version, first, first + COMMAND_KEYS);
    const begin_ms = performance.now();
    const reply = await send(command, keys);
    longest_ms = Math.max(longest_ms, performance.now() - begin_ms);
    commands += 1;
    if (command === 'MGET') expectValues('the cluster', keys, keys.map(valueFor), reply);
    await pause(Math.max(0, begin_ms + interval_ms - performance.now()));
  }
}

/** Repeats it until it is known to be done. */
async function send(command: 'MSET' | 'DEL' | 'MGET', keys: readonly number[]): Promise<RespValue> {
  const words: string[] = [];
  for (const key of keys) {
    words.push(nameOf(key));
    if (command === 'MSET') words.push(valueFor(key) ?? '');
  }
  for (const deadline_ms = performance.now() + TIMEOUT_MS; ; await pause(10)) {
    const reply = await client.execute(words[0] as string, command, ...words).catch((error: unknown) => {
      if (error instanceof OutcomeUnknown) return new RespError(error.message);
      throw error;
    });
    if (!(reply instanceof RespError)) return reply;
    if (performance.now() > deadline_ms) throw new Error(reply.text);
  }
}

async function check(): Promise<void> {
  const readers = cluster.nodes.map(({ name, host, ports }) => ({
    name,
    connection: new RespConnection(host, ports.redis, { timeout_ms: TIMEOUT_MS, encoding: 'latin1' }),
  }));
  for (const { connection } of readers) await connection.send('READONLY');
  await forGroups((keys) => {
    const [names, values] = [keys.map(nameOf), keys.map(valueFor)];
    return Promise.all(
      readers.map(async ({ name, connection }) =>
        expectValues(name, keys, values, await connection.send('MGET', ...names)),
      ),
    );
  });
  for (const { connection } of readers) connection.close();
  for (const node of cluster.nodes) {
    const lost = await metricOf(node, 'replicas_lost_total');
    if (lost !== 0) throw new Error(`${node.name} has lost ${lost} replicas`);
    console.log(`${node.name}: all ${versions.length} keys are right`);
  }
}

function expectValues(
  where: string,
  keys: readonly number[],
  values: readonly (string | null)[],
  reply: RespValue,
): void {
  const wrong = keys.find((_, at) => !Array.isArray(reply) || reply[at] !== values[at]);
  if (wrong !== undefined) throw new Error(`${where} has ${nameOf(wrong)} wrong: ${JSON.stringify(reply)}`);
}

async function forGroups(use: (keys: readonly number[]) => Promise<unknown>): Promise<void> {
  let next = 0;
  const lane = async (): Promise<void> => {
    for (let group = next++; group < groups; group = next++)
      await use(Array.from({ length: GROUP_KEYS }, (_, at) => group * GROUP_KEYS + at));
  };
  await Promise.all(Array.from({ length: LANES }, lane));
}

/** A follower applies the last writes a moment after its leader. */
async function untilInPlace(): Promise<void> {
  await pause(2_000);
  await cluster.waitFor(
    ({ underReplicated, tablets }) => underReplicated === 0 && tablets.every(({ lag }) => lag === 0),
    {
      timeout_ms: TIMEOUT_MS,
    },
  );
}

function nameOf(key: number): string {
  return `{${Math.floor(key / GROUP_KEYS)}}:${key}`;
}

function valueFor(key: number): string | null {
  const version = versions[key] ?? DELETED;
  if (version === DELETED) return null;
  const head = `${key}/${version}`;
  const from = (Math.imul(key ^ (version << 24), 0x9e37_79b1) >>> 0) % (FIELDS.length - VALUE_BYTES);
  return head + FIELDS.slice(from, from + VALUE_BYTES - head.length);
}

function adminOf({ host, ports }: ClusterNode): AdminClient {
  return new AdminClient({ host, port: ports.admin }, TIMEOUT_MS);
}

async function metricOf(node: ClusterNode, name: string): Promise<number> {
  return Number(new RegExp(`^folkmoot_${name}\\S* (\\S+)$`, 'm').exec(await adminOf(node).metrics())?.[1]);
}

function storeMb({ dataFolder }: ClusterNode): number {
  const paths = readdirSync(join(dataFolder, 'store')).map((name) => join(dataFolder, 'store', name));
  return Math.round(sum(paths.map((path) => statSync(path, { throwIfNoEntry: false })?.size ?? 0)) / 2 ** 20);
}

/** Without the pages of the old file, which the system takes back at will. */
function ownMemoryMb({ pid }: ClusterNode): number {
  return Math.round(Number(/^RssAnon:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'latin1'))?.[1]) / 1_024);
}
