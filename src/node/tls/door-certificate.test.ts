import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { cpSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { ManualClock } from '../../cluster/transport/world.test-support.ts';
import { CertificateFiles } from './certificate-files.ts';
import { doorServerFactory } from './door-server.ts';
import { makeCertificates } from './make-certificates.ts';

const HOST = '127.0.0.1';
let folder: string;
const pathOf = (authority: string, name = ''): string => join(folder, authority, HOST, name);
const give = (ending: string): void => cpSync(pathOf('public', `node.${ending}`), pathOf('own', `doors.${ending}`));

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'folkmoot-tls-'));
  await makeCertificates({ folder: join(folder, 'own'), hosts: [HOST], days: 90 });
  await makeCertificates({ folder: join(folder, 'public'), hosts: [HOST], days: 40 });
});
afterEach(() => rmSync(folder, { recursive: true }));

/** The authorities by which a client can verify the port. */
async function verifiedBy(files: CertificateFiles, port: 'door' | 'admin'): Promise<string[]> {
  const listen = doorServerFactory(files, true, null, undefined, port === 'admin' ? () => false : undefined);
  const server = listen({}, (socket) => socket.on('error', () => undefined).end()).listen(0, HOST);
  await once(server, 'listening');
  const verified: string[] = [];
  for (const authority of ['own', 'public']) {
    const ca = readFileSync(pathOf(authority, 'ca.crt'));
    const socket = connect({ host: HOST, port: (server.address() as AddressInfo).port, ca });
    await once(socket, 'secureConnect').then(
      () => verified.push(authority),
      () => undefined,
    );
    socket.destroy();
  }
  server.close();
  return verified;
}

test("the doors take a certificate of their own while they serve, and the admin port keeps the node's", async () => {
  const [clock, files] = [new ManualClock(), new CertificateFiles(pathOf('own'), silentLogger)];
  files.watch(clock);
  give('crt');
  clock.advance(2_000);
  expect(await verifiedBy(files, 'door')).toEqual(['own']);
  give('key');
  clock.advance(2_000);
  expect(await verifiedBy(files, 'door')).toEqual(['public']);
  expect(await verifiedBy(files, 'admin')).toEqual(['own']);
  expect(files.current.expires).toEqual(new X509Certificate(readFileSync(pathOf('own', 'doors.crt'))).validToDate);
});

test.each(['doors.key', 'client-ca.crt'])('a broken %s holds back no revocation of a node', async (name) => {
  give('crt');
  give('key');
  const [clock, files] = [new ManualClock(), new CertificateFiles(pathOf('own'), silentLogger)];
  files.watch(clock);
  const { key } = files.seal;
  await makeCertificates({ folder: join(folder, 'own'), hosts: [HOST, '127.0.0.2'], days: 90 });
  await makeCertificates({ folder: join(folder, 'own'), hosts: [HOST], revoke: ['127.0.0.2'], days: 90 });
  writeFileSync(pathOf('own', name), 'broken');
  clock.advance(2_000);
  expect([...files.current.revocations.keys()]).toEqual(['127.0.0.2']);
  expect(files.seal.key).not.toBe(key);
  expect(await verifiedBy(files, 'door')).toEqual(['public']);
});

test('the doors keep their certificate while the folder is away, and lose it when its files are removed', async () => {
  give('crt');
  give('key');
  const [clock, files] = [new ManualClock(), new CertificateFiles(pathOf('own'), silentLogger)];
  files.watch(clock);
  renameSync(pathOf('own'), join(folder, 'away'));
  clock.advance(2_000);
  renameSync(join(folder, 'away'), pathOf('own'));
  expect(await verifiedBy(files, 'door')).toEqual(['public']);
  for (const name of ['doors.crt', 'doors.key']) rmSync(pathOf('own', name));
  clock.advance(2_000);
  expect(await verifiedBy(files, 'door')).toEqual(['own']);
});

test('a missing key, and the key of another certificate, are named', () => {
  const open = () => new CertificateFiles(pathOf('own'), silentLogger);
  give('crt');
  expect(open).toThrow(/cannot read .*doors\.key/);
  cpSync(pathOf('own', 'node.key'), pathOf('own', 'doors.key'));
  expect(open).toThrow(/doors\.key does not belong to doors\.crt/);
});
