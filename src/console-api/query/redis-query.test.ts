import type { Socket } from 'node:net';
import { expect, test } from 'vitest';
import type { ConsoleNode } from '../console-node.ts';
import { DoorQueries } from './door-queries.ts';

const LONG = `$5000000\r\n${'x'.repeat(5_000_000)}\r\n`;

function run(reply: string) {
  const connect = (socket: Socket) => socket.once('data', () => socket.end(reply));
  const node = { doors: [{ name: 'redis', state: 'serving', connect }], onlyReadsRedis: () => true };
  return new DoorQueries(node as unknown as ConsoleNode).run('redis', { words: ['LRANGE', 'l', '0', '-1'] }, '', '');
}

test.each([
  ['one list', `*200001\r\n${LONG}${':1\r\n'.repeat(200_000)}`],
  ['nested lists', `*3\r\n${LONG}${`*90000\r\n${':1\r\n'.repeat(90_000)}`.repeat(2)}`],
])('a long reply with very many elements in %s is refused', async (_name, reply) => {
  expect(
    await run(reply).then(
      () => 'taken',
      ({ code }) => code,
    ),
  ).toBe('TOO_LARGE');
});

test('a long reply with few elements is taken', async () => {
  expect(await run(`*2\r\n${LONG}:1\r\n`)).toMatchObject({ value: [{ length: 5_000_000 }, 1] });
});
