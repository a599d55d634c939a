import { type AddressInfo, createServer, type Server } from 'node:net';
import { afterEach, expect, test } from 'vitest';
import { readBack, redisReader } from './read-back.ts';
import type { Write } from './write-load.ts';

const servers: Server[] = [];

/** A server that answers whole reads with what `answer` returns. */
async function serve(answer: (text: string) => string): Promise<{ host: string; port: number }> {
  const server = createServer((socket) => {
    socket.on('error', () => undefined);
    socket.setEncoding('utf8').on('data', (text: string) => socket.write(answer(text)));
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  servers.push(server);
  return { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
}

async function lostAt(endpoint: { host: string; port: number }, values: Record<string, string>): Promise<string[]> {
  const writes = Object.entries(values).map(([key, value]) => ({ key, value, outcome: 'acknowledged' }) as Write);
  return (await readBack(writes, redisReader(endpoint, 15_000))).lost.map(({ key }) => key);
}

afterEach(() => {
  for (const server of servers.splice(0)) server.close();
});

test('reading back tells what is missing or different, and does not take an error for either', async () => {
  const endpoint = await serve((text) =>
    [...text.matchAll(/GET\r\n\$\d+\r\n(\w+)/g)].map(([, key]) => (key === 'a' ? '$1\r\n1\r\n' : '$-1\r\n')).join(''),
  );
  expect(await lostAt(endpoint, { a: '1', b: '2' })).toEqual(['b']);
  expect(await lostAt(endpoint, { a: '9' })).toEqual(['a']);
  const failing = await serve(() => '-CLUSTERDOWN no\r\n');
  await expect(lostAt(failing, { a: '1' })).rejects.toThrow('CLUSTERDOWN');
});
