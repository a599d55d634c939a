/** Requests as long as clients make them: what is passed as arguments of a call ends the process from some 120,000 on. */
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { startDoors, type TestDoors } from './door.test-support.ts';
import { type Decoded, decode, encode, type RawClient } from './raw-client.test-support.ts';

const MANY = 130_000;
const many = (make: (index: number) => string): string[] => Array.from({ length: MANY }, (_, index) => make(index));

async function send(client: RawClient, args: readonly string[]): Promise<Decoded> {
  client.write(encode(args));
  return decode(await client.next());
}

describe('requests with very many arguments', () => {
  let doors: TestDoors;
  let client: RawClient;
  let other: RawClient;

  beforeEach(async () => {
    doors = await startDoors(3);
    client = await doors.single(1);
    other = await doors.single(2);
  });
  afterEach(() => doors.stop());

  test.each([1, 2])(
    'a transaction of one long command, and one of very many (node %i)',
    async (node) => {
      const connection = await doors.single(node);
      await connection.line('MULTI');
      await send(connection, ['EXISTS', ...many((index) => `{k}${index}`)]);
      expect(await connection.line('EXEC')).toEqual([0]);
      const reads = Buffer.concat(Array.from({ length: 66_000 }, () => encode(['GET', 'k'])));
      connection.write(Buffer.concat([encode(['MULTI']), reads, encode(['CLIENT', 'REPLY', 'ON'])]));
      for (let index = 0; index < 66_002; index += 1) await connection.next();
      expect(await connection.line('EXEC')).toHaveLength(66_001);
    },
    60_000,
  );

  test('a command of more than a million arguments', async () => {
    await client.line('SADD s m');
    client.write(`*1100002\r\n$4\r\nSREM\r\n$1\r\ns\r\n${'$1\r\nm\r\n'.repeat(1_100_000)}`);
    expect(decode(await client.next())).toBe(1);
  });

  test('a command that is split over tablets', async () => {
    await client.line('SET a 1');
    expect(await send(client, ['DEL', 'a', ...many((index) => `{b}${index}`)])).toBe(1);
  }, 60_000);

  test('WATCH of very many keys, and of one key again and again', async () => {
    expect(await send(client, ['WATCH', ...many((index) => `{w}${index}`)])).toBe('OK');
    await client.line('MULTI');
    await client.line('SET {w}1 1');
    expect(await client.line('EXEC')).toEqual(['OK']);
    for (let index = 0; index < 3; index += 1) await client.line('WATCH k l{k}');
    expect(await client.line('CLIENT INFO')).toContain(' watch=2 ');
  }, 60_000);

  test('a key that was changed between two WATCHes has changed', async () => {
    await client.line('WATCH k');
    await other.line('SET k 1');
    await client.line('WATCH k');
    await client.line('MULTI');
    await client.line('GET k');
    expect(await client.line('EXEC')).toBeNull();
  });
});
