/** A subscription whose publisher only counts how often a worker calls. */
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import type { ClusterNode } from 'folkmoot/testing';
import { expect, onTestFinished } from 'vitest';
import { runSql } from './postgres-load.ts';

/** Makes the subscription `feed`, and resolves after its first call. */
export async function subscribeToCounter(node: ClusterNode): Promise<{ readonly calls: number }> {
  const publisher = { calls: 0 };
  const server = createServer((socket) => {
    publisher.calls += 1;
    socket.destroy();
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const place = `host=127.0.0.1 port=${(server.address() as AddressInfo).port}`;
  await runSql(node, `CREATE SUBSCRIPTION feed CONNECTION '${place}' PUBLICATION none WITH (connect = false)`);
  await runSql(node, 'ALTER SUBSCRIPTION feed ENABLE');
  await expect.poll(() => publisher.calls).toBeGreaterThan(0);
  return publisher;
}
