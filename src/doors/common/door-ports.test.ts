import { expect, test } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { RealClock } from '../../node/real-clock.ts';
import { DoorPorts } from './door-ports.ts';

const newPorts = (): DoorPorts => new DoorPorts({ clock: new RealClock(), logger: silentLogger, host: '127.0.0.1' });

test('a door goes from closed through starting, serving and draining to closed', async () => {
  const ports = newPorts();
  expect(ports.state(true)).toBe('closed');
  await ports.listen('cql', 0, (socket) => socket.destroy());
  expect([ports.state(false), ports.state(true)]).toEqual(['starting', 'serving']);
  expect(ports.open.cql).toBeGreaterThan(0);
  let connections = 3;
  await ports.drain(60_000, () => --connections === 0);
  expect([ports.state(true), ports.open, connections]).toEqual(['draining', {}, 0]);
  await ports.close();
  expect(ports.state(true)).toBe('closed');
});

test('a port that is taken is reported with its own option, and the other port is closed', async () => {
  const ports = newPorts();
  await ports.listen('redis', 0, (socket) => socket.destroy());
  await expect(ports.listen('redisSingle', ports.open.redis ?? 0, () => undefined)).rejects.toMatchObject({
    code: 'PORT_TAKEN',
    cure: expect.stringContaining('--redis-single-port'),
  });
  expect(ports.open).toEqual({});
});
