import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ConnectionOptions, type TLSSocket, connect as tlsConnect } from 'node:tls';
import { onTestFinished } from 'vitest';
import { makeCertificates } from '../../node/tls/make-certificates.ts';
import { linkOf, preferSockets, type SocketBackend } from './links.ts';
import { acceptTls } from './secure.ts';
import { TlsContext, type TlsSettings } from './tls-context.ts';

export const BACKENDS: SocketBackend[] =
  process.platform === 'linux' && process.arch === 'x64' ? ['batched', 'portable'] : ['portable'];

/** For the links that the running test makes. */
export function useBackend(backend: SocketBackend): void {
  preferSockets(backend);
  onTestFinished(() => preferSockets('batched'));
}

/** Of a node of a new authority. */
export async function newSettings(): Promise<TlsSettings> {
  const folder = mkdtempSync(join(tmpdir(), 'folkmoot-link-'));
  await makeCertificates({ folder, hosts: ['127.0.0.1'], days: 30 });
  const [trusted, certificate, key] = ['ca.crt', 'node.crt', 'node.key'].map((name) =>
    readFileSync(join(folder, '127.0.0.1', name)),
  ) as [Buffer, Buffer, Buffer];
  rmSync(folder, { recursive: true });
  return { trusted, certificate, key };
}

export function closedWithTest<Each extends Socket>(socket: Each): Each {
  onTestFinished(() => void socket.destroy());
  return socket.on('error', () => undefined);
}

/** Returns its port. */
export async function listening(onSocket: (socket: Socket) => void): Promise<number> {
  const server = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => onSocket(closedWithTest(socket)));
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

/** Makes connections between a link and a socket of Node's own. `settings`: undefined for no TLS. `wire` carries what is encrypted. */
export async function connector(settings: TlsSettings | undefined) {
  const context = settings && new TlsContext({ ...settings, trusted: undefined });
  const waiting: ((socket: Socket) => void)[] = [];
  const port = await listening((socket) => {
    const accepted = waiting.shift() as (socket: Socket) => void;
    if (context === undefined) accepted(socket);
    else closedWithTest(acceptTls(socket, context, {}, accepted));
  });
  return async (tlsOptions: ConnectionOptions = {}) => {
    const accepted = new Promise<Socket>((resolve) => waiting.push(resolve));
    const wire = closedWithTest(connect({ port, host: '127.0.0.1', allowHalfOpen: true, noDelay: true }));
    await once(wire, 'connect');
    const options = { socket: wire, host: '127.0.0.1', ca: settings?.trusted, ...tlsOptions };
    const client = settings === undefined ? wire : closedWithTest(tlsConnect(options));
    const socket = await accepted;
    return { client: client as TLSSocket, wire, socket, link: linkOf(socket) };
  };
}

export async function allOf(socket: Socket): Promise<Buffer> {
  const chunks: Buffer[] = [];
  socket.on('data', (chunk: Buffer) => chunks.push(chunk));
  await once(socket, 'end');
  return Buffer.concat(chunks);
}

export function closed(socket: Socket): Promise<unknown> {
  return socket.closed ? Promise.resolve() : new Promise((resolve) => socket.once('close', resolve));
}
