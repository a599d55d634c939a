import { expect, test } from 'vitest';
import { linesOf } from './key-tree.ts';

function drawn(keys: string[], opened: Record<string, number> = {}): string[] {
  return linesOf(keys, new Map(Object.entries(opened))).map(
    (line) => `${' '.repeat(line.depth)}${line.name}${line.kind === 'key' ? '' : ` (${line.kind} of ${line.count})`}`,
  );
}

test('folders come first, are closed, and hold at least two keys', () => {
  const keys = ['a', 'user:1', 'user:2', 'app:v1:x', 'app:v1:y', 'alone:1'];
  expect(drawn(keys)).toEqual(['app:v1: (folder of 2)', 'user: (folder of 2)', 'a', 'alone:1']);
});

test('every key has a line, also one that is named as a folder, or empty', () => {
  const keys = ['', 'u', 'u:', 'u:10', 'u:2', 'u::a', 'u::b'];
  const lines = linesOf(keys, new Map(Object.entries({ 'u:': 9, 'u::': 9 })));
  const paths = lines.filter(({ kind }) => kind === 'key').map(({ path }) => path);
  expect(paths).toEqual(['u::a', 'u::b', 'u:', 'u:2', 'u:10', '', 'u']);
});

test('a large folder says how many entries it has not shown', () => {
  expect(drawn(['u:1', 'u:2', 'u:3'], { 'u:': 1 })).toEqual(['u: (folder of 3)', ' 1', '  (rest of 2)']);
});
