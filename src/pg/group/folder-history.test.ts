import { expect, test } from 'vitest';
import { NEW_MEMBER } from './durable-state.ts';
import { withHistory } from './folder-history.ts';

test('a clone of a rolled-back folder is outdated when it is rolled back itself, at the same generation', () => {
  const found = withHistory(NEW_MEMBER, { clusterId: 'a', origin: 'a', rolledBack: 1 }, false);
  expect(found.isOutdated).toBe(true);
  const cloned = withHistory(found, { clusterId: 'b', origin: 'a', rolledBack: 0 }, true);
  expect(cloned.isOutdated).toBe(false);
  expect(withHistory(cloned, { clusterId: 'b', origin: 'b', rolledBack: 1 }, false).isOutdated).toBe(true);
});
