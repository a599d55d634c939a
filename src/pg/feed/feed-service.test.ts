import { expect, test } from 'vitest';
import { FeedService } from './feed-service.ts';

function subscriptionsWithoutPrimary(record: object | null) {
  const groups = { all: [{ record, view: () => ({ primary: 0 }) }] };
  return new FeedService({} as never, groups as never, () => null).handlers['sql-subscriptions']({}, Buffer.alloc(0));
}

test('a group that fails over may have subscriptions, and a cluster without SQL has none', async () => {
  await expect(subscriptionsWithoutPrimary({ phase: 'recruiting' })).rejects.toMatchObject({ code: 'UNAVAILABLE' });
  expect(await subscriptionsWithoutPrimary(null)).toEqual({ result: [] });
});
