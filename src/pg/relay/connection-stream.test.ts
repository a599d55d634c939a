import { once } from 'node:events';
import { expect, test } from 'vitest';
import type { Connection } from '../../base/network.ts';
import { ConnectionStream } from './connection-stream.ts';

test('what a connection delivers while it is resumed comes after what the stream has queued', async () => {
  const held: Buffer[] = [];
  const connection = {
    pause: () => undefined,
    resume() {
      for (const chunk of held.splice(0)) connection.onData(chunk);
    },
  } as unknown as Connection;
  const stream = new ConnectionStream(connection);
  const heard: string[] = [];
  stream.on('data', (chunk: Buffer) => heard.push(chunk.toString('latin1', 0, 1)));
  await once(stream, 'resume');
  stream.pause();
  connection.onData(Buffer.alloc(stream.readableHighWaterMark, 'a'));
  held.push(Buffer.from('b'), Buffer.from('c'));
  stream.resume();
  await expect.poll(() => heard).toHaveLength(3);
  expect(heard).toEqual(['a', 'b', 'c']);
});
