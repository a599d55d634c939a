import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { connect as connectSecurely } from 'node:tls';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { CONNECTIONS_PER_TURN_MAX } from '../../base/link/accepting.ts';
import { BACKENDS, closed, closedWithTest, useBackend } from '../../base/link/ends.test-support.ts';
import { linkOf } from '../../base/link/links.ts';
import { MAY_HAVE_SOCKET_CALLS } from '../../base/link/socket-calls.ts';
import { silentLogger } from '../../base/log.ts';
import { parseNetwork } from '../../base/networks.ts';
import { proxyGate } from '../../node/proxy-gate.ts';
import { RealClock } from '../../node/system/real-clock.ts';
import { CertificateFiles } from '../../node/tls/certificate-files.ts';
import { doorServerFactory } from '../../node/tls/door-server.ts';
import { makeCertificates } from '../../node/tls/make-certificates.ts';
import { ConnectionBudget } from './connection-budget.ts';
import { DoorPorts, type ListenOptions, turnAway } from './door-ports.ts';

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
  const ports = new DoorPorts({ ...options, keepalive_ms: 200_000, createServer: doorServerFactory(files, true) });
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
  await expect.poll(() => keepaliveOf(place.port), { timeout: 5_000 }).toBeCloseTo(200, -2);
});

describe.runIf(MAY_HAVE_SOCKET_CALLS)('of 100 clients that arrive at once', () => {
  const host = '127.0.0.1';
  const CLIENTS = 100;

  /** `dial` makes a client, which sends something. Returns how many the door has heard in each turn in which it has heard any. */
  async function heardPerTurn(
    options: Partial<ListenOptions>,
    dial: (port: number) => Socket,
    isFull = false,
  ): Promise<number[]> {
    const ports = new DoorPorts({ clock: new RealClock(), logger: silentLogger, host, ...options });
    onTestFinished(() => ports.close());
    let heard = 0;
    await ports.listen(
      'cql',
      0,
      (socket) => {
        linkOf(closedWithTest(socket));
        socket.once('data', () => (heard += 1));
      },
      () => isFull,
    );
    for (let count = 0; count < CLIENTS; count += 1) closedWithTest(dial(ports.open.cql ?? 0));
    const counts: number[] = [];
    for (let total = 0; total < CLIENTS; total += heard, heard = 0) {
      await nextTurn();
      if (heard > 0) counts.push(heard);
    }
    return counts;
  }

  function plainClient(port: number): Socket {
    const socket = connect(port, host);
    socket.write('hello');
    return socket;
  }

  test.each(BACKENDS)('32 are heard in a turn, by the %s link', async (backend) => {
    useBackend(backend);
    const counts = await heardPerTurn({}, plainClient);
    expect(counts.length).toBeLessThanOrEqual(8);
    expect(Math.max(...counts)).toBeLessThanOrEqual(2 * CONNECTIONS_PER_TURN_MAX);
  });

  test.each(BACKENDS)('many pass a PROXY header and TLS in a turn, by the %s link', async (backend) => {
    useBackend(backend);
    const folder = mkdtempSync(join(tmpdir(), 'folkmoot-ports-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    await makeCertificates({ folder, hosts: [host], days: 1 });
    // On a slow host the door's deadlines for the header and the handshake would close clients.
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    onTestFinished(() => void vi.useRealTimers());
    const files = new CertificateFiles(join(folder, host), silentLogger);
    const gate = proxyGate({ networks: [parseNetwork(`${host}/32`)], refused: () => expect.unreachable() }, 'cql');
    const counts = await heardPerTurn({ createServer: doorServerFactory(files, true, null, gate) }, (port) => {
      const socket = connect({ port, host, noDelay: true });
      socket.write('PROXY TCP4 192.0.2.1 192.0.2.2 1000 2000\r\n', () =>
        closedWithTest(connectSecurely({ socket, rejectUnauthorized: false })).write('hello'),
      );
      return socket;
    });
    expect(counts.length).toBeLessThanOrEqual(16);
  });

  test('a full door takes one in a turn', async () => {
    expect(await heardPerTurn({}, plainClient, true).then(({ length }) => length)).toBeGreaterThan(CLIENTS / 4);
  });

  test('each one beyond the limit of open files is told so', async () => {
    const budget = new ConnectionBudget(5, silentLogger);
    const ports = new DoorPorts({ clock: new RealClock(), logger: silentLogger, host, budget });
    onTestFinished(() => ports.close());
    await ports.listen('cql', 0, (socket) => {
      // Later, as after a TLS handshake.
      if (ports.isOutOfFiles) setImmediate(turnAway, socket, 'full');
      else closedWithTest(socket).write('welcome');
    });
    const clients = Array.from({ length: CLIENTS }, () => closedWithTest(connect(ports.open.cql ?? 0, host)));
    const words = await Promise.all(clients.map((client) => Promise.race([once(client, 'data'), once(client, 'end')])));
    expect(words.map(String).filter((word) => word === 'full')).toHaveLength(CLIENTS - 5);
  });

  test('none is accepted after the port is closed', async () => {
    const ports = newPorts();
    let accepted = 0;
    await ports.listen('cql', 0, (socket) => {
      socket.destroy();
      if (++accepted === 3) void ports.close();
    });
    const clients = Array.from({ length: CLIENTS }, () => closedWithTest(connect(ports.open.cql ?? 0, host)));
    await Promise.all(clients.map(closed));
    expect(accepted).toBe(3);
  });
});
