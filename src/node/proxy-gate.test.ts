import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect as connectSecurely } from 'node:tls';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { isWithinMachine } from '../base/client-origin.ts';
import { linkOf } from '../base/link/links.ts';
import { silentLogger } from '../base/log.ts';
import { parseNetwork } from '../base/networks.ts';
import { proxyGate } from './proxy-gate.ts';
import { CertificateFiles } from './tls/certificate-files.ts';
import { doorServerFactory } from './tls/door-server.ts';
import { makeCertificates } from './tls/make-certificates.ts';

const HEADER = 'PROXY TCP4 127.0.0.9 127.0.0.1 5000 6379\r\n';

let folder: string;
let files: CertificateFiles;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'folkmoot-gate-'));
  await makeCertificates({ folder, hosts: ['127.0.0.1'], days: 30 });
  files = new CertificateFiles(join(folder, '127.0.0.1'), silentLogger);
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const cases = ['no certificates', 'plain', 'TLS'].flatMap((kind) =>
  [5, 300_000].flatMap((size) => [true, false].map((isProxied) => ({ kind, size, isProxied }))),
);

test.each(cases)(
  'a client that sends $size bytes and its end is heard whole: $kind, proxied $isProxied',
  async (each) => {
    const networks = [parseNetwork(each.isProxied ? '127.0.0.1' : '127.0.0.2')];
    const gate = proxyGate({ networks, refused: () => undefined }, 'redis');
    const payload = Buffer.from(Array.from({ length: each.size }, (_, at) => 97 + (at % 23)));
    const factory = doorServerFactory(each.kind === 'no certificates' ? null : files, false, null, gate);
    const server = factory({ allowHalfOpen: true }, (socket) => {
      const chunks: Buffer[] = [];
      linkOf(socket);
      socket.on('data', (chunk: Buffer) => chunks.push(chunk));
      socket.on('end', () =>
        socket.end(`${Buffer.concat(chunks).equals(payload)} ${socket.remoteAddress} ${isWithinMachine(socket)}`),
      );
    });
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    let client: Socket = connect({
      host: '127.0.0.1',
      port: (server.address() as AddressInfo).port,
      allowHalfOpen: true,
    });
    const header = Buffer.from(each.isProxied ? HEADER : '');
    if (each.kind === 'TLS') {
      await new Promise((resolve) => client.write(header, resolve));
      client = connectSecurely({ socket: client, host: '127.0.0.1', ca: readFileSync(join(folder, 'ca.crt')) });
      client.end(payload);
    } else client.end(Buffer.concat([header, payload]));
    expect((await client.toArray()).join('')).toBe(each.isProxied ? 'true 127.0.0.9 false' : 'true 127.0.0.1 true');
    server.close();
  },
);

test('a health check that sends its header and resets the connection raises no alarm', async () => {
  const alarms: string[] = [];
  const networks = [parseNetwork('127.0.0.1')];
  const gate = proxyGate({ networks, refused: (_from, _door, reason) => alarms.push(reason) }, 'redis');
  const server = createServer({ pauseOnConnect: true }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1');
  const [socket] = (await once(server, 'connection')) as [Socket];
  await new Promise((resolve) => client.write(HEADER, resolve));
  await once(client.resetAndDestroy(), 'close');
  const closed = new Promise((resolve) => socket.on('close', resolve));
  gate?.(socket, () => alarms.push('passed'));
  await closed;
  server.close();
  expect(alarms).toEqual([]);
});
