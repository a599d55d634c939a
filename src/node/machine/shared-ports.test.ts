import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, test } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { freeAddresses, type NodeAddress } from '../launch/addresses.ts';
import { SharedPorts, type Taker } from './shared-ports.ts';

test('a socket that never reaches its process is closed, and the process gets the next one', async () => {
  const [{ host, ports }] = (await freeAddresses(1)) as [NodeAddress];
  const shared = new SharedPorts(silentLogger);
  let handed = 0;
  const withoutDescriptors: Taker = {
    isReady: true,
    hand(_port, serial, socket) {
      if (socket === undefined) setImmediate(() => shared.confirm(withoutDescriptors, serial));
      else handed += 1;
    },
  };
  await shared.listen(host, ports);
  try {
    shared.setOpen(withoutDescriptors, 'cql', true);
    await Promise.all([connect(ports.cql, host), connect(ports.cql, host)].map((client) => once(client, 'close')));
    expect(handed).toBe(2);
  } finally {
    shared.remove(withoutDescriptors);
    shared.close();
  }
});
