import type { Socket } from 'node:net';
import { expect, test } from 'vitest';
import { MessageReader, messageOf } from '../../pg/server/wire-messages.ts';
import type { ConsoleNode } from '../console-node.ts';
import { DoorQueries } from './door-queries.ts';

const READY = messageOf('Z', Buffer.from('I'));

/** A statement of 5,000 rows, of which the door makes as many as Execute asks for. */
async function run(write: boolean, row_bytes: number) {
  const head = Buffer.from([0, 1, 0, 0, 0, 0]);
  head.writeInt32BE(row_bytes, 2);
  const row = messageOf('D', head, Buffer.alloc(row_bytes, 'x'));
  let made = 0;
  const connect = (socket: Socket) =>
    socket.once('data', () => {
      socket.write(READY);
      socket.on('data', (chunk: Buffer) => {
        for (const { type, body } of new MessageReader().read(chunk)) {
          if (type === 'Q' || type === 'S') socket.write(READY);
          if (type !== 'E') continue;
          for (; made < (body.readInt32BE(1) || 5_000); made++) socket.write(row);
          socket.write(made < 5_000 ? messageOf('s') : messageOf('C', Buffer.from('SELECT 5000\0')));
        }
      });
    });
  const queries = new DoorQueries({
    doors: [{ name: 'postgres', state: 'serving', connect }],
  } as unknown as ConsoleNode);
  const result = await queries.run('postgres', { text: 'SELECT f(id) FROM t', rows: 10, write }, '', '');
  return 'rows' in result ? { made, shown: result.rows.length, hasMore: result.hasMore } : result;
}

test('a statement that may change something runs to its end, however much it returns', async () => {
  expect(await run(true, 1_000)).toEqual({ made: 5_000, shown: 10, hasMore: true });
});

test('a read stops one row after those that are shown', async () => {
  expect(await run(false, 1_000)).toEqual({ made: 11, shown: 10, hasMore: true });
});

test('the rows that are shown are bounded', async () => {
  await expect(run(true, 500_000)).rejects.toMatchObject({ code: 'TOO_LARGE' });
});
