/** Short statements that would take time or memory exponential in their length. Unmended, each of them hangs. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { startDoor, type TestDoor } from './test-door.test-support.ts';
import type { WireClient } from './wire-client.test-support.ts';

const nested = (before: string, inner: string, after: string): string => before.repeat(50) + inner + after.repeat(50);

let door: TestDoor;
let client: WireClient;
const last = async (text: string): Promise<string | undefined> => (await client.query(text)).at(-1);

beforeAll(async () => {
  door = await startDoor(1);
  client = await door.connect();
  await last("CREATE KEYSPACE work WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
  await last('USE work');
  await last(`CREATE TABLE t (p int PRIMARY KEY, d decimal, m ${nested('frozen<map<', 'int', ', int>>')})`);
  await last(`INSERT INTO t (p, d, m) VALUES (1, 1e190000, ${nested('{', '1', ': 1}')})`);
});
afterAll(() => door.stop());

it.each([
  ['a long sum', nested('', 'p', ' + p'), '= 51'],
  ['nested overloads', nested('abs(', 'p', ')'), '= 1'],
  ['nested maps', nested('{p: ', 'p', '}'), 'Cannot infer type'],
  ['JSON of JSON', nested('toJson(', "(text) 'a'", ')'), 'nested at most'],
  ['JSON of keys in keys', 'toJson(m)', 'nested at most'],
  ['huge numbers', Array(3_000).fill('d + p').join(), 'Arithmetic ran longer'],
])('%s', async (_what, selection, answer) => {
  expect(await last(`SELECT ${selection} FROM t`)).toContain(answer);
});

it('types that multiply their fields are refused, also when an inner one grows', async () => {
  const create = (name: string, inner: string) =>
    last(`CREATE TYPE ${name} (${Array.from({ length: 40 }, (_, n) => `f${n} frozen<${inner}>`)})`);
  await last('CREATE TYPE a (x int)');
  await create('b', 'a');
  expect(await create('c', 'b')).toContain('CREATED');
  expect(await create('d', 'c')).toContain('Type d would have more than');
  expect(await last('ALTER TYPE a ADD y int')).toContain('Type c would have more than');
});
