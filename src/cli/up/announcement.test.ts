import { expect, test } from 'vitest';
import { NO_PORTS } from '../../base/ports.ts';
import { announcement } from './announcement.ts';

const ports = { ...NO_PORTS, redis: 6_379, cql: 9_042, admin: 7_070 };
const CLUSTER = {
  addresses: [{ name: 'node-1', host: '127.0.0.1', ports }],
  hasUsers: true,
  authority: null,
  account: null,
};

test('a script gets the ready line first; a person gets the same lines after a command for each open door', () => {
  const piped = announcement(CLUSTER, false);
  expect(piped).toEqual([
    'ready 1 node redis=127.0.0.1:6379 cql=127.0.0.1:9042 admin=http://127.0.0.1:7070',
    'users folkmoot, cassandra, postgres: the password is the name; Redis clients need none',
    'console http://127.0.0.1:7070/',
  ]);
  const shown = announcement(CLUSTER, true);
  expect(shown).toEqual(expect.arrayContaining(piped));
  expect(shown.slice(2, 5)).toEqual([
    '  redis-cli -c -h 127.0.0.1 -p 6379',
    '  cqlsh -u cassandra -p cassandra 127.0.0.1 9042',
    '',
  ]);
  expect(announcement({ ...CLUSTER, authority: '/my data/ca.crt' }, true)[2]).toContain("--cacert '/my data/ca.crt'");
});
