/**
 * langchain.mjs FOLDER URL: LangChain's two vector stores, from the packages in FOLDER, in the rounds of search.py. It bears only the
 * unknown outcome of a write that a leader took with it.
 */
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { setTimeout as pause } from 'node:timers/promises';

const [folder, url] = process.argv.slice(2);
const require = createRequire(`${folder}/`);
const { FluentRedisVectorStore, Num, RedisVectorStore, Tag } = require('@langchain/redis');
const redisClient = await require('redis').createClient({ url }).connect();
const ALL = 10_000;
const PACE_MS = 100;

/** Texts that end in different numbers point in different directions. */
function embed(text) {
  const number = Number(text.split(' ').at(-1)) + 1;
  return Array.from({ length: 16 }, (_, bit) => ((number >> bit) & 1 ? 1 : -1));
}

const embeddings = { embedQuery: async (text) => embed(text), embedDocuments: async (texts) => texts.map(embed) };
const customSchema = [
  { name: 'kind', type: 'tag' },
  { name: 'about', type: 'text' },
  { name: 'n', type: 'numeric' },
];
// The first numbers its keys by the count of documents in FT.INFO.
const plain = new RedisVectorStore(embeddings, { redisClient, indexName: 'chain' });
const fluent = new FluentRedisVectorStore(embeddings, { redisClient, indexName: 'fluent', customSchema });
const numbersOf = (documents) => documents.map(({ metadata }) => metadata.n);

async function work(n) {
  const kind = n % 2 === 0 ? 'even' : 'odd';
  const document = { pageContent: `note ${n}`, metadata: { kind, about: `an ${kind} number`, n } };
  for (const [store, filter] of [
    [plain, [kind]],
    [fluent, Tag('kind').eq(kind).and(Num('n').gte(n))],
  ]) {
    await store.addDocuments([document]);
    const [[found, distance]] = await store.similaritySearchWithScore(document.pageContent, 2);
    assert.deepEqual([found.pageContent, found.metadata], [document.pageContent, document.metadata]);
    assert.ok(Math.abs(distance) < 1e-6);
    assert.deepEqual(numbersOf(await store.asRetriever({ k: 1, filter }).invoke(document.pageContent)), [n]);
  }
}

let isStopped = false;
process.on('SIGTERM', () => {
  isStopped = true;
});
const [done, unknown] = [[], []];
for (let n = 0; !isStopped; n += 1) {
  try {
    await work(n);
    process.stdout.write(`${done.push(n)}\n`);
  } catch (error) {
    if (!`${error.message} ${error.replies}`.includes('the outcome is unknown')) throw error;
    unknown.push(n);
  }
  await pause(PACE_MS);
}
for (const store of [plain, fluent]) {
  const found = numbersOf(await store.similaritySearch('note 0', ALL)).filter((n) => !unknown.includes(n));
  assert.deepEqual(
    found.sort((a, b) => a - b),
    done,
  );
  await store.delete({ deleteAll: true });
  assert.deepEqual(await redisClient.keys(`${store.keyPrefix}*`), []);
}
process.stdout.write(`found ${done.length}\n`);
await redisClient.quit();
