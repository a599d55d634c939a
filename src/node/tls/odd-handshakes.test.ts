/** Handshakes and certificates that TLS allows, and that no ordinary client makes. */
import 'reflect-metadata';
import { createCipheriv, createHmac, KeyObject, webcrypto, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { type ConnectionOptions, createSecureContext, connect as tlsConnect } from 'node:tls';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import * as x509 from '@peculiar/x509';
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { BACKENDS, closed, closedWithTest, listening, useBackend } from '../../base/link/ends.test-support.ts';
import { koffi } from '../../base/link/linux.ts';
import { type Acceptance, acceptTls } from '../../base/link/secure.ts';
import type { Shown } from '../../base/link/shown.ts';
import { TlsContext } from '../../base/link/tls-context.ts';
import type { NodeCertificates } from './certificate-folder.ts';
import { certificateOf } from './client-authority.ts';
import { ALGORITHM } from './issuing.ts';
import { TlsNetwork } from './peer-network.ts';
import { RevocationList } from './revocation-list.ts';

const host = '127.0.0.1';

interface Identity {
  readonly subject: string;
  readonly keys: webcrypto.CryptoKeyPair;
  readonly cert: Buffer;
  readonly key: Buffer;
}

async function issue(subject: string, by?: Identity, extensions: x509.Extension[] = []): Promise<Identity> {
  const keys = await webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
  const made = await x509.X509CertificateGenerator.create({
    subject,
    issuer: by?.subject ?? subject,
    notBefore: new Date(Date.now() - 3_600_000),
    signingAlgorithm: ALGORITHM,
    publicKey: keys.publicKey,
    signingKey: (by?.keys ?? keys).privateKey,
    extensions: [new x509.BasicConstraintsExtension(by === undefined), ...extensions],
  });
  const key = Buffer.from(KeyObject.from(keys.privateKey).export({ type: 'pkcs8', format: 'pem' }));
  return { subject, keys, key, cert: Buffer.from(`${made.toString('pem')}\n`) };
}

const CA = await issue('CN=authority');
const NODE = await issue('CN=127.0.0.1, OU=folkmoot-node', CA);
const ADMIN = await issue('CN=admin', CA);
const SETTINGS = { certificate: NODE.cert, key: NODE.key, trusted: CA.cert };

async function server(acceptance: Acceptance = {}) {
  const context = new TlsContext(SETTINGS);
  const seen = { port: 0, shown: [] as Shown[], heard: '', sockets: [] as Socket[] };
  seen.port = await listening((plain) => {
    const secured = acceptTls(plain, context, acceptance, (socket, shown) => {
      seen.shown.push(shown);
      socket.on('data', (chunk) => (seen.heard += chunk)).on('end', () => socket.end());
    });
    seen.sockets.push(closedWithTest(secured));
  });
  return seen;
}

/** A client of TLS 1.3 whose writes after its hello stay in `held`. */
async function heldClient(port: number, options: ConnectionOptions = {}) {
  const wire = closedWithTest(connect({ port, host, noDelay: true }));
  const writes: Buffer[] = [];
  const socket = new Duplex({
    read: () => undefined,
    write(chunk, _encoding, done) {
      if (writes.push(chunk) === 1) wire.write(chunk);
      done();
    },
  });
  wire.on('data', (chunk) => socket.push(chunk));
  const ciphers = 'TLS_AES_128_GCM_SHA256';
  const client = closedWithTest(tlsConnect({ socket, host, ciphers, rejectUnauthorized: false, ...options }));
  let secret = Buffer.alloc(0);
  client.on('keylog', (line) => {
    const [label, , hex = ''] = String(line).trim().split(' ');
    if (label === 'CLIENT_TRAFFIC_SECRET_0') secret = Buffer.from(hex, 'hex');
  });
  await once(client, 'secureConnect');
  await vi.waitUntil(() => writes.length > 1);
  return { wire, client, secret, held: () => Buffer.concat(writes.slice(1)) };
}

/** RFC 8446, 5.2 and 7.3. */
function record(secret: Buffer, sequence: number, type: number, content: Buffer): Buffer {
  const expand = (label: string, length: number) =>
    createHmac('sha256', secret)
      .update(Buffer.from([0, length, 6 + label.length, ...Buffer.from(`tls13 ${label}`), 0, 1]))
      .digest()
      .subarray(0, length);
  const nonce = expand('iv', 12);
  nonce[11] = (nonce[11] as number) ^ sequence;
  const header = Buffer.of(23, 3, 3, 0, content.length + 17);
  const cipher = createCipheriv('aes-128-gcm', expand('key', 16), nonce).setAAD(header);
  return Buffer.concat([header, cipher.update(Buffer.of(...content, type)), cipher.final(), cipher.getAuthTag()]);
}

function uncaughtErrors(): string[] {
  const errors: string[] = [];
  process.setUncaughtExceptionCaptureCallback((error) => void errors.push((error as Error).message));
  onTestFinished(() => process.setUncaughtExceptionCaptureCallback(null));
  return errors;
}

/** A certificate of the authority for `CN=app`, with the PEM text of another in an extension. */
function quoting(other: Identity): Promise<Identity> {
  const text = Buffer.from(`\n${other.cert}`);
  const value = Buffer.concat([Buffer.of(0x16, 0x82, text.length >> 8, text.length & 0xff), text]);
  return issue('CN=app', CA, [new x509.Extension('2.16.840.1.113730.1.13', false, value)]);
}

/** Its certificate names our authority as its issuer, and another key has signed it. It stops before its last record. */
async function stalledStranger(port: number): Promise<void> {
  const { cert, key } = await issue('CN=stranger', CA);
  const der = Buffer.from(new X509Certificate(cert).raw);
  // No longer a signature of ECDSA, whose first byte is that of a sequence.
  der[der.length - new x509.X509Certificate(der).signature.byteLength] = 0x31;
  const { wire, held } = await heldClient(port, { cert: String(new X509Certificate(der)), key });
  wire.write(held().subarray(0, -1));
  await readByServer();
}

/** What was written over loopback can be read in the next turn. */
async function readByServer(): Promise<void> {
  await nextTurn();
  await nextTurn();
}

describe.each(BACKENDS)('TLS on %s links', (backend) => {
  beforeEach(() => useBackend(backend));

  test('survives a key update in two records, of which the first comes with the end of the handshake', async () => {
    const errors = uncaughtErrors();
    const seen = await server();
    const { wire, held, secret } = await heldClient(seen.port);
    const [text, handshake] = [23, 22];
    wire.write(
      Buffer.concat([
        held(),
        record(secret, 0, text, Buffer.from('PING')),
        record(secret, 1, handshake, Buffer.of(24, 0, 0, 1)),
      ]),
    );
    await readByServer();
    wire.end(record(secret, 2, handshake, Buffer.of(0)));
    await closed(wire);
    expect([errors, seen.heard]).toEqual([[], 'PING']);
  });

  test('a user is who its certificate says, and not whom that quotes', async () => {
    const seen = await server();
    const { cert, key } = await quoting(ADMIN);
    const client = closedWithTest(tlsConnect({ port: seen.port, host, cert, key, rejectUnauthorized: false }));
    await closed(client.end('x').resume());
    const authority = { trusted: [new X509Certificate(CA.cert)], revoked: new RevocationList(undefined) };
    const certificate = certificateOf(seen.shown[0] as Shown, () => authority);
    expect({ names: certificate?.names, flaw: certificate?.flaw() }).toEqual({ names: ['app'], flaw: null });
  });

  test("a client's certificate that quotes a node's is no node's", async () => {
    const current = { ...SETTINGS, ca: CA.cert, revocations: new Map() } as unknown as NodeCertificates;
    const network = new TlsNetwork({ current, onChange: () => undefined });
    const admitted = vi.fn();
    const listener = await network.listen(host, 0, admitted);
    onTestFinished(() => listener.close());
    const { cert, key } = await quoting(NODE);
    const client = closedWithTest(tlsConnect({ port: listener.port, host, cert, key, rejectUnauthorized: false }));
    await closed(client.end('x').resume());
    expect(admitted.mock.calls.length).toBe(0);
  });

  test("a stranger's bad certificate does not take the last words of another connection", async () => {
    const seen = await server();
    const { wire, client, held } = await heldClient(seen.port);
    const handshake = held();
    wire.write(handshake);
    await vi.waitUntil(() => seen.shown.length === 1);
    client.end('last words');
    await once(client, 'finish');
    await stalledStranger(seen.port);
    wire.write(held().subarray(handshake.length));
    await closed(seen.sockets[0] as Socket);
    expect(seen.heard).toBe('last words');
  });

  test('does not ask a client for a compressed certificate', async () => {
    const { cert, key } = await issue('CN=app', CA, [new x509.Extension('1.2.3.4', false, Buffer.alloc(20_000))]);
    const options = { cert, key, certificateCompression: ['zlib', 'brotli', 'zstd'] } as ConnectionOptions;
    const { held } = await heldClient((await server()).port, options);
    expect(held().length).toBeGreaterThan(20_000);
  });

  test.skipIf(process.platform !== 'linux')(
    "a stranger's long chain is forgotten with its connection, also by Node's TLS",
    async () => {
      setFlagsFromString('--expose-gc');
      const collect = runInNewContext('gc') as () => void;
      const fields = ['arena', 'free', 'fast', 'maps', 'mapped', 'unused', 'fastBytes', 'used', 'freeBytes', 'top'];
      const report = koffi().struct(Object.fromEntries(fields.map((name) => [name, 'size_t'])));
      const mallinfo = koffi().load(null).func('mallinfo2', report, []);
      const used = async (): Promise<number> => {
        for (let round = 0; round < 4; round += 1) await nextTurn(collect());
        return mallinfo().used;
      };
      const { port, shown } = await server({ needsNodeTls: true });
      const { cert, key } = await issue('CN=stranger');
      const secureContext = createSecureContext({ cert: String(cert).repeat(200), key });
      const before = await used();
      for (let round = 0; round < 30; round += 1)
        await closed(
          closedWithTest(tlsConnect({ port, host, secureContext, rejectUnauthorized: false }))
            .end('x')
            .resume(),
        );
      expect(shown.splice(0).length).toBe(30);
      expect(((await used()) - before) / 30).toBeLessThan(200_000);
    },
  );
});
