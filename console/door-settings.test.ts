import { expect, test } from 'vitest';
import { CLUSTER_SETTINGS } from '../src/doors/redis/server/setting-names.ts';
import { REDIS_SETTINGS } from './door-settings.ts';

test('the console offers each setting that the Redis door keeps for the whole cluster', () => {
  expect(REDIS_SETTINGS.toSorted()).toEqual(CLUSTER_SETTINGS.toSorted());
});
