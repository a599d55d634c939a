import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { MUTATIONS } from './mutation-list.ts';

// The mutations run only for a release, by when nobody remembers the change that an edit no longer fits.
test('every planted mistake still fits its source exactly once', () => {
  const stale = MUTATIONS.filter(({ edits }) =>
    edits.some(({ file, find }) => readFileSync(file, 'utf8').split(find).length !== 2),
  );
  expect(stale.map(({ name }) => name)).toEqual([]);
});
