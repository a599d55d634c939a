import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { peerGate } from './peer-gate.ts';

const ENDINGS = {
  closed(client: Socket, socket: Socket) {
    client.destroy();
    return once(socket.resume(), 'end');
  },
  reset: (client: Socket) => once(client.resetAndDestroy(), 'close'),
};

test.runIf(process.platform === 'linux').each(['closed', 'reset'] as const)(
  'a connection that its peer has %s is not admitted, and raises no alarm',
  async (ending) => {
    const alarms: string[] = [];
    const gate = peerGate({
      posture: () => 'closed',
      servesEverybody: false,
      isLocal: false,
      memberHosts: () => ['127.0.0.1'],
      refused: (_from, reason) => alarms.push(reason),
    });
    const server = createServer({ allowHalfOpen: true, pauseOnConnect: true }).listen(0, '127.0.0.1');
    await once(server, 'listening');
    const client = connect((server.address() as AddressInfo).port, '127.0.0.1');
    const [[socket]] = await Promise.all([once(server, 'connection'), once(client, 'connect')]);
    onTestFinished(() => {
      socket.destroy();
      server.close();
    });
    await ENDINGS[ending](client, socket);
    const verdict = await gate(socket, 'accepted');
    expect(alarms).toEqual([]);
    expect(verdict).toBe('the connection has ended');
  },
);
