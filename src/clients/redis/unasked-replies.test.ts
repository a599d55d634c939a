import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { expect, test } from 'vitest';
import { RespConnection } from './resp-connection.ts';

test('a command behind a reply that nobody asked for is still answered', async () => {
  const socket = new Duplex({ read: () => undefined, write: (_bytes, _encoding, done) => done() });
  const connection = new RespConnection('', 0, { socket: socket as Socket });
  socket.emit('data', Buffer.from('*1\r\n+message\r\n'));
  const reply = connection.send('PING');
  socket.emit('data', Buffer.from('+PONG\r\n'));
  connection.close();
  expect(await Promise.race([reply, 'unanswered'])).toBe('PONG');
});
