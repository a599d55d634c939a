import { expect, onTestFinished, test } from 'vitest';
import { RespError } from '../../clients/redis/resp-connection.ts';
import { startDoors } from '../../doors/redis/door.test-support.ts';
import { compareCounts, createCommand, describeIndex, omissionsOf, searchIndexesOf } from './search-indexes.ts';
import { parseRedisUrl, RedisServer } from './server.ts';
import { Source } from './source.ts';
import { Transfer } from './transfer.ts';

test('FT.INFO gives the command back, with its flags in the order that Redis needs', () => {
  const field = (text: string) => ['identifier', 'f', 'attribute', 'a', 'type', ...text.split(' ')];
  const info = [
    ...['index_definition', ['key_type', 'JSON', 'prefixes', ['p:', 'q:'], 'filter', '@a>1']],
    ...[
      'attributes',
      [field('TAG SEPARATOR  CASESENSITIVE SORTABLE UNF INDEXMISSING'), field('TEXT WEIGHT 2 UNF SORTABLE')],
    ],
    ...['stopwords_list', []],
  ];
  expect(createCommand('i', info).join(' ')).toBe(
    'FT.CREATE i ON JSON FILTER @a>1 PREFIX 2 p: q: STOPWORDS 0 SCHEMA f AS a TAG CASESENSITIVE INDEXMISSING SORTABLE f AS a TEXT WEIGHT 2 SORTABLE UNF',
  );
});

test('an index that the user may not ask about is named', async () => {
  const doors = await startDoors();
  onTestFinished(() => doors.stop());
  const client = await doors.single();
  await client.last('FT.CREATE a PREFIX 1 a: SCHEMA n NUMERIC|FT.CREATE b PREFIX 1 b: SCHEMA n NUMERIC');
  await client.line('ACL SETUSER u on >secret +@all -ft.info ~a:*');
  const server = new RedisServer(parseRedisUrl(`redis://u:secret@127.0.0.1:${client.socket.remotePort}`, 0));
  onTestFinished(() => server.close());
  const warnings: string[] = [];
  const indexes = await searchIndexesOf(server, (line) => warnings.push(line));
  expect(indexes).toEqual([]);
  expect(warnings).toEqual([expect.stringContaining('the search index "a" cannot be copied: NOPERM')]);
});

test('every option that changes an answer is passed on, and what the source keeps apart or hides is named', () => {
  const definition = 'key_type HASH language_field lang score_field __score payload_field p indexes_all false'.split(
    ' ',
  );
  const attributes = ['identifier t attribute t type TEXT'.split(' ')];
  const info = ['index_options', ['NOFREQS'], 'index_definition', definition, 'attributes', attributes];
  const unknown = new RespError('ERR unknown command');
  const index = describeIndex('i', [info, unknown, ['car', ['group']]], false);
  expect(index.command.join(' ')).toBe('FT.CREATE i ON HASH LANGUAGE_FIELD lang PREFIX 0 NOFREQS SCHEMA t AS t TEXT');
  expect(omissionsOf(index)).toEqual([
    { isLoss: true, text: 'the synonyms of the search index "i"' },
    { isLoss: false, text: expect.stringContaining('"i" has aliases or PHONETIC fields') },
  ]);
  expect(omissionsOf(describeIndex('i', [info, unknown, unknown], true))).toEqual([]);
});

test('a key that neither side can index does not turn an expired one into a loss', () => {
  const info = (documents: number) => ['num_docs', documents, 'hash_indexing_failures', 1];
  expect(compareCounts(describeIndex('i', [info(5)], false), info(4))).toMatchObject([{ isLoss: false }]);
});

test('the cutover copies aliases, and fails if the target cannot index a document of the source', async () => {
  const doors = await startDoors();
  onTestFinished(() => doors.stop());
  const client = await doors.single();
  const address = (database: number) => parseRedisUrl(`redis://127.0.0.1:${client.socket.remotePort}/${database}`, 0);
  const [source, target] = [new Source(address(1), {}), new RedisServer(address(2))];
  onTestFinished(() => source.close());
  onTestFinished(() => target.close());
  const lines: string[] = [];
  const transfer = new Transfer(source, target, (line) => lines.push(line));
  await source.discover();
  await client.last('SELECT 1|FT.CREATE i NOHL SCHEMA n NUMERIC|FT.ALIASADD old i');
  await transfer.prepareIndexes();
  await client.last('FT.ALIASDEL old|FT.ALIASADD new i|HSET a n 1|SELECT 2|HSET a n unfit');
  expect(await transfer.afterKeys()).toBe(false);
  expect(await client.last('HSET a n 1|HSET b n 1|FT.ALIASLIST i')).toEqual(['new']);
  expect(await transfer.afterKeys()).toBe(true);
  expect(lines).toEqual([
    'left out: the search index "i" has 1 documents in the source and 0 in the target, which cannot index the values of 1 keys',
    'warning: the search index "i" has 1 documents in the source and 2 in the target',
  ]);
});
