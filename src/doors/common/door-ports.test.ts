import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect as connectSecurely } from 'node:tls';
import { expect, onTestFinished, test } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { RealClock } from '../../node/system/real-clock.ts';
import { CertificateFiles } from '../../node/tls/certificate-files.ts';
import { doorServerFactory } from '../../node/tls/door-server.ts';
import { makeCertificates } from '../../node/tls/make-certificates.ts';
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

/** Seconds until Linux probes the connection that this port has accepted; null when it never will. */
function keepaliveOf(port: number): number | null {
  const local = `0100007F:${port.toString(16).toUpperCase().padStart(4, '0')}`;
  const timer = new RegExp(`: ${local} \\S+ 01 \\S+ 02:(\\w+)`).exec(readFileSync('/proc/net/tcp', 'latin1'));
  return timer === null ? null : Number.parseInt(timer[1] ?? '', 16) / 100;
}

test.runIf(process.platform === 'linux').each(['TCP', 'TLS'])('a silent client is probed, over %s', async (kind) => {
  const folder = mkdtempSync(join(tmpdir(), 'folkmoot-ports-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const options = { clock: new RealClock(), logger: silentLogger, host: '127.0.0.1' };
  if (kind === 'TLS') await makeCertificates({ folder, hosts: [options.host], days: 1 });
  const files = kind === 'TLS' ? new CertificateFiles(join(folder, options.host), silentLogger) : null;
  const ports = new DoorPorts({ ...options, createServer: doorServerFactory(files, true) });
  await ports.listen('cql', 0, (socket) =>
    socket
      .on('error', () => undefined)
      .resume()
      .write('hello'),
  );
  const place = { host: options.host, port: ports.open.cql ?? 0 };
  const client = files === null ? connect(place) : connectSecurely({ ...place, rejectUnauthorized: false });
  onTestFinished(() => {
    client.destroy();
    return ports.close();
  });
  await once(client, 'data');
  await expect.poll(() => keepaliveOf(place.port), { timeout: 5_000 }).toBeCloseTo(300, -2);
});
