/**
 * What searches cost as an index grows: `npm run bench -- search`. One client waits
 * for each reply. A second client reads a key meanwhile, and its longest wait is reported.
 */

import { setTimeout as pause } from 'node:timers/promises';
import { createCluster } from 'folkmoot/testing';
import type { RespConnection } from '#built/clients/redis/resp-connection';
import { record, shortInSmoke } from './all/record.ts';
import { FOLKMOOT } from './all/result.ts';
import { settle } from './measure/processes.ts';
import { Flags } from './options.ts';
import { compareCpu } from './search-cpu.ts';
import { ask, connectRedis } from './servers/ask-redis.ts';

const flags = Flags.parse('Measures FT.SEARCH at several sizes of an index, and the building of the index.', {
  documents: { default: '10000,1000000', help: 'the index grows to each in turn' },
  texts: { default: '10000', help: 'documents with a long text; 0 leaves them out' },
  nodes: { default: '3', help: 'of the cluster' },
  database: { default: '0', help: '0 is spread over the tablets, and others are on one' },
  seconds: { default: '3', help: 'of each query' },
  rounds: { default: '1', help: 'of each query' },
  commit: { default: '', help: 'only compares the CPU time of searches among the texts with that of this commit' },
  searches: { default: '20', help: 'of each kind in a round of that comparison' },
});
if (flags.text('commit') !== '') {
  await compareCpu(flags);
  process.exit();
}

const REPLY_TIMEOUT_MS = 120_000;
const BATCH = 500;
const SCHEMA = 'PREFIX 1 doc: SCHEMA owner TAG state TAG n NUMERIC title TEXT'.split(' ');

const cluster = await createCluster({ nodes: flags.number('nodes'), options: { postgres: 'off' } });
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
    await settle(
      cluster.nodes.map(({ pid }) => pid as number),
      60_000,
    );
    await measureQueries(size);
  }
  if (flags.number('texts') > 0) await measureTexts(flags.number('texts'));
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

/** Runs `work` once, and again until `seconds` are over. Resolves with the median, in ms. */
async function measure(
  documents: number,
  name: string,
  seconds: number,
  work: () => Promise<unknown>,
): Promise<number> {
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
  return times_ms[times_ms.length >> 1] as number;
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
    ['the count and first page of *', size, () => '*'],
    ['a tag', 10, (n) => `@owner:{o${n / 10}}`],
    ['that and a tag of half the documents', 5, (n) => `@state:{open} @owner:{o${n / 10}}`],
    ['a range of numbers', 100, (n) => `@n:[${n} ${n + 99}]`],
    ['a word', 100, (n) => `w${n / 100}`],
    ['a tag and a word of all documents', 10, (n) => `@owner:{o${n / 10}} report`],
    ['a range of a twentieth', size / 20, () => `@n:[1 ${size / 20}]`],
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
    for (const end_ms = performance.now() + shortInSmoke(1_000); performance.now() < end_ms;) await run();
    for (let round = 0; round < flags.number('rounds'); round++)
      record(name, FOLKMOOT, [await measure(size, `${name}: ${matches} matches`, flags.number('seconds'), run)]);
  }
}

/** Texts of 150 words, whose frequencies fall as those of a language do. */
async function measureTexts(size: number): Promise<void> {
  const text = (): string => Array.from({ length: 150 }, () => `w${Math.floor(30_000 ** Math.random())}`).join(' ');
  await ask(client, ...'FT.CREATE texts PREFIX 1 text: SCHEMA body TEXT'.split(' '));
  await load(0, size, (n) => ['HSET', `text:${n}`, 'body', text()], 'with texts');
  const many = Array.from({ length: 4_900 }, (_, at) => `x${at}`).join('|');
  for (const [name, query] of [
    ['any of five words', 'w50|w200|w1000|w3000|w9000'],
    ['any of 4,900 absent words', many],
  ] as const) {
    const run = () => ask(client, 'FT.SEARCH', 'texts', query, 'DIALECT', '2');
    const [matches] = (await run()) as unknown[];
    await measure(size, `texts with ${name}: ${matches} matches`, flags.number('seconds'), run);
  }
}
