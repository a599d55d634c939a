import { expect, test } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { TestClock } from '../../base/test-clock.test-support.ts';
import { READ_PATIENCE_MS } from '../../storage/failed-reads.ts';
import type { OpenedStorage } from './cluster-options.ts';
import { openWhenReadable } from './open-storage.ts';

test('a read that fails after a long conversion is waited for like any other', async () => {
  const clock = new TestClock();
  const storage = {} as OpenedStorage;
  let attempts = 0;
  const opened = openWhenReadable({
    clock,
    logger: silentLogger,
    clusterId: 'cluster',
    others: [],
    members: [],
    machineOf: (node) => node,
    ask: async () => null,
    isStopped: () => false,
    openStorage: async () => {
      if (++attempts > 1) return storage;
      clock.monotonicOffset_ms += 2 * READ_PATIENCE_MS;
      throw Object.assign(new Error('EIO: read'), { code: 'EIO' });
    },
  });
  expect(await opened).toBe(storage);
});
