/**
 * What searches cost as an index grows: `npm run bench -- search`. One node, since the leader alone answers; one client, which waits
 * for each reply. A second client reads a key meanwhile, and its longest wait is reported.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { createCluster } from 'folkmoot/testing';
import type { RespConnection } from '#built/clients/redis/resp-connection';
import { Flags } from './options.ts';
import { ask, connectRedis } from './servers/ask-redis.ts';

const flags = Flags.parse('Measures FT.SEARCH at several sizes of an index, and the building of the index.', {
  documents: { default: '100000,1000000', help: 'the index grows to each in turn' },
  vectors: { default: '100000', help: 'documents of the vector search' },
  dimensions: { default: '384', help: 'of each vector' },
  database: { default: '1', help: '0 is spread over the tablets' },
  seconds: { default: '3', help: 'of each query' },
});

const REPLY_TIMEOUT_MS = 120_000;
const BATCH = 500;
const SCHEMA = 'PREFIX 1 doc: SCHEMA owner TAG state TAG n NUMERIC title TEXT'.split(' ');

const cluster = await createCluster({ nodes: 1, options: { postgres: 'off' } });
const { host, ports } = cluster.nodes[0] as (typeof cluster.nodes)[number];
const connect = (): RespConnection => connectRedis({ host, port: ports.redisSingle }, REPLY_TIMEOUT_MS);
const [client, bystander] = [connect(), connect()];
const below = (bound: number): number => Math.floor(Math.random() * bound);
const row = (...cells: readonly (string | number)[]): boolean => process.stdout.write(`| ${cells.join(' | ')} |\n`);

try {
  for (const connection of [client, bystander]) await ask(connection, 'SELECT', flags.text('database'));
  row('documents', 'work', 'median, ms', 'tenth to ninetieth percentile', "another client's longest wait, ms");
  row('--:', '---', '--:', '--:', '--:');
  let count = 0;
  for (const size of flags.list('documents').map(Number)) {
    if (count === 0) await measureBuild(size);
    else await load(count, size, documentOf, 'with the index');
    count = size;
    await measureQueries(size);
  }
  await measureVectors(flags.number('vectors'), flags.number('dimensions'));
} finally {
  for (const connection of [client, bystander]) connection.close();
  await cluster.close();
}

/** Each owner has ten documents, and each has one word that a hundred share. */
function documentOf(n: number): string[] {
  const fields = {
    owner: `o${Math.floor(n / 10)}`,
    state: n % 2 ? 'open' : 'done',
    n,
    title: `report on w${Math.floor(n / 100)}`,
  };
  return ['HSET', `doc:${n}`, ...Object.entries(fields).flat().map(String)];
}

async function load(from: number, to: number, commandOf: (n: number) => string[], label: string): Promise<void> {
  const began_ms = performance.now();
  for (let first = from; first < to; first += BATCH)
    await Promise.all(
      Array.from({ length: Math.min(BATCH, to - first) }, (_, at) => ask(client, ...commandOf(first + at))),
    );
  process.stderr.write(
    `${Math.round(((to - from) * 1_000) / (performance.now() - began_ms))} documents a second written ${label}\n`,
  );
}

/** Runs `work` once, and again until `seconds` are over. */
async function measure(documents: number, name: string, seconds: number, work: () => Promise<unknown>): Promise<void> {
  const times_ms: number[] = [];
  let [isWorking, wait_ms] = [true, 0];
  const timed = async (step: () => Promise<unknown>): Promise<number> => {
    const began_ms = performance.now();
    await step();
    return performance.now() - began_ms;
  };
  const watch = async (): Promise<void> => {
    for (; isWorking; await pause(5)) wait_ms = Math.max(wait_ms, await timed(() => ask(bystander, 'GET', 'other')));
  };
  const watching = watch();
  const end_ms = performance.now() + seconds * 1_000;
  do times_ms.push(await timed(work));
  while (performance.now() < end_ms);
  isWorking = false;
  await watching;
  times_ms.sort((a, b) => a - b);
  const at = (share: number): number =>
    Number((times_ms[Math.floor(times_ms.length * share)] as number).toPrecision(2));
  row(documents, name, at(0.5), times_ms.length > 1 ? `${at(0.1)}-${at(0.9)}` : 'one run', wait_ms.toFixed(0));
}

async function measureBuild(size: number): Promise<void> {
  await load(0, size, documentOf, 'without an index');
  await measure(size, 'building the index', 0, async () => {
    await ask(client, 'FT.CREATE', 'i', ...SCHEMA);
    for (;;) {
      const info = (await ask(client, 'FT.INFO', 'i')) as unknown[];
      if (info[info.indexOf('indexing') + 1] === 0) return;
      await pause(20);
    }
  });
}

async function measureQueries(size: number): Promise<void> {
  const queries: readonly [name: string, matches: number, query: (n: number) => string][] = [
    ['a tag', 10, (n) => `@owner:{o${n / 10}}`],
    ['that and a tag of half the documents', 5, (n) => `@state:{open} @owner:{o${n / 10}}`],
    ['a range of numbers', 100, (n) => `@n:[${n} ${n + 99}]`],
    ['a word', 100, (n) => `w${n / 100}`],
    ['a tag of half the documents', size / 2, () => '@state:{open}'],
  ];
  for (const [name, matches, query] of queries) {
    const run = async (): Promise<void> => {
      const [total] = (await ask(
        client,
        'FT.SEARCH',
        'i',
        query(below(size / 100) * 100),
        'DIALECT',
        '2',
      )) as unknown[];
      if (total !== matches) throw new Error(`${name} has ${total} matches`);
    };
    for (const end_ms = performance.now() + 1_000; performance.now() < end_ms; ) await run();
    await measure(size, `${name}: ${matches} matches`, flags.number('seconds'), run);
  }
}

async function measureVectors(size: number, dimensions: number): Promise<void> {
  const blob = (): string =>
    Buffer.from(Float32Array.from({ length: dimensions }, Math.random).buffer).toString('latin1');
  const schema = `PREFIX 1 v: SCHEMA group TAG v VECTOR FLAT 6 TYPE FLOAT32 DIM ${dimensions} DISTANCE_METRIC COSINE`;
  await ask(client, 'FT.CREATE', 'v', ...schema.split(' '));
  await load(0, size, (n) => ['HSET', `v:${n}`, 'group', String(n % 100), 'v', blob()], 'with vectors');
  for (const [name, filter] of [
    ['all', '*'],
    ['a hundredth', '@group:{7}'],
  ]) {
    const options = ['PARAMS', '2', 'b', blob(), 'NOCONTENT', 'DIALECT', '2'];
    const run = () => ask(client, 'FT.SEARCH', 'v', `${filter}=>[KNN 10 @v $b]`, ...options);
    await measure(size, `the ten nearest vectors among ${name}`, flags.number('seconds'), run);
  }
}
