import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { LongWork } from '../../../tablet/long-work.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import type { Decoded, RawClient } from '../raw-client.test-support.ts';
import { IndexPart, TERMS_MAX } from './index-part.ts';
import { blobOf } from './model.test-support.ts';

const WAIT = { timeout: 20_000 };
let doors: TestDoors;
let client: RawClient;

beforeEach(async () => {
  doors = await startDoors(2, 3, { configuration: { 'busy-reply-threshold': '0' } });
  client = await doors.single();
});
afterEach(async () => {
  await doors.stop();
  vi.restoreAllMocks();
});

const search = (query: string, options = '', ...last: Buffer[]) =>
  client.call('FT.SEARCH', 'i', query, ...options.split(' ').filter(Boolean), ...last);
const keysOf = async (query: string) => ((await search(query, 'NOCONTENT DIALECT 2')) as Decoded[]).slice(1);
const stored = () => [...doors.cluster.entries().keys()].filter((key) => key[3] === '\x14' || key[3] === '\x15');

async function infoOf(name: string): Promise<Decoded | undefined> {
  const info = (await client.line('FT.INFO i')) as Decoded[];
  return info[info.indexOf(name) + 1];
}

/** `{p}1` and so on, each with its number, and that modulo ten. */
async function fill(count: number): Promise<void> {
  const script = `for i = 1, ${count} do redis.call('HSET', '{p}' .. i, 'n', i, 'digit', i % 10) end`;
  expect(await client.call('EVAL', script, 1, '{p}')).toBeNull();
}

describe.for([0, 1])('in database %i', (database) => {
  beforeEach(() => client.call('SELECT', database));

  test('results carry what is asked for, in both protocols', async () => {
    await client.last('FT.CREATE i ON JSON SCHEMA $.name AS name TEXT $.n AS n NUMERIC $.tags[*] AS tags TAG');
    const document = '{"name":"Ann","n":2.0,"tags":["a","b"],"ok":true,"none":null}';
    await client.call('JSON.SET', 'k', '$', document);
    expect(await search('ann')).toEqual([1, 'k', ['$', document]]);
    expect(await search('ann', 'SORTBY n')).toEqual([1, 'k', ['n', '2', '$', document]]);
    expect(await search('ann', 'RETURN 8 tags $.tags AS all $.ok $.none $.absent name')).toEqual([
      1,
      'k',
      ['tags', 'a', 'all', '["a","b"]', '$.ok', '1', '$.none', null, 'name', 'Ann'],
    ]);
    expect(await search('ann', 'RETURN 1 tags DIALECT 3')).toEqual([1, 'k', ['tags', '["a","b"]']]);
    expect(await search('ann', 'LIMIT 0 0')).toEqual([1]);
    await client.line('HELLO 3');
    expect(await client.raw('FT.SEARCH', 'i', 'ann', 'RETURN', 1, 'n')).toBe(
      '%5 +attributes *0 +total_results :1 +format +STRING +results *1 %3 +id $1 k +extra_attributes %1 $1 n $1 2 +values *0 +warning *0 '.replaceAll(
        ' ',
        '\r\n',
      ),
    );
  });

  test('a key with a value that does not fit is stored, counted and not found, until it fits', async () => {
    await client.last('HSET a n 1|FT.CREATE i SCHEMA n NUMERIC|HSET b n many|SET c 1');
    expect([await keysOf('*'), await infoOf('num_docs'), await infoOf('hash_indexing_failures')]).toEqual([
      ['a'],
      1,
      1,
    ]);
    await client.line('HSET b n 2');
    expect([await keysOf('*'), await infoOf('hash_indexing_failures')]).toEqual([['a', 'b'], 0]);
  });

  test('existing keys are found while the index is built, and a selective search then reads few entries', async () => {
    await fill(5_000);
    await client.line('FT.CREATE i SCHEMA n NUMERIC digit TAG');
    expect(await search('@digit:{3}', 'LIMIT 0 0')).toEqual([500]);
    await expect.poll(() => infoOf('indexing'), WAIT).toBe(0);
    expect(await infoOf('num_docs')).toBe(5_000);
    const step = vi.spyOn(LongWork.prototype, 'step');
    expect(await keysOf('@digit:{3} @n:[100 120]')).toEqual(['{p}103', '{p}113']);
    // Most of them to choose the plan. The tag has 500 entries, and as many documents.
    expect(step.mock.calls.length).toBeLessThan(300);
    expect(await search('*', 'SORTBY n DESC LIMIT 3000 2 RETURN 1 digit')).toEqual([
      5_000,
      '{p}2000',
      ['digit', '0'],
      '{p}1999',
      ['digit', '9'],
    ]);
  });

  test('FT.INFO counts all documents while the index is built, since programs number their keys by that', async () => {
    await fill(2_500);
    // The build gets no further than its first piece.
    const setBuildPosition = IndexPart.prototype.setBuildPosition;
    vi.spyOn(IndexPart.prototype, 'setBuildPosition').mockImplementation(function (this: IndexPart, transaction, at) {
      setBuildPosition.call(this, transaction, at && '');
    });
    await client.line('FT.CREATE i SCHEMA n NUMERIC');
    expect([await infoOf('num_docs'), await infoOf('indexing')]).toEqual([2_500, 1]);
    if (database === 0) return;
    const [info = []] = (await client.last('MULTI|FT.INFO i|EXEC')) as Decoded[][];
    expect(info.slice(8, 10)).toEqual(['num_docs', 2_500]);
  });

  test("FT.INFO has Redis's entries in Redis's order, by which some clients read them", async () => {
    await client.line('FT.CREATE i STOPWORDS 1 x SCHEMA n AS m NUMERIC');
    const names =
      `index_name index_options index_definition attributes num_docs max_doc_id num_terms num_records inverted_sz_mb
      vector_index_sz_mb total_inverted_index_blocks offset_vectors_sz_mb doc_table_size_mb sortable_values_size_mb
      key_table_size_mb tag_overhead_sz_mb text_overhead_sz_mb total_index_memory_sz_mb geoshapes_sz_mb records_per_doc_avg
      bytes_per_record_avg offsets_per_term_avg offset_bits_per_record_avg hash_indexing_failures total_indexing_time indexing
      percent_indexed number_of_uses cleaning gc_stats cursor_stats stopwords_list dialect_stats`.split(/\s+/);
    const info = (await client.line('FT.INFO i')) as Decoded[];
    expect(info.filter((_, at) => at % 2 === 0)).toEqual([...names, 'Index Errors', 'field statistics']);
    const errors = ['indexing failures', 0, 'last indexing error', 'N/A', 'last indexing error key', 'N/A'];
    expect(info.at(-1)).toEqual([['identifier', 'n', 'attribute', 'm', 'Index Errors', errors]]);
    await client.line('HELLO 3');
    expect((await client.raw('FT.INFO', 'i')).replaceAll('\r\n', ' ')).toMatch(
      /^%35 .* \+num_records :0 \+inverted_sz_mb ,0 .* \+gc_stats %7 \+bytes_collected ,0 .* \+cursor_stats %4 \+global_idle :0 /,
    );
  });

  test('others are served during a long search', async () => {
    await client.line('FT.CREATE i SCHEMA n NUMERIC');
    await fill(8_000);
    const [here, there] = [await doors.single(1), await doors.single(2)];
    for (const [searcher, other] of [
      [here, await doors.single(1)],
      [there, await doors.single(2)],
    ] as const) {
      await searcher.call('SELECT', database);
      let pings = 0;
      let reply: Decoded | undefined;
      void searcher.line('FT.SEARCH i -@n<0 LIMIT 0 0').then((value) => (reply = value));
      for (; reply === undefined; pings += 1) await other.line('PING');
      expect([reply, pings > 2]).toEqual([[8_000], true]);
    }
  });

  test('DROPINDEX keeps the keys, and with DD removes those of the index', async () => {
    await fill(1_500);
    await client.last('HSET other n 1|FT.CREATE i PREFIX 1 {p} SCHEMA n NUMERIC|FT.DROPINDEX i');
    expect(await client.line('DBSIZE')).toBe(1_501);
    await expect.poll(stored, WAIT).toEqual([]);
    expect(await client.last('FT.CREATE i PREFIX 1 {p} SCHEMA n NUMERIC|FT.DROPINDEX i DD')).toBe('OK');
    expect([await client.line('KEYS *'), await client.line('FT._LIST')]).toEqual([['other'], []]);
    await expect.poll(stored, WAIT).toEqual([]);
  });

  test.for(['FLUSHDB', 'FLUSHALL'])('%s drops the indexes', async (command) => {
    await client.last(`FT.CREATE i SCHEMA n NUMERIC|HSET a n 1|${command}`);
    expect(await search('*')).toMatch(/^-ERR Unknown index name `i`: no such index/);
    expect(await client.line('FT.INFO i')).toContain('index not found');
    await expect.poll(stored, WAIT).toEqual([]);
  });

  test('an evicted key leaves the index', async () => {
    await client.line('FT.CREATE i SCHEMA n NUMERIC');
    await fill(500);
    await client.line('CONFIG SET maxmemory 10000 maxmemory-policy allkeys-random');
    await expect.poll(() => client.line('DBSIZE'), WAIT).toBeLessThan(400);
    await client.line('CONFIG SET maxmemory 0');
    const counts = async () => [
      await client.line('DBSIZE'),
      await search('@n>0', 'LIMIT 0 0'),
      await infoOf('num_docs'),
    ];
    await expect.poll(async () => new Set((await counts()).flat()).size, WAIT).toBe(1);
  });

  test('a user needs the right to all keys with the prefixes', async () => {
    await client.last('FT.CREATE i PREFIX 1 app:doc: SCHEMA n NUMERIC|HSET app:doc:1 n 1');
    const as = async (keys: string, line: string) => {
      await client.line(`ACL SETUSER u reset on nopass +@search +select +multi +exec +eval ${keys}`);
      const user = await doors.single();
      return user.last(`AUTH u x|SELECT ${database}|${line}`);
    };
    for (const keys of ['~app:*', '%R~app:doc:*', '~a?p*'])
      expect(await as(keys, 'FT.SEARCH i * LIMIT 0 0')).toEqual([1]);
    for (const keys of ['~app:doc:1*', '~app:doc:', '%W~app:*', '~app:*:', '~app:doc[:*'])
      expect(await as(keys, 'FT.SEARCH i *'), keys).toMatch(/^-NOPERM/);
    for (const line of ['FT.INFO i', 'FT.DROPINDEX i', 'FT.CREATE j SCHEMA n NUMERIC'])
      expect(await as('~other:*', line)).toMatch(/^-NOPERM/);
    expect(await as('%R~*', 'FT.DROPINDEX i DD')).toMatch(/^-NOPERM .* write/);
    if (database === 0) return;
    expect(await as('~app:*', 'MULTI|FT.SEARCH i * LIMIT 0 0|EXEC')).toEqual([[1]]);
    expect(String(await as('~other:*', 'MULTI|FT.SEARCH i *|EXEC'))).toMatch(/^-NOPERM/);
    expect(await as('~other:*', "EVAL return(redis.call('FT.SEARCH','i','*')) 0")).toMatch(/NOPERM/);
  });
});

test('an index belongs to its database, and follows it through SWAPDB', async () => {
  await client.last('SELECT 1|FT.CREATE i SCHEMA n NUMERIC|HSET a n 1|HSET b n 2|MOVE b 2');
  expect(await client.line('FT.CREATE i SCHEMA x TAG')).toBe('-Index already exists');
  expect(await client.line('FT.DROPINDEX other')).toBe('-Unknown Index name');
  expect(await client.last('SELECT 2|FT._LIST')).toEqual([]);
  await client.last('COPY b c DB 1|SWAPDB 1 2');
  expect(await keysOf('@n:[1 2]')).toEqual(['a', 'c']);
});

test('a transaction or script in a database on one tablet finds its own writes', async () => {
  await client.last('SELECT 1|FT.CREATE i SCHEMA n NUMERIC');
  expect(await client.last('MULTI|HSET a n 1|FT.SEARCH i @n>0|FLUSHDB|FT.SEARCH i *|EXEC')).toEqual([
    1,
    [1, 'a', ['n', '1']],
    'OK',
    [0],
  ]);
  const script = "redis.call('HSET', 'b', 'n', 2) return redis.call('FT.SEARCH', 'i', '@n>1', 'NOCONTENT')";
  expect(await client.call('EVAL', script, 0)).toEqual([1, 'b']);
});

test('MODULE LIST names both modules', async () => {
  expect(((await client.line('MODULE LIST')) as Decoded[][]).map(([, name]) => name)).toEqual(['ReJSON', 'search']);
});

test('the cluster port searches all tablets', async () => {
  await client.last('FT.CREATE i SCHEMA n NUMERIC|HSET a n 1|HSET b n 2|HSET c n 3');
  expect(await (await doors.clustered(2)).line('FT.SEARCH i * NOCONTENT')).toEqual([3, 'a', 'b', 'c']);
});

test.for([
  ['L2', 'FLOAT32', blobOf([3, 4]), blobOf([1, 0]), '20'],
  ['IP', 'FLOAT64', Buffer.from(Float64Array.of(3, 4).buffer), Buffer.from(Float64Array.of(1, 0).buffer), '-2'],
  ['COSINE', 'INT8', Buffer.of(0xfd, 4), Buffer.of(0, 2), '0.20000000298'],
  ['L2', 'UINT8', Buffer.of(0xfd, 4), Buffer.of(0xff, 4), '4'],
  ['L2', 'FLOAT16', Buffer.of(0, 0x3e, 0, 0xc0), Buffer.alloc(4), '6.25'],
  ['L2', 'BFLOAT16', Buffer.of(0xc0, 0x3f, 0, 0xc0), Buffer.alloc(4), '6.25'],
] as const)('the distance by %s between vectors of %s', async ([metric, type, vector, target, distance]) => {
  await client.line(`FT.CREATE i SCHEMA v VECTOR HNSW 8 TYPE ${type} DIM 2 DISTANCE_METRIC ${metric} M 8`);
  await client.call('HSET', 'a', 'v', vector);
  const options = 'RETURN 1 d DIALECT 2 PARAMS 4 k 3 b';
  for (const query of [
    '*=>[KNN $k @v $b EF_RUNTIME 9 AS d]',
    '@v:[VECTOR_RANGE 50 $b]=>{$YIELD_DISTANCE_AS: d; $EPSILON: 0.1}',
  ])
    expect(await search(query, options, target)).toEqual([1, 'a', ['d', distance]]);
});

test('a query names several distances', async () => {
  const shape = 'VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2';
  await client.line(`FT.CREATE i SCHEMA v ${shape} w ${shape}`);
  for (const [key, v, w] of [
    ['a', 1, 3],
    ['b', 2, 1],
    ['c', 0, 9],
  ] as const)
    await client.call('HSET', key, 'v', blobOf([v]), 'w', blobOf([w]));
  const range = (field: string, name: string) => `@${field}:[VECTOR_RANGE 10 $b]=>{$YIELD_DISTANCE_AS: ${name}}`;
  const both = `${range('v', 'x')} ${range('w', 'y')}`;
  const run = (query: string, options: string, command = 'FT.SEARCH') =>
    client.call(command, 'i', query, ...`${options} DIALECT 2 PARAMS 2 b`.split(' '), blobOf([0]));
  const [a, b] = [
    ['x', '1', 'y', '9'],
    ['x', '4', 'y', '1'],
  ];
  expect(await run(both, 'SORTBY y RETURN 2 x y')).toEqual([2, 'b', b, 'a', a]);
  expect(await run(`(${range('v', 'x')})=>[KNN 2 @w $b AS y]`, 'SORTBY x RETURN 2 x y')).toEqual([2, 'a', a, 'b', b]);
  expect(await run(both, 'APPLY @x+@y AS z SORTBY 1 @z MAX 1', 'FT.AGGREGATE')).toEqual([2, [...b, 'z', '5']]);
  expect(await run(`${both} ${range('w', 'x')}`, 'NOCONTENT')).toMatch(/^-ERR Property `x` specified more than once/);
});

test('GEOFILTER and FILTER narrow a search', async () => {
  await client.last('FT.CREATE i SCHEMA p GEO n NUMERIC t TEXT|HSET a p 25,65 n 1 t x|HSET b p 25,65.01 n 2 t y');
  await client.line('HSET c p 3,4 n 3 t x');
  const near = 'NOCONTENT GEOFILTER p 25 65 5 km';
  expect(await search('*', near)).toEqual([2, 'a', 'b']);
  expect(await search('x', near)).toEqual([1, 'a']);
  expect(await search('*', `${near} FILTER n (1 +inf`)).toEqual([1, 'b']);
  for (const wrong of ['p 25 65 5', 'p 25 65 5 parsec', 'p 25 95 5 km', 'p 25 65] 5 km', 'n 25 65 5 km DIALECT 2'])
    expect(await search('*', `GEOFILTER ${wrong}`), wrong).toMatch(/^-ERR /);
});

test('a word that has the term of a stem is not counted for that stem', async () => {
  await client.last('FT.CREATE i SCHEMA t TEXT|HSET stemmed t running');
  await client.call('HSET', 'odd', 't', 'dog \\\x02run');
  expect(await search('run', 'LIMIT 0 0')).toEqual([1]);
  expect(await search('run|cat', 'LIMIT 0 0')).toEqual([1]);
  expect(await search('run|dog', 'LIMIT 0 0')).toEqual([2]);
  expect([await keysOf('run'), await keysOf('\\\x02run')]).toEqual([['stemmed'], ['odd']]);
  await client.line('DEL odd');
  expect(await search('*', 'LIMIT 0 0')).toEqual([1]);
});

test('a document with too many words for the index is found all the same', async () => {
  await client.last('FT.CREATE i SCHEMA t TEXT|HSET small t w7');
  await client.call('HSET', 'large', 't', Array.from({ length: TERMS_MAX + 1 }, (_, at) => `w${at}`).join(' '));
  expect(await search('w7|w8', 'LIMIT 0 0')).toEqual([2]);
  expect([await keysOf('w7'), await keysOf('w4999*'), await keysOf('absent')]).toEqual([
    ['small', 'large'],
    ['large'],
    [],
  ]);
  expect(stored().length).toBeLessThan(20);
});

test('tags and words that differ only far from their start, or in bytes that are no text, stay apart', async () => {
  await client.line('FT.CREATE i SCHEMA g TAG');
  const tags = [`${'x'.repeat(3_000)}a`, `${'x'.repeat(3_000)}b`, 'a\0b', 'a\x01b', '\xfe', '\xff'];
  for (const [at, tag] of tags.entries()) await client.call('HSET', `k${at}`, 'g', tag);
  for (const [at, tag] of tags.entries())
    expect(await client.call('FT.SEARCH', 'i', '@g:{$t}', 'NOCONTENT', 'PARAMS', 2, 't', tag)).toEqual([1, `k${at}`]);
});

test.for([
  ['FT.HYBRID i *', 'FT.HYBRID'],
  ['FT.SEARCH i * EXPLAINSCORE', 'EXPLAINSCORE'],
  ['FT.SEARCH i dog SCORER HAMMING', 'HAMMING'],
  ['FT.SEARCH i dog=>{$slop:2}', 'slop'],
  ['FT.CREATE j FILTER x SCHEMA t TEXT', 'FILTER'],
  ['FT.CREATE j LANGUAGE finnish SCHEMA t TEXT', 'finnish'],
  ['FT.CREATE j SCHEMA s GEOSHAPE', 'GEOSHAPE'],
] as const)('%s is refused by name', async ([line, name]) => {
  expect(await client.last(`FT.CREATE i SCHEMA t TEXT|${line}`)).toMatch(
    new RegExp(`^-ERR .*${name}.* is not supported`),
  );
});

test('SORTABLE implies UNF in a JSON document, and where case cannot be ignored', async () => {
  await client.line('FT.CREATE i SCHEMA a TEXT SORTABLE b NUMERIC SORTABLE c TAG CASESENSITIVE SORTABLE d NUMERIC');
  const lastFlags = ((await infoOf('attributes')) as Decoded[][]).map((field) => field.at(-1));
  expect(lastFlags).toEqual(['SORTABLE', 'UNF', 'UNF', 'NUMERIC']);
  await client.last('FT.DROPINDEX i|FT.CREATE i ON JSON SCHEMA $.a AS a TEXT SORTABLE');
  await client.last('JSON.SET small $ {"a":"a"}|JSON.SET capital $ {"a":"B"}');
  expect(await search('*', 'SORTBY a NOCONTENT')).toEqual([2, 'capital', 'small']);
});

describe('boosts and quotes', () => {
  beforeEach(async () => {
    await client.line('FT.CREATE i SCHEMA t TEXT kind TAG offer TAG n NUMERIC');
    await client.last('HSET a t red,wool kind fruit offer no n 1|HSET b t wool,red kind fruit offer yes n 2');
    await client.line('HSET c t red,silk kind nut offer no n 3');
  });

  test('a tag scores where the query has ~ or a weight on one', async () => {
    expect(await keysOf('@kind:{fruit} ~@offer:{yes}')).toEqual(['b', 'a']);
    expect(await keysOf('@kind:{fruit} ~@offer:{y*}')).toEqual(['b', 'a']);
    expect(await keysOf('(@offer:{yes})=>{$weight:10} | (@offer:{no})=>{$weight:0.1}')).toEqual(['b', 'a', 'c']);
    expect(await keysOf('(@kind:{fruit})=>{$weight:0.1} | @kind:{nut}')).toEqual(['c', 'a', 'b']);
    expect(await keysOf('red ~@kind:{nut}')).toEqual(['c', 'a', 'b']);
  });

  test('a second weight on one condition replaces the first', async () => {
    const scores = (query: string) => search(query, 'NOCONTENT WITHSCORES DIALECT 2');
    expect(await scores('@t:(silk=>{$weight:2}) => {$weight:3}')).toEqual(await scores('silk=>{$weight:3}'));
  });

  test('single quotes make a phrase from dialect 2 on, and a lone one is a space', async () => {
    expect(await keysOf("'wool red'")).toEqual(['b']);
    expect(await keysOf("@t:'red wool' | 'red silk'")).toEqual(['c', 'a']);
    expect(await keysOf("wool' red")).toEqual(['a', 'b']);
    expect(await search("'wool red'", 'NOCONTENT')).toEqual([2, 'a', 'b']);
  });

  test.for([
    ['~@n:[2 2]', 'without words or tags'],
    ['red (-@kind:{nut})=>{$weight:2}', 'without words or tags'],
    ['"woo"*', 'a star beside a quoted text'],
    ["*'ool'", 'a star beside a quoted text'],
    ['w"w?ol"', 'the wildcard query'],
  ] as const)('%s is refused', async ([query, reason]) => {
    expect(await search(query, 'DIALECT 2')).toContain(reason);
  });

  test('apostrophes separate words', async () => {
    await client.call('HSET', 'd', 't', "John's dog isn't here", 'kind', "it's");
    for (const query of ["isn't John's", "John's | Mary's", `@t:(John's) @kind:{"it's"}`])
      expect(await search(query, 'NOCONTENT DIALECT 2'), query).toEqual([1, 'd']);
  });

  test('a boost is no obstacle where nothing is scored', async () => {
    for (const query of ['red ~@n:[2 2]', 'red ~@offer:{yes}']) {
      const reply = await client.call('FT.AGGREGATE', 'i', query, ...'GROUPBY 0 REDUCE COUNT 0 AS all'.split(' '));
      expect.soft(reply, query).toEqual([1, ['all', '3']]);
    }
    await client.line('FT.CREATE v PREFIX 1 v: SCHEMA v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2');
    await client.call('HSET', 'v:1', 'v', blobOf([1]));
    const nearest = ['FT.SEARCH', 'v', '*=>[KNN 1 @v $b]=>{$weight:2}', 'PARAMS', 2, 'b', blobOf([1]), 'DIALECT', 2];
    expect.soft(await client.call(...nearest, 'NOCONTENT')).toEqual([1, 'v:1']);
    expect(await client.call(...nearest, 'WITHSCORES')).toContain('$weight');
  });

  test('an optional condition leaves out no match', async () => {
    expect(await keysOf('@kind:{fruit} ~wool')).toEqual(['a', 'b']);
    expect(await search('~@offer:{yes} ~@n:[1 1]', 'SORTBY n NOCONTENT DIALECT 2')).toEqual([3, 'a', 'b', 'c']);
  });
});
