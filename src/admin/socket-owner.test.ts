import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { userOfSocket } from './socket-diagnosis.ts';
import { accountOfPeer, endpointsOf, listedOwner, ownerOfPeer } from './socket-owner.ts';

const PROGRAM = `
  const socket = require('node:net').connect({ host: process.argv[1], port: Number(process.argv[2]) });
  socket.on('close', () => process.exit());
`;

test.skipIf(!existsSync('/proc/net/tcp')).each([
  ['127.0.0.1', '127.0.0.1', 'diagnosis'],
  ['::1', '::1', 'diagnosis'],
  ['::', '127.0.0.1', 'diagnosis'],
  ['127.0.0.1', '127.0.0.1', 'lists'],
  ['::1', '::1', 'lists'],
  ['::', '127.0.0.1', 'lists'],
])('at %s the user of who connects to %s is known by the %s', async (listens, asked, way) => {
  // The lists may skip a line while other sockets close.
  const ownerOf = async (socket: Socket) => {
    const ends = endpointsOf(socket);
    return way === 'lists' ? ((await listedOwner(...ends)) ?? listedOwner(...ends)) : userOfSocket(...ends);
  };
  const sockets: Socket[] = [];
  const server = createServer((socket) => sockets.push(socket));
  await new Promise<void>((resolve) => server.listen(0, listens, resolve));
  const address = server.address();
  const port = typeof address === 'object' && address !== null ? address.port : 0;
  const next = (): Promise<Socket> => new Promise((resolve) => server.once('connection', resolve));

  const first = next();
  const own = connect({ host: asked, port });
  expect(await ownerOf(await first)).toBe(process.getuid?.());

  // Only root can be somebody else.
  if (process.getuid?.() === 0) {
    const second = next();
    spawn(process.execPath, ['-e', PROGRAM, asked, String(port)], { uid: 65_534, gid: 65_534, stdio: 'ignore' });
    expect(await ownerOf(await second)).toBe(65_534);
  }
  own.destroy();
  for (const socket of sockets) socket.destroy();
  server.close();
});

test('a socket that listens at the port is not taken for the other end', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const address = Buffer.from([127, 0, 0, 1]);
  expect(userOfSocket({ address, port: (server.address() as AddressInfo).port }, { address, port: 9 })).toBeUndefined();
  server.close();
});

test('who has sent a request and closed the connection does not pass for root', async () => {
  const server = createServer({ allowHalfOpen: true }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1', () => client.destroy());
  const [socket] = (await once(server, 'connection')) as [Socket];
  await once(socket.resume(), 'end');
  expect(await ownerOfPeer(socket)).toBe(existsSync('/proc/net/tcp') ? 'ended' : null);
  socket.destroy();
  server.close();
});

test('a socket that has forgotten its own address is not taken for one that listens at the port of its peer', async () => {
  const server = createServer().listen(0, '::1');
  await once(server, 'listening');
  const remotePort = (server.address() as AddressInfo).port;
  expect(await accountOfPeer({ remoteAddress: '::1', remotePort })).toBe('ended');
  server.close();
});

const AS_NOBODY = ['--user', '--map-user=65534'];
const TELLS_ACCOUNT = `
  const { accountOfPeer } = await import(process.argv[1]);
  const server = (await import('node:net')).createServer(async (socket) => {
    console.log(await accountOfPeer(socket));
    process.exit();
  });
  server.listen(0, '127.0.0.1', () => console.log(String(server.address().port)));
`;

test.runIf(process.getuid?.() === 0 && spawnSync('unshare', [...AS_NOBODY, 'true']).status === 0)(
  'a node that runs as nobody does not take a user from outside its namespace for itself',
  async () => {
    const source = new URL('socket-owner.ts', import.meta.url).href;
    const node = spawn('unshare', [...AS_NOBODY, process.execPath, '--input-type=module', '-e', TELLS_ACCOUNT, source]);
    onTestFinished(() => void node.kill());
    const nextLine = async (): Promise<string> => String(await once(node.stdout, 'data')).trim();
    spawn(process.execPath, ['-e', PROGRAM, '127.0.0.1', await nextLine()], { uid: 1_234, stdio: 'ignore' });
    expect(await nextLine()).toBe('other');
  },
);
