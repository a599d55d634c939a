import { randomBytes, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { type ConnectionOptions, type SecureVersion, connect as tlsConnect } from 'node:tls';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import { Prng } from '../prng.ts';
import {
  allOf,
  BACKENDS,
  closed,
  closedWithTest,
  connector,
  listening,
  newSettings,
  useBackend,
} from './ends.test-support.ts';
import { linkOf } from './links.ts';
import { type Acceptance, acceptTls, dialTls } from './secure.ts';
import type { Shown } from './shown.ts';
import { TlsContext, type TlsSettings } from './tls-context.ts';

const [OURS, FOREIGN] = [await newSettings(), await newSettings()];
const host = '127.0.0.1';

/** Each secured socket echoes. */
async function echoServer(settings: TlsSettings, acceptance: Acceptance = {}) {
  const context = new TlsContext(settings);
  const server = { port: 0, shown: [] as Shown[], heard: [] as Buffer[], sockets: [] as Socket[] };
  server.port = await listening((plain) => {
    const secured = acceptTls(plain, context, acceptance, (socket, shown) => {
      server.shown.push(shown);
      socket
        .on('data', (chunk: Buffer) => server.heard.push(chunk) && linkOf(socket).write(chunk))
        .on('end', () => socket.end());
    });
    server.sockets.push(closedWithTest(secured));
  });
  return server;
}

function clientOf(port: number, options: ConnectionOptions = {}) {
  return closedWithTest(tlsConnect({ port, host, ca: OURS.trusted, ...options }));
}

/** `alter` gets each write of the client, and returns the pieces that are sent in its place, one in each turn. */
function clientThrough(port: number, alter: (chunk: Buffer) => Buffer[], options: ConnectionOptions = {}) {
  const wire = closedWithTest(connect({ port, host, noDelay: true, allowHalfOpen: true }));
  const socket = new Duplex({
    read: () => undefined,
    async write(chunk, _encoding, done) {
      for (const piece of alter(chunk)) {
        await new Promise((resolve) => wire.write(piece, resolve));
        await nextTurn();
      }
      done();
    },
    final: (done) => void wire.end(done),
  });
  wire.on('data', (chunk) => socket.push(chunk)).on('end', () => socket.push(null));
  wire.on('error', (error) => socket.destroy(error));
  return clientOf(port, { socket, ...options });
}

describe.each(BACKENDS)('TLS on %s links', (backend) => {
  beforeEach(() => useBackend(backend));

  test.each(['TLSv1.2', 'TLSv1.3'] as const)(
    '%s is cut at every position, in several connections at once',
    async (maxVersion) => {
      const { port } = await echoServer(OURS);
      const options = { maxVersion, cert: OURS.certificate, key: OURS.key };
      const bytewise = (chunk: Buffer) => Array.from(chunk, (byte) => Buffer.of(byte));
      const texts = ['one', 'two', 'three'];
      const answers = texts.map((text) => allOf(clientThrough(port, bytewise, options).end(text)).then(String));
      expect(await Promise.all(answers)).toEqual(texts);
    },
  );

  test('reports a verified chain, a foreign one, and none', async () => {
    const { port, shown } = await echoServer(OURS);
    for (const { certificate: cert, key } of [OURS, FOREIGN, {} as TlsSettings])
      await allOf(clientOf(port, { cert, key }).end('x'));
    expect(shown.map(({ failure }) => failure?.isOutOfDate)).toEqual([undefined, false, false]);
    expect(shown.map(({ own }) => own?.raw)).toEqual([
      new X509Certificate(OURS.certificate).raw,
      new X509Certificate(FOREIGN.certificate).raw,
      undefined,
    ]);
  });

  test.each([
    ['ours', OURS, 'early'],
    ['foreign', FOREIGN, ''],
  ])('one that dials a server of %s authority sends nothing before it has judged it', async (_, settings, heard) => {
    const server = await echoServer({ ...settings, trusted: undefined });
    const socket = dialTls({ port: server.port, host }, new TlsContext(OURS), (open, { failure }) => {
      if (failure !== null) open.destroy();
    });
    linkOf(closedWithTest(socket)).write(Buffer.from('early'));
    await closed(socket.end().resume());
    await vi.waitUntil(() => server.sockets[0]?.closed);
    expect(String(Buffer.concat(server.heard))).toBe(heard);
  });

  test('one that is refused is not heard, although its words came with the end of its handshake', async () => {
    const context = new TlsContext(OURS);
    const heard = vi.fn();
    const port = await listening((plain) =>
      closedWithTest(acceptTls(plain, context, {}, (socket) => socket.on('data', heard).destroy())),
    );
    const client = dialTls({ port, host }, context, () => undefined);
    await closed(closedWithTest(client).end('let me in').resume());
    expect(heard).not.toHaveBeenCalled();
  });

  test('agrees on its protocol, refuses another, and does without', async () => {
    const { port } = await echoServer(OURS, { protocol: 'postgresql' });
    const agreed = async (to: number, ALPNProtocols: string[] | undefined) => {
      const client = clientOf(to, { ALPNProtocols });
      return once(client, 'secureConnect').then(
        () => client.alpnProtocol,
        (error) => error.code,
      );
    };
    expect(await agreed(port, ['h2', 'postgresql'])).toBe('postgresql');
    expect(await agreed(port, ['h2'])).toBe('ERR_SSL_TLSV1_ALERT_NO_APPLICATION_PROTOCOL');
    expect(await agreed(port, undefined)).toBe(false);
    expect(await agreed((await echoServer(OURS)).port, ['h2'])).toBe(false);
  });

  test.each<ConnectionOptions>([
    { minVersion: 'TLSv1', maxVersion: 'TLSv1.1', ciphers: 'ALL:@SECLEVEL=0' },
    { maxVersion: 'TLSv1.2', ciphers: 'eNULL:@SECLEVEL=0' },
  ])('refuses %o', async (options) => {
    const { port, shown } = await echoServer(OURS);
    await expect(once(clientOf(port, options), 'secureConnect')).rejects.toThrow(/alert/);
    expect(shown).toEqual([]);
  });

  test('resumes a session only where clients are not asked for certificates', async () => {
    const resumes = async (settings: TlsSettings, maxVersion: SecureVersion) => {
      const { port } = await echoServer(settings);
      let session: Buffer | undefined;
      await allOf(
        clientOf(port, { maxVersion })
          .on('session', (each) => (session = each))
          .end('x'),
      );
      const again = clientOf(port, { maxVersion, session });
      await once(again, 'secureConnect');
      return again.isSessionReused();
    };
    for (const version of ['TLSv1.2', 'TLSv1.3'] as const) {
      expect(await resumes({ ...OURS, trusted: undefined }, version)).toBe(true);
      expect(await resumes(OURS, version)).toBe(false);
    }
  });

  test('does not renegotiate', async () => {
    const { client, socket } = await (await connector(OURS))({ maxVersion: 'TLSv1.2' });
    await once(client, 'secureConnect');
    socket.resume();
    client.resume().renegotiate({}, () => undefined);
    const [error] = await once(client, 'error');
    expect(error.code).toBe('ERR_SSL_NO_RENEGOTIATION');
  });

  test('passes on nothing that was changed on the way, and goes on serving others', async () => {
    const server = await echoServer(OURS);
    const healthy = clientOf(server.port);
    const random = new Prng(11);
    for (let round = 0; round < 100; round += 1) {
      const target = round % 3;
      let writes = 0;
      const spoil = (chunk: Buffer) => {
        if (writes++ !== target) return [chunk];
        const changed = Buffer.concat([chunk, randomBytes(round % 2 === 0 ? 0 : 30_000)]);
        const at = Math.floor(random.fraction() * chunk.length);
        changed[at] = (changed[at] as number) ^ (1 << (round % 8));
        return [changed];
      };
      const client = clientThrough(server.port, spoil);
      client.once('secureConnect', () => client.end('genuine'));
      await vi.waitUntil(() => server.sockets.length === round + 2, { interval: 1 });
      // A changed length makes the server wait for more.
      await Promise.race([closed(client.resume()), new Promise((resolve) => setTimeout(resolve, 20))]);
      client.destroy();
      healthy.write(`fine ${round}`);
      expect(String(await once(healthy, 'data'))).toBe(`fine ${round}`);
    }
    expect(server.heard.map(String).filter((text) => !/^(genuine|fine \d+)$/.test(text))).toEqual([]);
  });

  test('closes a connection that ends within its handshake', async () => {
    const { port, sockets, shown } = await echoServer(OURS);
    closedWithTest(connect(port, host)).end(Buffer.of(0x16, 3, 1));
    await vi.waitUntil(() => sockets[0]?.closed);
    expect(shown).toEqual([]);
  });
});
