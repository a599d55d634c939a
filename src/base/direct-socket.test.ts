import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { expect, it, onTestFinished, vi } from 'vitest';
import { readDirectly, writeDirectly, writeTo } from './direct-socket.ts';

async function pair(): Promise<{ client: Socket; accepted: Socket }> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1');
  const [[accepted]] = await Promise.all([once(server, 'connection'), once(client, 'connect')]);
  server.close();
  onTestFinished(() => {
    for (const socket of [client, accepted]) socket.destroy();
  });
  return { client, accepted };
}

it('goes past the streams on this version of Node.js', async () => {
  const { client, accepted } = await pair();
  expect(readDirectly(accepted)).toBe(true);
  const push = vi.spyOn(accepted, 'push');
  expect(writeDirectly(client, Buffer.from('abcd'), 3)).toBe(3);
  expect(String(await once(accepted, 'data'))).toBe('abc');
  expect(push).not.toHaveBeenCalled();
});

it('keeps all bytes in order, and few in the stream, when the reader pauses and the writer outruns it', async () => {
  const { client, accepted } = await pair();
  readDirectly(accepted);
  const chunks: Buffer[] = [];
  let queued = 0;
  accepted.on('data', (chunk: Buffer) => {
    queued = Math.max(queued, accepted.readableLength);
    if (chunks.push(chunk) % 3 !== 0) return;
    accepted.pause();
    setTimeout(() => accepted.resume(), 1);
  });
  const sent = randomBytes(20_000_000);
  for (let at = 0; at < sent.length; at += 100_000) writeTo(client, sent.subarray(at, at + 100_000));
  expect(client.writableLength).toBeGreaterThan(0);
  client.end();
  await once(accepted, 'end');
  expect(Buffer.concat(chunks).equals(sent)).toBe(true);
  expect(queued).toBeLessThanOrEqual(128 * 1024);
});

it('leaves TLS, and sockets that have ended, to their streams', async () => {
  const { client, accepted } = await pair();
  const secure = new TLSSocket(accepted, { isServer: true }).on('error', () => undefined);
  const bytes = Buffer.from('secret');
  expect([readDirectly(secure), writeDirectly(secure, bytes, 6)]).toEqual([false, 0]);
  expect([writeDirectly(client.end(), bytes, 6), writeDirectly(client.destroy(), bytes, 6)]).toEqual([0, 0]);
});
