import dns from 'node:dns';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { CqlConnection } from './cql/cql-connection.ts';
import { PostgresConnection } from './postgres/postgres-connection.ts';
import { RespConnection } from './redis/resp-connection.ts';

const LOGIN = { user: 'u', password: 'p', database: 'd' };

test.each<[string, (port: number) => Promise<unknown>]>([
  ['Redis', (port) => new RespConnection('two.test', port).send('PING')],
  ['CQL', (port) => new CqlConnection('two.test', port, LOGIN).send({ statement: { text: 'SELECT 1', values: [] } })],
  ['PostgreSQL', (port) => new PostgresConnection('two.test', port, LOGIN).send('SELECT 1')],
])('the %s client gives a reason for each address of a name that refuses', async (_, send) => {
  const server = createServer();
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  server.close();
  const addresses = ['127.0.0.1', '127.0.0.2'].map((address) => ({ address, family: 4 }));
  const lookup = vi
    .spyOn(dns, 'lookup')
    .mockImplementation(((_name: string, _options: object, done: (...results: unknown[]) => void) =>
      process.nextTick(done, null, addresses)) as typeof dns.lookup);
  onTestFinished(() => lookup.mockRestore());
  await expect(send(port)).rejects.toThrow(
    `connect ECONNREFUSED 127.0.0.1:${port}; connect ECONNREFUSED 127.0.0.2:${port}`,
  );
});
