import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createServer } from 'node:tls';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { makeCertificates } from '../node/tls/make-certificates.ts';
import { makeClientCertificates } from '../node/tls/make-client-certificates.ts';
import { CqlServer } from './cassandra/server.ts';
import { parseRedisUrl, RedisServer } from './redis/server.ts';

let folder: string;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'folkmoot-url-'));
  await makeCertificates({ folder, hosts: ['127.0.0.1'], days: 30 });
  await makeClientCertificates({ folder, users: ['app'], revoke: [], days: 30 });
  // A running process cannot be given another authority to trust.
  vi.stubEnv('NODE_TLS_REJECT_UNAUTHORIZED', '0');
});
afterAll(() => {
  vi.unstubAllEnvs();
  rmSync(folder, { recursive: true, force: true });
});

test.each([
  ['rediss', (url: string) => new RedisServer(parseRedisUrl(url, 0)).ask(0, 'PING')],
  ['cassandras', (url: string) => new CqlServer(url).change('USE shop')],
])('%s:// shows the certificate that the URL names', async (scheme, ask) => {
  const [cert, key] = ['node.crt', 'node.key'].map((name) => readFileSync(join(folder, '127.0.0.1', name)));
  const shown: unknown[] = [];
  const server = createServer({ cert, key, requestCert: true, rejectUnauthorized: false }, (socket) => {
    shown.push(socket.getPeerCertificate().subject?.CN);
    socket.destroy();
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const own = join(folder, 'clients', 'app', 'client');
  const { port } = server.address() as AddressInfo;
  await expect(ask(`${scheme}://127.0.0.1:${port}?sslcert=${own}.crt&sslkey=${own}.key`)).rejects.toThrow();
  server.close();
  expect(shown).toEqual(['app']);
});

test('a certificate that cannot be shown is an error', () => {
  expect(() => parseRedisUrl(`rediss://host?sslcert=${folder}/none.crt`, 0)).toThrow('cannot use the certificate');
  expect(() => new CqlServer('cassandra://host?sslcert=client.crt')).toThrow('TLS');
});
