/**
 * What a command on a value of 1 MB costs three nodes: `npm run bench -- large-values`. One client, which waits for each reply.
 * The bytes are those of the device under the temporary folder, so nothing else should write to it.
 */
import { randomBytes } from 'node:crypto';
import { tmpdir } from 'node:os';
import { createCluster } from 'folkmoot/testing';
import { deviceBytesWritten } from './measure/device.ts';
import { childrenOf, cpuOf_ms } from './measure/processes.ts';
import { Flags } from './options.ts';
import { ask, connectRedis } from './servers/ask-redis.ts';

const flags = Flags.parse('Measures the CPU time and the writes to disk of commands on large strings and documents.', {
  count: { default: '200', help: 'calls of each command' },
});

const REPLY_TIMEOUT_MS = 60_000;
const WARM_UP_CALLS = 300;
const ITEMS = 8_000;
const below = (bound: number): number => Math.floor(Math.random() * bound);
const string = randomBytes(750_000).toString('base64');
const items = Array.from({ length: ITEMS }, (_, id) => ({ id, text: randomBytes(30).toString('base64') }));
const document = JSON.stringify({ n: 0, items, byId: Object.fromEntries(items.map((item) => [`u${item.id}`, item])) });

/** Whole writes come last, so that the others do not pay for flushing them. */
const COMMANDS: Readonly<Record<string, () => (string | number)[]>> = {
  'SET of one byte, to compare': () => ['SET', 'small', 1],
  GET: () => ['GET', 's'],
  EXPIRE: () => ['EXPIRE', 's', 9_000],
  APPEND: () => ['APPEND', 's', 'more'],
  SETRANGE: () => ['SETRANGE', 's', below(string.length), 'other'],
  'GET after these': () => ['GET', 's'],
  'JSON.GET of a number': () => ['JSON.GET', 'j', `$.byId.u${below(ITEMS)}.id`],
  'JSON.NUMINCRBY': () => ['JSON.NUMINCRBY', 'j', `$.items[${below(ITEMS)}].id`, 1],
  'JSON.ARRAPPEND': () => ['JSON.ARRAPPEND', 'j', '$.items', '{"id":0}'],
  'JSON.SET of a new member': () => ['JSON.SET', 'j', `$.byId.new${below(1e9)}`, 1],
  'JSON.GET of the whole': () => ['JSON.GET', 'j'],
  'JSON.SET of the whole': () => ['JSON.SET', 'j', '$', document],
  SET: () => ['SET', 's', string],
};

const cluster = await createCluster({ nodes: 3, options: { postgres: 'off' } });
const [node] = cluster.nodes;
if (node === undefined) throw new Error('the cluster has no node');
const client = connectRedis({ host: node.host, port: node.ports.redisSingle }, REPLY_TIMEOUT_MS);
const pids = childrenOf(process.pid);
const nodesCpu_ms = (): number => pids.reduce((sum, pid) => sum + cpuOf_ms(pid), 0);

try {
  await ask(client, 'SET', 's', string);
  await ask(client, 'JSON.SET', 'j', '$', document);
  for (let call = 0; call < WARM_UP_CALLS; call += 1) await ask(client, 'SET', 'small', '0');
  const count = flags.number('count');
  console.log('| command | CPU, ms | written, KB |\n|---|--:|--:|');
  for (const [name, words] of Object.entries(COMMANDS)) {
    const [cpu_ms, bytes] = [nodesCpu_ms(), deviceBytesWritten(tmpdir())];
    for (let call = 0; call < count; call += 1) await ask(client, ...words().map(String));
    const kilobytes = (deviceBytesWritten(tmpdir()) - bytes) / 1_000;
    console.log(`| ${name} | ${((nodesCpu_ms() - cpu_ms) / count).toFixed(1)} | ${(kilobytes / count).toFixed(0)} |`);
  }
} finally {
  client.close();
  await cluster.close();
}
