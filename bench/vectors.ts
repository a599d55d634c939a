/** The ten nearest vectors at both doors, on three nodes, beside pgvector's HNSW. One client asks, and the stores take turns in each round. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { record } from './all/record.ts';
import { memoryOf, settle } from './measure/processes.ts';
import { Flags } from './options.ts';
import { ratiosOf, spreadOf, spreadText, sum } from './statistics.ts';
import { clusteredVectors, NEAREST, neighboursOf, readVectors } from './vectors/data.ts';
import { STORES, type VectorStore } from './vectors/stores.ts';

const flags = Flags.parse(
  'Measures the time and recall of vector search. POSTGRES_BIN names a PostgreSQL with pgvector.',
  {
    vectors: { default: '100000', help: 'random ones, in 100 clusters' },
    dimensions: { default: '384', help: 'of each vector' },
    spread: { default: '0.5', help: 'the radius of a cluster, beside the length of its centre' },
    file: { default: '', help: 'real embeddings instead, as vectors/embed.py writes them' },
    stores: { default: 'redis,redis-one-tablet,cql,pgvector', help: `of ${Object.keys(STORES).join(', ')}` },
    queries: { default: '50', help: 'in each round' },
    rounds: { default: '3', help: 'after one that warms up' },
  },
);

const [dimensions, queryCount] = [flags.number('dimensions'), flags.number('queries')];
const vectors = flags.text('file')
  ? readVectors(flags.text('file'), dimensions)
  : clusteredVectors(flags.number('vectors') + queryCount, dimensions, flags.number('spread'));
const queries = vectors.splice(-queryCount);
const [firstQuery] = queries as [Float32Array];
const truths = queries.map((query) => neighboursOf(query, vectors));
const folder = mkdtempSync(join(tmpdir(), 'folkmoot-vectors-'));
const stores = new Map<string, VectorStore>();
/** By row and store. */
const figures = new Map<string, Map<string, number[]>>();

function note(row: string, store: string, ...values: number[]): void {
  const cells = figures.get(row) ?? new Map<string, number[]>();
  figures.set(row, cells.set(store, [...(cells.get(store) ?? []), ...values]));
  record(row, store, values);
  console.error(`${store}, ${row}: ${spreadText(values)}`);
}

async function timed_ms(work: () => Promise<unknown> | undefined): Promise<number> {
  const began_ms = performance.now();
  await work();
  return performance.now() - began_ms;
}

async function median_ms(store: VectorStore, group?: number, before?: () => Promise<unknown>): Promise<number> {
  const times_ms: number[] = [];
  for (const query of queries) {
    await before?.();
    times_ms.push(await timed_ms(() => store.nearest(query, group)));
  }
  return spreadOf(times_ms).median;
}

async function prepare(name: string, store: VectorStore): Promise<void> {
  note('load and index, s', name, (await timed_ms(() => store.load(vectors))) / 1_000);
  await settle(store.pids, 120_000);
  note('the first search, ms', name, await timed_ms(() => store.nearest(firstQuery)));
  const found: number[] = [];
  for (const [at, query] of queries.entries())
    found.push((await store.nearest(query)).filter((key) => truths[at]?.has(key)).length);
  note('recall', name, sum(found) / NEAREST / queries.length);
}

async function measureFolkmoot(name: string, store: VectorStore): Promise<void> {
  note('with a filter that passes 1%, ms', name, await median_ms(store, 7));
  const waits_ms: number[] = [];
  let isSearching = true;
  const searches = median_ms(store).finally(() => (isSearching = false));
  for (; isSearching; await pause(5)) waits_ms.push(await timed_ms(() => store.ping?.()));
  await searches;
  note("another client's GET meanwhile, ms", name, ...waits_ms);
  let at = 0;
  note(
    'after 100 writes each time, ms',
    name,
    await median_ms(store, undefined, () => store.load(vectors.slice(++at, at + 100))),
  );
  note('memory of the largest node, MB', name, Math.max(...store.pids.map((pid) => memoryOf(pid).rss_bytes)) / 1e6);
  await store.kill?.();
  note('the first search after a kill, ms', name, await timed_ms(() => store.nearest(firstQuery)));
}

try {
  for (const name of flags.list('stores')) {
    const store = await STORES[name]?.(dimensions, folder);
    if (store === undefined) throw new Error(`there is no store "${name}"`);
    stores.set(name, store);
    await prepare(name, store);
  }
  for (const [name, store] of stores) note('a search after a rest, ms', name, await median_ms(store));
  for (let round = 0; round < flags.number('rounds'); round += 1)
    for (const [name, store] of stores) note('a search, ms', name, await median_ms(store));
  const times = figures.get('a search, ms') ?? new Map();
  for (const [name, store] of stores) {
    if (times.has('pgvector')) note("over pgvector's time", name, ...ratiosOf(times.get(name), times.get('pgvector')));
    if (store.kill !== undefined) await measureFolkmoot(name, store);
  }
  const names = [...stores.keys()];
  console.log(`| ${vectors.length} vectors | ${names.join(' | ')} |\n|---|${'--:|'.repeat(names.length)}`);
  for (const [row, cells] of figures)
    console.log(
      `| ${row} | ${names.map((name) => (cells.has(name) ? spreadText(cells.get(name) ?? []) : '')).join(' | ')} |`,
    );
} finally {
  for (const store of stores.values()) await store.close();
  rmSync(folder, { recursive: true });
}
