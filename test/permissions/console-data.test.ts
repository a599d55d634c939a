/** What the console's data page is told, through real doors. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Query } from '../../src/admin/console-api.ts';
import { newRole } from '../../src/cluster/access/role.ts';
import type { ConsoleNode } from '../../src/console-api/console-node.ts';
import { DoorQueries } from '../../src/console-api/query/door-queries.ts';
import type { CqlDoor } from '../../src/doors/cql/door.ts';
import type { RedisDoor } from '../../src/doors/redis/door.ts';
import { openCql, openRedis } from '../pre-auth/doors.test-support.ts';
import { withUsers } from '../pre-auth/users.test-support.ts';

let doors: [RedisDoor, CqlDoor];
let queries: DoorQueries;

beforeAll(async () => {
  const redis = { noPassword: false, rules: ['~app:*', 'db=2', '+@all'] };
  const users = await withUsers('secret', [newRole('anna', { login: true, redis })]);
  doors = [await openRedis(users), await openCql(users)];
  await Promise.all(doors.map((door) => door.whenServing()));
  const node = { doors, cluster: { access: users.access }, onlyReadsRedis: () => true };
  queries = new DoorQueries(node as unknown as ConsoleNode);
});
afterAll(() => Promise.all(doors.map((door) => door.stop())));

const ask = (user: string, query: Query) => queries.run(query.words ? 'redis' : 'cql', query, user, '127.0.0.1');

test('a user is shown its own keys, in its own database', async () => {
  for (const database of ['0', '2'])
    for (const key of ['app:1', 'secret']) await ask('admin', { database, words: ['SET', key, '1'], write: true });
  const words = ['SCAN', '0'];
  expect(await ask('anna', { database: '2', words })).toEqual({ value: ['0', ['app:1']] });
  for (const database of ['0', '1'])
    expect(await ask('anna', { database, words })).toEqual({ error: expect.stringContaining('may select only 2') });
});

test('the list of CQL tables has those that the user may read', async () => {
  for (const text of [
    "CREATE KEYSPACE shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    ...['carts', 'orders', 'wages'].map((name) => `CREATE TABLE shop.${name} (id int PRIMARY KEY)`),
    'GRANT SELECT ON shop.carts TO anna',
    'GRANT MODIFY ON shop.orders TO anna',
  ])
    expect(await ask('admin', { text, write: true })).not.toHaveProperty('error');
  const text = "SELECT keyspace_name, table_name FROM system_schema.tables WHERE keyspace_name = 'shop'";
  expect(await ask('anna', { text, onlyReadable: true })).toMatchObject({ rows: [['shop', 'carts']] });
  expect(await ask('admin', { text, onlyReadable: true })).toHaveProperty('rows.length', 3);
});
