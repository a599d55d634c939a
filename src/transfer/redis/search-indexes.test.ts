import { expect, test } from 'vitest';
import { createCommand } from './search-indexes.ts';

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
