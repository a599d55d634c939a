import { readdirSync, readFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { createSecureContext, connect as tlsConnect } from 'node:tls';
import type { ClusterNode } from 'folkmoot/testing';
import { expect, onTestFinished, test } from 'vitest';
import { createCalmCluster } from '../support/calm.ts';

const ROUNDS = 10;
const CONNECTIONS_PER_ROUND = 100_000;
/** A handshake costs as much as twenty plain connections. */
const TLS_EVERY = 21;
const AT_ONCE = 32;
/** Less than 50 bytes a connection, and than 1 KB for each with TLS. */
const GROWTH_BYTES_MAX = 32 * 1_048_576;

/** It ends in order, by a reset after the reply, or by a reset before it. */
function useOnce(socket: Socket, wire: Socket, ending: number): Promise<unknown> {
  socket.on('error', () => undefined);
  if (ending === 0) socket.end('PING\r\n').resume();
  else if (ending === 1) socket.once('data', () => wire.resetAndDestroy()).write('PING\r\n');
  else socket.write('PING\r\n', () => wire.resetAndDestroy());
  return new Promise((resolve) => wire.once('close', resolve));
}

test.runIf(process.platform === 'linux')(
  'a million connections leave no memory and no descriptor behind',
  { timeout: 1_800_000 },
  async () => {
    const cluster = await createCalmCluster({
      nodes: 1,
      tls: true,
      options: { postgres: 'off', auth: 'off', 'client-tls': 'optional', processes: 1 },
    });
    onTestFinished(() => cluster.close());
    const [{ host, ports, pid }] = cluster.nodes as [ClusterNode];
    const secureContext = createSecureContext({ ca: readFileSync(cluster.ca as string) });
    const descriptors = (): number => readdirSync(`/proc/${pid}/fd`).length;
    const resident_bytes = (): number =>
      1_024 * Number(/RssAnon:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]);
    const before = descriptors();
    const sizes: number[] = [];
    for (let round = 0; round < ROUNDS; round += 1) {
      let opened = 0;
      const work = async (): Promise<void> => {
        for (let at = opened++; at < CONNECTIONS_PER_ROUND; at = opened++) {
          const wire = connect({ host, port: ports.redisSingle, noDelay: true }).on('error', () => undefined);
          const socket = at % TLS_EVERY === 0 ? tlsConnect({ socket: wire, host, secureContext }) : wire;
          await useOnce(socket, wire, Math.floor(at / TLS_EVERY) % 3);
        }
      };
      await Promise.all(Array.from({ length: AT_ONCE }, work));
      sizes.push(resident_bytes());
    }
    await expect.poll(descriptors).toBeLessThanOrEqual(before + 2);
    expect(Math.min(...sizes.slice(-3)) - Math.max(...sizes.slice(0, 3))).toBeLessThan(GROWTH_BYTES_MAX);
    expect((await cluster.status()).sockets?.backend).toBe(process.arch === 'x64' ? 'batched' : 'portable');
  },
);
