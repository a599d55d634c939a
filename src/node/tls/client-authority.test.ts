import 'reflect-metadata';
import { KeyObject, webcrypto, X509Certificate } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import type { AddressInfo, Server, Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ConnectionOptions, connect } from 'node:tls';
import * as x509 from '@peculiar/x509';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { type ClientCertificate, originOf } from '../../base/client-origin.ts';
import { silentLogger } from '../../base/log.ts';
import { ManualClock } from '../../cluster/transport/world.test-support.ts';
import { CertificateFiles } from './certificate-files.ts';
import { CLIENT_CA_FILE, CLIENT_CRL_FILE } from './client-authority.ts';
import { doorServerFactory } from './door-server.ts';
import { ALGORITHM } from './issuing.ts';
import { makeCertificates } from './make-certificates.ts';
import { makeClientCertificates } from './make-client-certificates.ts';
import { shareClientAuthority } from './shared-files.ts';

interface Holder {
  readonly certificate: x509.X509Certificate;
  readonly keys: webcrypto.CryptoKeyPair;
}

interface Wish {
  readonly by?: Holder;
  readonly serial?: string;
  readonly isExpired?: boolean;
  readonly keys?: webcrypto.CryptoKeyPair;
  readonly extensions?: x509.Extension[];
}

const AUTHORITY = [new x509.BasicConstraintsExtension(true, undefined, true)];

let folder: string;
let root: Holder;
let clock: ManualClock;
let server: Server;
let onSocket: (socket: Socket) => void;

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'folkmoot-client-ca-'));
  await makeCertificates({ folder, hosts: ['127.0.0.1'], days: 60 });
  root = await make('root', { extensions: AUTHORITY });
  put(CLIENT_CA_FILE, pemOf(root));
  const files = new CertificateFiles(join(folder, '127.0.0.1'), silentLogger);
  clock = new ManualClock();
  files.watch(clock);
  server = doorServerFactory(files, true)({}, (socket) => onSocket(socket));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
});
afterEach(() => {
  server.close();
  rmSync(folder, { recursive: true, force: true });
});

async function make(name: string, { by, serial = '01', isExpired, keys, extensions = [] }: Wish): Promise<Holder> {
  const own = keys ?? (await webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']));
  const subject = new x509.Name([{ CN: [{ utf8String: name }] }]);
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: serial,
    subject,
    issuer: by?.certificate.subjectName ?? subject,
    notBefore: new Date(Date.now() - 60_000),
    notAfter: new Date(Date.now() + (isExpired ? -30_000 : 3_600_000)),
    signingAlgorithm: ALGORITHM,
    publicKey: own.publicKey,
    signingKey: (by?.keys ?? own).privateKey,
    extensions,
  });
  return { certificate, keys: own };
}

const pemOf = (...holders: Holder[]): string =>
  holders.map(({ certificate }) => `${certificate.toString()}\n`).join('');
const listText = (der: Buffer): string => `${x509.PemConverter.encode(new Uint8Array(der), 'X509 CRL')}\n`;
const put = (name: string, content: string | Buffer): void => writeFileSync(join(folder, '127.0.0.1', name), content);

function reload(name: string, content: string | Buffer): void {
  put(name, content);
  clock.advance(2_000);
}

function der(tag: number, ...parts: Buffer[]): Buffer {
  const body = Buffer.concat(parts);
  const length = Buffer.from(
    body.length
      .toString(16)
      .padStart(6, '0')
      .replace(/^(00){1,2}/, ''),
    'hex',
  );
  return Buffer.concat([Buffer.from(body.length < 0x80 ? [tag] : [tag, 0x80 + length.length]), length, body]);
}

/** As DER, without a signature. `serials`: the bytes of each number. */
function listOf(issuer: string, serials: readonly string[]): Buffer {
  const algorithm = Buffer.from('300a06082a8648ce3d040302', 'hex');
  const time = der(0x17, Buffer.from('260101000000Z'));
  const entries = serials.map((serial) => der(0x30, der(0x02, Buffer.from(serial, 'hex')), time));
  const name = Buffer.from(new x509.Name(`CN=${issuer}`).toArrayBuffer());
  const rest = entries.length === 0 ? [] : [der(0x30, Buffer.concat(entries))];
  const signed = der(0x30, der(0x02, Buffer.of(1)), algorithm, name, time, time, ...rest);
  return der(0x30, signed, algorithm, der(0x03, Buffer.of(0, 0)));
}

/** Resolves after a first exchange, which a flaw must not prevent. */
function connectWith(options: ConnectionOptions): Promise<ClientCertificate | undefined> {
  return new Promise((resolve, reject) => {
    const { port } = server.address() as AddressInfo;
    const client = connect({ host: '127.0.0.1', port, ca: readFileSync(join(folder, 'ca.crt')), ...options });
    client.on('error', reject).write('x');
    onSocket = (socket) =>
      socket.on('error', reject).once('data', () => {
        resolve(originOf(socket, 'redis').certificate);
        client.destroy();
        socket.destroy();
      });
  });
}

async function show(own: Holder, ...issuers: Holder[]): Promise<ClientCertificate> {
  const key = KeyObject.from(own.keys.privateKey).export({ type: 'pkcs8', format: 'pem' });
  return (await connectWith({ cert: pemOf(own, ...issuers), key })) as ClientCertificate;
}

test('only a certificate of the authority, made for clients, has no flaw', async () => {
  const namesake = await make('root', { extensions: AUTHORITY });
  const leaf = await make('leaf', { by: root, serial: '02' });
  const forServers = [new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth])];
  expect((await show(await make('app', { by: root, serial: '03' }))).flaw()).toBeNull();
  expect((await show(await make('app', {}))).flaw()).toBe('foreign');
  expect((await show(await make('app', { by: namesake }))).flaw()).toBe('foreign');
  expect((await show(await make('app', { by: leaf }), leaf)).flaw()).toBe('foreign');
  expect((await show(await make('app', { by: root, extensions: forServers }))).flaw()).toBe('foreign');
  expect(await connectWith({})).toBeUndefined();
});

test('a comma or a NUL in a name does not make it another name', async () => {
  const alternatives = ['x, DNS:admin', 'admin\0x', 'app.example'].map((value) => ({ type: 'dns' as const, value }));
  const extensions = [new x509.SubjectAlternativeNameExtension(alternatives)];
  const { names } = await show(await make('admin\0,CN=admin', { by: root, extensions }));
  expect(names).toEqual(['admin\0,CN=admin', 'app.example']);
});

test('a revoked intermediate ends its certificates, whatever chain their clients send', async () => {
  const middle = await make('middle', { by: root, serial: '02', extensions: AUTHORITY });
  const other = await make('root', { extensions: AUTHORITY });
  const copy = await make('middle', { by: other, serial: '03', keys: middle.keys, extensions: AUTHORITY });
  const app = await make('app', { by: middle, serial: '04' });
  const open = await show(app, middle);
  expect(open.flaw()).toBeNull();
  reload(CLIENT_CA_FILE, pemOf(root, middle));
  expect([open.flaw(), (await show(app)).flaw()]).toEqual([null, null]);
  reload(CLIENT_CRL_FILE, listOf('root', ['02']));
  expect([open.flaw(), (await show(app)).flaw()]).toEqual(['revoked', 'revoked']);
  expect((await show(app, copy)).flaw()).toBe('revoked');
});

test.each(['node.key', 'doors.key'])('a broken %s holds back no revocation of a client', async (name) => {
  const app = await make('app', { by: root, serial: '02' });
  const open = await show(app);
  put(name, 'broken');
  reload(CLIENT_CRL_FILE, listOf('root', ['02']));
  expect([open.flaw(), (await show(app)).flaw()]).toEqual(['revoked', 'revoked']);
});

test('a node.crt that only OpenSSL refuses holds back no revocation of a client', async () => {
  const app = await make('app', { by: root, serial: '02' });
  const open = await show(app);
  put('node.crt', new X509Certificate(readFileSync(join(folder, '127.0.0.1', 'node.crt'))).raw);
  reload(CLIENT_CRL_FILE, listOf('root', ['02']));
  expect([open.flaw(), (await show(app)).flaw()]).toEqual(['revoked', 'revoked']);
});

test('a folder that is away for a moment ends no session', async () => {
  const open = await show(await make('app', { by: root, serial: '02' }));
  renameSync(join(folder, '127.0.0.1'), join(folder, 'old'));
  clock.advance(2_000);
  expect(open.flaw()).toBeNull();
});

test('a folder that is filled anew, file by file, lets no revoked client in', async () => {
  const app = await make('app', { by: root, serial: '02' });
  reload(CLIENT_CRL_FILE, listOf('root', ['02']));
  renameSync(join(folder, '127.0.0.1'), join(folder, 'old'));
  mkdirSync(join(folder, '127.0.0.1'));
  reload(CLIENT_CA_FILE, pemOf(root));
  expect((await show(app)).flaw()).toBe('revoked');
});

test('a revoked intermediate cannot hide behind a copy that a client has signed', async () => {
  const middle = await make('middle', { by: root, serial: '02', extensions: AUTHORITY });
  const leaf = await make('leaf', { by: root, serial: '03' });
  const copy = await make('middle', { by: leaf, isExpired: true, keys: middle.keys, extensions: AUTHORITY });
  reload(CLIENT_CRL_FILE, listOf('root', ['02']));
  expect((await show(await make('app', { by: middle }), copy, leaf, middle)).flaw()).not.toBeNull();
});

test.each([0, 20])(
  'a revoked intermediate cannot hide behind its expired predecessor and %i other certificates',
  async (count) => {
    const former = await make('middle', { by: root, serial: '02', isExpired: true, extensions: AUTHORITY });
    const middle = await make('middle', { by: root, serial: '03', keys: former.keys, extensions: AUTHORITY });
    const app = await make('app', { by: middle });
    const others = await Promise.all(Array.from({ length: count }, () => make('other', { extensions: AUTHORITY })));
    const open = await show(app, former, ...others, middle);
    expect(open.flaw()).toBeNull();
    // An authority does not list what has expired.
    reload(CLIENT_CRL_FILE, listOf('root', ['03']));
    expect([open.flaw(), (await show(app, former, ...others, middle)).flaw()]).toEqual(['revoked', 'revoked']);
  },
);

test('a revoked intermediate cannot hide behind more namesakes than are verified', async () => {
  const former = await make('middle', { by: root, serial: '02', isExpired: true, extensions: AUTHORITY });
  const middle = await make('middle', { by: root, serial: '03', keys: former.keys, extensions: AUTHORITY });
  reload(CLIENT_CRL_FILE, listOf('root', ['03']));
  const shown = await show(await make('app', { by: middle }), ...Array<Holder>(100).fill(former), middle);
  expect(shown.flaw()).toBe('foreign');
});

test('a client may send its intermediates in any order', async () => {
  const upper = await make('upper', { by: root, serial: '02', extensions: AUTHORITY });
  const lower = await make('lower', { by: upper, extensions: AUTHORITY });
  const app = await make('app', { by: lower });
  for (const issuers of [
    [lower, upper],
    [upper, lower],
    [root, upper, lower],
  ])
    expect((await show(app, ...issuers)).flaw()).toBeNull();
});

test('a chain that many connections have shown is verified once after a change of the files', async ({
  onTestFinished,
}) => {
  const app = await make('app', { by: root, serial: '02' });
  const [first, second] = [await show(app), await show(app)];
  reload(CLIENT_CRL_FILE, listOf('root', ['03']));
  expect(first.flaw()).toBeNull();
  const verify = vi.spyOn(X509Certificate.prototype, 'verify');
  onTestFinished(() => verify.mockRestore());
  expect(second.flaw()).toBeNull();
  expect(verify).not.toHaveBeenCalled();
});

test.each(['0a', '00ff01', '7f00'])('the serial number %s is revoked by its own issuer only', async (serial) => {
  const shown = await show(await make('app', { by: root, serial }));
  reload(CLIENT_CRL_FILE, listText(listOf('other', [serial])) + listText(listOf('root', [])));
  expect(shown.flaw()).toBeNull();
  reload(CLIENT_CRL_FILE, listOf('root', [serial]));
  expect(shown.flaw()).toBe('revoked');
});

test("a company's list of 20,000 certificates is taken", async () => {
  const shown = await show(await make('app', { by: root, serial: '104e1f' }));
  const serials = Array.from({ length: 20_000 }, (_, at) => (0x10_0000 + at).toString(16));
  reload(CLIENT_CRL_FILE, listOf('root', serials));
  expect(shown.flaw()).toBe('revoked');
});

test.each(['utf8', 'utf16le'] as const)('files as Windows saves them, in %s', async (encoding) => {
  const saved = (text: string): Buffer => Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`, encoding);
  const second = await make('second', { extensions: AUTHORITY });
  reload(CLIENT_CA_FILE, saved(pemOf(root, second)));
  const shown = await show(await make('app', { by: second, serial: '02' }));
  expect(shown.flaw()).toBeNull();
  reload(CLIENT_CRL_FILE, saved(listText(listOf('second', ['02']))));
  expect(shown.flaw()).toBe('revoked');
});

test('a half-copied list revives no certificate', async () => {
  const shown = await show(await make('app', { by: root, serial: '02' }));
  const list = listOf('root', ['02']);
  const lists = listText(listOf('other', [])) + listText(list);
  reload(CLIENT_CRL_FILE, lists);
  for (const half of ['', list.subarray(0, -20), lists.slice(0, -40)]) {
    reload(CLIENT_CRL_FILE, half);
    expect(shown.flaw()).toBe('revoked');
  }
});

test('a half-copied bundle of authorities ends no session', async () => {
  const shown = await show(await make('app', { by: root, serial: '02' }));
  const second = await make('second', { extensions: AUTHORITY });
  reload(CLIENT_CA_FILE, pemOf(second, root).slice(0, -40));
  expect(shown.flaw()).toBeNull();
  reload(CLIENT_CA_FILE, pemOf(second));
  expect(shown.flaw()).toBe('foreign');
});

test('`folkmoot cert` revokes more after thousands, also a number whose first bit is set', async () => {
  const request = { folder, users: [], revoke: [], days: 30 };
  const [own = ''] = await makeClientCertificates({ ...request, users: ['app'] });
  const issued = join(folder, 'client-ca.issued');
  const earlier = Array.from({ length: 2_600 }, (_, at) => `${(0x80_0000 + at).toString(16)} old\n`);
  writeFileSync(issued, readFileSync(issued, 'utf8') + earlier.join(''));
  for (const user of ['old', 'app']) await makeClientCertificates({ ...request, revoke: [user] });
  shareClientAuthority(folder);
  clock.advance(2_000);
  const [cert, key] = ['client.crt', 'client.key'].map((name) => readFileSync(join(own, name)));
  expect((await connectWith({ cert, key }))?.flaw()).toBe('revoked');
  const [list] = x509.PemConverter.decode(readFileSync(join(folder, CLIENT_CRL_FILE), 'utf8'));
  expect(Buffer.from(list as ArrayBuffer).includes(Buffer.from('020400800001', 'hex'))).toBe(true);
});
