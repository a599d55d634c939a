/** What the removal of a million Redis keys or elements costs other clients, and whether the background keeps up with writers. */
import { Redis } from 'ioredis';
import { pause } from '../load/run.ts';
import { FolkmootCluster } from '../servers/folkmoot.ts';
import type { Figures, LatencyRow, Setup } from './row.ts';

const REMOVED = 1_000_000;
const KEPT = 100_000;
const BATCH = 1_000;
const FILLERS = 3;
const PROBE_MS = 10;
const POLL_MS = 1_000;
const FLUSH_INTERVAL_MS = 10_000;
const CHURN_MS = 20_000;
const CHURNERS = 16;
const KEY = '{k}';

/** To the single-endpoint port of the node with that index. */
type Connect = (node?: number) => Redis;
type Words = [string, ...(string | number)[]];

interface Removal {
  readonly name: string;
  readonly what: string;
  /** Adds the items with these numbers. */
  fill(numbers: number[]): Words | Words[];
  remove(removed: number, kept: number): Words[];
}

/** Runs a line of Lua for each `i`. */
const each = (line: string, numbers: number[], key = KEY): Words => [
  'EVAL',
  `for i = tonumber(ARGV[1]), tonumber(ARGV[2]) do ${line} end`,
  1,
  key,
  numbers[0] as number,
  numbers.at(-1) as number,
];
const list = (numbers: number[]): Words => ['RPUSH', KEY, ...numbers];
const stream = (numbers: number[]): Words => each("redis.call('XADD', KEYS[1], i + 1, 'f', i)", numbers);
const EXPIRE: Words = ['CONFIG', 'SET', 'active-expire-enabled', 'yes'];

const REMOVALS: readonly Removal[] = [
  {
    name: 'ltrim',
    what: 'LTRIM removes a million of 1.1 million elements',
    fill: list,
    remove: (removed) => [['LTRIM', KEY, removed, -1]],
  },
  { name: 'del', what: 'DEL removes a list of 1.1 million elements', fill: list, remove: () => [['DEL', KEY]] },
  {
    name: 'zremrange',
    what: 'ZREMRANGEBYSCORE removes a million of 1.1 million members',
    fill: (numbers) => ['ZADD', KEY, ...numbers.flatMap((number) => [number, number])],
    remove: (removed) => [['ZREMRANGEBYSCORE', KEY, 0, `(${removed}`]],
  },
  {
    name: 'xtrim',
    what: 'XTRIM MAXLEN removes a million of 1.1 million entries',
    fill: stream,
    remove: (_removed, kept) => [['XTRIM', KEY, 'MAXLEN', kept]],
  },
  {
    name: 'field-expiry',
    what: 'Active expiry is turned on for a hash with 1.1 million expired fields and one that stays',
    fill: (numbers) => [
      ['HSET', KEY, 'stays', 1],
      ['HSETEX', KEY, 'PX', 1, 'FIELDS', numbers.length, ...numbers.flatMap((number) => [number, 1])],
    ],
    remove: () => [EXPIRE],
  },
  {
    name: 'key-expiry',
    what: 'Active expiry is turned on for 1.1 million expired keys, and SCAN and RANDOMKEY meet them',
    fill: (numbers) => each("redis.call('SET', KEYS[1] .. i, i, 'PX', 1)", numbers, `{${numbers[0]}}`),
    remove: () => [EXPIRE, ['SCAN', 0], ['RANDOMKEY']],
  },
  {
    name: 'flushall',
    what: 'FLUSHALL removes 1.1 million keys',
    fill: (numbers) => ['MSET', ...numbers.flatMap((number) => [`{${numbers[0]}}${number}`, number])],
    remove: () => [['FLUSHALL']],
  },
];

const GARBAGE = {
  'keys that expire': "redis.call('SET', KEYS[1] .. i, i, 'PX', 100)",
  'deleted streams': "redis.call('XADD', KEYS[1], '*', 'f', i) redis.call('DEL', KEYS[1])",
};

export const REDIS_REMOVALS: readonly LatencyRow[] = [
  ...REMOVALS.map(
    (removal): LatencyRow => ({
      name: removal.name,
      method:
        `${removal.what}, on three nodes that have stored all of them. Another client sends SET and GET in turn to a tablet that is affected, one every ` +
        `${PROBE_MS} ms, until one flush interval after the background has caught up.`,
      measure: (setup) =>
        onCluster(setup, (cluster, connect) => measureRemoval(cluster, connect, removal, setup.scale)),
    }),
  ),
  {
    name: 'redis-backlog',
    method: `${CHURNERS} clients make garbage in one slot as fast as they can, with scripts of 100 steps, for 20 seconds of each kind.`,
    measure: (setup) => onCluster(setup, (cluster, connect) => measureChurn(cluster, connect, setup.scale)),
  },
];

async function onCluster(
  { root, folder }: Setup,
  measure: (cluster: FolkmootCluster, connect: Connect) => Promise<Figures>,
): Promise<Figures> {
  const cluster = await FolkmootCluster.create({ root, folder, nodeCount: 3 });
  const clients: Redis[] = [];
  try {
    return await measure(cluster, (node = 0) => {
      const { host, port } = cluster.nodes[node] as { host: string; port: number };
      const client = new Redis({ host, port: port + 1, enableReadyCheck: false });
      clients.push(client);
      return client;
    });
  } finally {
    for (const client of clients) client.disconnect();
    await cluster.kill();
  }
}

const numbersFrom = (first: number, count: number): number[] => Array.from({ length: count }, (_, at) => first + at);

async function measureRemoval(
  cluster: FolkmootCluster,
  connect: Connect,
  removal: Removal,
  scale: number,
): Promise<Figures> {
  const [client, other] = [connect(), connect()];
  const [removed, kept] = [Math.round(REMOVED * scale), Math.round(KEPT * scale)];
  const commands = removal.remove(removed, kept);
  // Each node has a setting of its own.
  const nodes = cluster.nodes.map((_, node) => connect(node));
  const tellAll = (words: Words) => Promise.all(nodes.map((node) => node.call(...words)));
  if (commands.includes(EXPIRE)) await tellAll(['CONFIG', 'SET', 'active-expire-enabled', 'no']);
  let filled = 0;
  const fill = async (): Promise<void> => {
    while (filled < removed + kept) {
      filled += BATCH;
      const words = removal.fill(numbersFrom(filled - BATCH, BATCH));
      for (const command of (Array.isArray(words[0]) ? words : [words]) as Words[]) await client.call(...command);
    }
  };
  await Promise.all(Array.from({ length: FILLERS }, fill));
  await cluster.untilStored();
  let longest_ms = 0;
  let isOver = false;
  const start_ms = performance.now();
  const probe = async (): Promise<void> => {
    for (let count = 0; !isOver; count += 1) {
      const due_ms = start_ms + count * PROBE_MS;
      await pause(Math.max(0, due_ms - performance.now()));
      void (count % 2 === 0 ? other.set(`${KEY}other`, count) : other.get(`${KEY}other`)).then(() => {
        longest_ms = Math.max(longest_ms, performance.now() - due_ms);
      });
    }
    await other.ping();
  };
  const probing = probe();
  for (const command of commands) await (command === EXPIRE ? tellAll(command) : client.call(...command));
  const command_ms = performance.now() - start_ms;
  do await pause(POLL_MS);
  while ((await cluster.backlog_s()) > 0);
  const early_ms = longest_ms;
  const caughtUp_s = (performance.now() - start_ms) / 1_000;
  await pause(FLUSH_INTERVAL_MS);
  isOver = true;
  await probing;
  return {
    "another client's longest wait, ms": longest_ms,
    'the same until the background has caught up, ms': early_ms,
    'the commands, ms': command_ms,
    'until the background has caught up, s': caughtUp_s,
  };
}

async function measureChurn(cluster: FolkmootCluster, connect: Connect, scale: number): Promise<Figures> {
  const figures: Record<string, number> = {};
  for (const [kind, line] of Object.entries(GARBAGE)) {
    const end_ms = performance.now() + CHURN_MS * scale;
    let made = 0;
    const churn = async (client: Redis): Promise<void> => {
      while (performance.now() < end_ms) {
        made += 100;
        await client.call(...each(line, numbersFrom(made, 100)));
      }
    };
    const churning = Promise.all(Array.from({ length: CHURNERS }, () => churn(connect())));
    const backlogs_s: number[] = [];
    do {
      await pause(POLL_MS);
      backlogs_s.push(await cluster.backlog_s());
    } while (performance.now() < end_ms || backlogs_s.at(-1) !== 0);
    await churning;
    console.log(`  backlog of ${kind} in each second: ${backlogs_s.map((value) => value.toFixed(1)).join(' ')}`);
    figures[`${kind}, a second`] = made / ((CHURN_MS * scale) / 1_000);
    figures[`${kind}: longest backlog, s`] = Math.max(...backlogs_s);
  }
  return figures;
}
