import { expect, onTestFinished, test } from 'vitest';
import { startDoors } from '../../doors/redis/door.test-support.ts';
import { createCommand, searchIndexesOf } from './search-indexes.ts';
import { parseRedisUrl, RedisServer } from './server.ts';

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

test('an index that the user may not read is named', async () => {
  const doors = await startDoors();
  onTestFinished(() => doors.stop());
  const client = await doors.single();
  await client.last('FT.CREATE a PREFIX 1 a: SCHEMA n NUMERIC|FT.CREATE b PREFIX 1 b: SCHEMA n NUMERIC');
  await client.line('ACL SETUSER u on >secret +@all ~a:*');
  const server = new RedisServer(parseRedisUrl(`redis://u:secret@127.0.0.1:${client.socket.remotePort}`, 0));
  onTestFinished(() => server.close());
  const warnings: string[] = [];
  const indexes = await searchIndexesOf(server, (line) => warnings.push(line));
  expect(indexes.map(({ command }) => command[1])).toEqual(['a']);
  expect(warnings).toEqual([expect.stringContaining('the search index "b" cannot be copied: NOPERM')]);
});
