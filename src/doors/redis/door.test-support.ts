/** Doors over a test cluster, each with both ports open. */

import type { Clock } from '../../base/clock.ts';
import { silentLogger } from '../../base/log.ts';
import { TestClock } from '../../base/test-clock.test-support.ts';
import { AccessControl } from '../../cluster/access/access-control.ts';
import { MemoryCatalog } from '../../cluster/catalog/memory-catalog.test-support.ts';
import { type RigRouter, RouterRig } from '../../cluster/routing/router-rig.test-support.ts';
import { Rpc } from '../../cluster/transport/rpc.ts';
import { RedisDoor, type RedisDoorOptions } from './door.ts';
import { RawClient } from './raw-client.test-support.ts';

export interface TestDoors {
  readonly clock: TestClock;
  readonly cluster: RouterRig;
  readonly catalog: MemoryCatalog;
  readonly doors: readonly RedisDoor[];
  /** A connection to node 1's single-endpoint port. */
  single(node?: number): Promise<RawClient>;
  /** A connection to a node's cluster port. */
  clustered(node?: number): Promise<RawClient>;
  stop(): Promise<void>;
}

export function rpcOver(router: RigRouter, clock: Clock): Rpc {
  return new Rpc({ clock, calls: router, self: () => router.id, versionOf: () => Number.POSITIVE_INFINITY });
}

export async function startDoors(
  nodes = 1,
  tablets = nodes === 1 ? 1 : 12,
  options: Partial<RedisDoorOptions> = {},
): Promise<TestDoors> {
  const clock = new TestClock();
  const cluster = await RouterRig.start({ clock, nodes, tablets });
  const catalog = new MemoryCatalog();
  const access = new AccessControl({ catalog, clock, logger: silentLogger });
  const doors: RedisDoor[] = [];
  const clients: RawClient[] = [];
  for (let id = 1; id <= nodes; id += 1) {
    const router = cluster.routers[id - 1] as RigRouter;
    const door = new RedisDoor({
      router,
      rpc: rpcOver(router, clock),
      access,
      catalog,
      catchUp: async () => true,
      clock,
      logger: silentLogger,
      host: '127.0.0.1',
      clusterPort: 0,
      singlePort: 0,
      deadline_ms: 500,
      seed: 1,
      ...options,
    });
    await door.start();
    cluster.setPorts(id, door.clusterPort, door.singlePort);
    doors.push(door);
  }
  const open = async (port: number): Promise<RawClient> => {
    const client = await RawClient.connect(port);
    clients.push(client);
    return client;
  };
  return {
    clock,
    cluster,
    catalog,
    doors,
    single: (node = 1) => open((doors[node - 1] as RedisDoor).singlePort),
    clustered: (node = 1) => open((doors[node - 1] as RedisDoor).clusterPort),
    stop: async () => {
      for (const client of clients) client.close();
      await Promise.all(doors.map((door) => door.stop()));
    },
  };
}
