import { mkdtempSync, rmSync } from 'node:fs';
import { connect, createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect as connectByTls } from 'node:tls';
import { silentLogger } from '../../src/base/log.ts';
import { CertificateFiles } from '../../src/node/tls/certificate-files.ts';
import { doorServerFactory } from '../../src/node/tls/door-server.ts';
import { makeCertificates } from '../../src/node/tls/make-certificates.ts';
import type { Surface, Wire } from './surface.test-support.ts';

const REFUSAL = '-ERR this port takes TLS only\r\n';

async function listen(server: Server): Promise<number> {
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const address = server.address();
  return typeof address === 'object' && address !== null ? address.port : 0;
}

/** The first packet of a client. */
async function clientHello(): Promise<Buffer> {
  const server = createServer();
  const port = await listen(server);
  const hello = new Promise<Buffer>((resolve) => {
    server.once('connection', (socket) =>
      socket.once('data', (bytes: Buffer) => {
        resolve(bytes);
        socket.destroy();
      }),
    );
  });
  connectByTls({ port, host: '127.0.0.1', servername: 'db.example' }).on('error', () => undefined);
  const bytes = await hello;
  server.close();
  return bytes;
}

/** The side of a door that tells TLS from everything else, over the network of this machine: OpenSSL takes a real socket. */
export async function tlsSurface(): Promise<Surface> {
  const folder = mkdtempSync(join(tmpdir(), 'folkmoot-strangers-'));
  await makeCertificates({ folder, hosts: ['127.0.0.1'], days: 1 });
  const files = new CertificateFiles(join(folder, '127.0.0.1'), silentLogger);
  let reached = '';
  const server = doorServerFactory(
    files,
    true,
    Buffer.from(REFUSAL),
  )({}, () => {
    reached = 'a stranger has passed the handshake';
  });
  const port = await listen(server);
  const hello = await clientHello();
  return {
    name: 'tls',
    dialogues: [[hello], [hello, hello], [hello, Buffer.from('16030300020100', 'hex')], [Buffer.from('PING\r\n')]],
    answers: [REFUSAL],
    connect: (): Wire => {
      const socket = connect({ port, host: '127.0.0.1' });
      const received: Buffer[] = [];
      socket.on('data', (bytes: Buffer) => received.push(bytes));
      socket.on('error', () => undefined);
      return {
        get received(): Buffer {
          return Buffer.concat(received);
        },
        get destroyed(): boolean {
          return socket.destroyed;
        },
        deliver: (chunk) => {
          if (chunk === null) socket.end();
          else socket.write(chunk);
        },
      };
    },
    turn: () => new Promise((resolve) => setImmediate(resolve)),
    objection: () => reached,
    stop: async () => {
      server.close();
      rmSync(folder, { recursive: true, force: true });
    },
  };
}
