import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { expect, test } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { freeAddresses, type NodeAddress } from '../launch/addresses.ts';
import { SharedPorts, type Taker } from './shared-ports.ts';

test('a socket that never reaches its process is closed, and the process gets the next one', async () => {
  const [{ host, ports }] = (await freeAddresses(1)) as [NodeAddress];
  const shared = new SharedPorts({ host, ports }, silentLogger, () => expect.unreachable());
  let handed = 0;
  const withoutDescriptors: Taker = {
    isReady: true,
    sendAhead: () => false,
    hand({ serial }, socket) {
      if (socket === undefined) setImmediate(() => shared.confirm(withoutDescriptors, serial));
      else handed += 1;
    },
  };
  try {
    shared.setOpen(withoutDescriptors, 'cql', true);
    await Promise.all([connect(ports.cql, host), connect(ports.cql, host)].map((client) => once(client, 'close')));
    expect(handed).toBe(2);
  } finally {
    shared.remove(withoutDescriptors);
  }
});

test('a port refuses clients until a process takes them, and once none does', async () => {
  const [{ host, ports }] = (await freeAddresses(1)) as [NodeAddress];
  const shared = new SharedPorts({ host, ports }, silentLogger, () => expect.unreachable());
  const taker: Taker = { isReady: false, sendAhead: () => false, hand: (_order, socket) => socket?.end('hello') };
  const knock = (): Promise<string> => once(connect(ports.cql, host), 'data').then(String, ({ code }) => code);
  shared.setOpen(taker, 'redisSingle', true);
  expect(await knock()).toBe('ECONNREFUSED');
  shared.setOpen(taker, 'cql', true);
  expect(await knock()).toBe('hello');
  shared.remove(taker);
  expect(await knock()).toBe('ECONNREFUSED');
});

test('a port that another program has is named', async () => {
  const [{ host, ports }] = (await freeAddresses(1)) as [NodeAddress];
  const other = createServer();
  await once(other.listen(ports.cql, host), 'listening');
  const failure = Promise.withResolvers<Error>();
  const taker: Taker = { isReady: true, sendAhead: () => false, hand: () => undefined };
  const shared = new SharedPorts({ host, ports }, silentLogger, failure.resolve);
  shared.setOpen(taker, 'cql', true);
  expect((await failure.promise).message).toMatch(`port ${ports.cql}`);
  shared.remove(taker);
  other.close();
});
