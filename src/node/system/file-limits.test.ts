import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { fileShares } from './file-limits.ts';

const GIB = 1024 ** 3;

test('with the limit of the systemd unit, all files of a terabyte stay open beside all clients', () => {
  const limit = Number(/^LimitNOFILE=(\d+)/m.exec(readFileSync('deploy/systemd/folkmoot.service', 'utf8'))?.[1]);
  const { clients, store } = fileShares(limit, 10_000, 16 * GIB);
  expect(store).toBeGreaterThan(65_000);
  expect(clients).toBeGreaterThan(3 * 10_000);
  expect(clients + store).toBe(limit - 256);
});

test.each([
  [600, 10_000, 16, 300, 256],
  [20_000, 10_000, 16, 19_488, 256],
  [65_536, 60_000, 16, 65_024, 256],
  [1_048_576, 10_000, 1, 1_039_872, 8_448],
])(
  'of %i files, with %i clients a door and %i GiB, clients get %i and the store %i',
  (limit, most, gib, clients, store) => {
    expect(fileShares(limit, most, gib * GIB)).toEqual({ clients, store });
  },
);
