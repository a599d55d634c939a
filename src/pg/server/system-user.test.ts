import { expect, test } from 'vitest';
import { defaultAccount } from './system-user.ts';

test.each([
  ['is taken for new data', '/no/such/folder', 'daemon', 'daemon'],
  ['is taken for data that it owns', '/', 'root', 'root'],
  ['is not taken for the data of another', '/', 'daemon', 'nobody'],
  ['may be missing', '/no/such/folder', 'no-such-account', 'nobody'],
])("PostgreSQL's own account %s", async (_what, data, own, expected) => {
  expect(await defaultAccount(data, own)).toBe(expected);
});
