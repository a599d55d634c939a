/** A server in a worker of `node:cluster`, as under PM2. It greets one client, and the program prints the greeting. */
import cluster from 'node:cluster';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { text } from 'node:stream/consumers';
import { acceptManyPerTurn } from './accepting.ts';

const host = '127.0.0.1';
if (cluster.isPrimary) {
  const worker = cluster.fork();
  const [{ port }] = await once(worker, 'listening');
  process.stdout.write(await text(connect(port, host)));
  worker.kill();
} else {
  const server = createServer((socket) => setImmediate(() => socket.end('hello')));
  server.listen(0, host, () => acceptManyPerTurn(server));
}
