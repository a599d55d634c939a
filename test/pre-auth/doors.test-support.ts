/** Doors over one set of users, on ports of this machine or in memory. */
import type { Server, ServerOpts, Socket } from 'node:net';
import { type AdminServer as Admin, AdminServer } from '../../src/admin/admin-server.ts';
import type { AdminSource } from '../../src/admin/admin-source.ts';
import { silentLogger } from '../../src/base/log.ts';
import { type RigRouter, RouterRig } from '../../src/cluster/routing/router-rig.test-support.ts';
import type { CqlDoor } from '../../src/doors/cql/door.ts';
import { makeCqlDoor } from '../../src/doors/cql/make-door.ts';
import { rpcOver } from '../../src/doors/redis/door.test-support.ts';
import { RedisDoor, type RedisDoorOptions } from '../../src/doors/redis/door.ts';
import { adminUsers } from '../../src/node/admin-users.ts';
import type { TestUsers } from './users.test-support.ts';

type Listening = { readonly createServer?: (options: ServerOpts, onSocket: (socket: Socket) => void) => Server };

export async function openRedis(
  { clock, access, catalog }: TestUsers,
  listening: Partial<RedisDoorOptions> = {},
): Promise<RedisDoor> {
  const cluster = await RouterRig.start({ clock, nodes: 1, tablets: 1 });
  const router = cluster.routers[0] as RigRouter;
  const door = new RedisDoor({
    router,
    rpc: rpcOver(router, clock),
    access,
    catalog,
    catchUp: () => catalog.catchUp(),
    clock,
    logger: silentLogger,
    host: '127.0.0.1',
    clusterPort: undefined,
    singlePort: 0,
    seed: 1,
    ...listening,
  });
  await door.start();
  return door;
}

export async function openCql({ clock, access, catalog }: TestUsers, listening: Listening = {}): Promise<CqlDoor> {
  const door = makeCqlDoor({
    catalog,
    router: (await RouterRig.start({ clock, nodes: 1, tablets: 1 })).router(1),
    access,
    clock,
    logger: silentLogger,
    host: '127.0.0.1',
    port: 0,
    clients_max: 100,
    deadline_ms: 5_000,
    ...listening,
  });
  await door.start();
  return door;
}

export async function openAdmin(
  { access, catalog }: TestUsers,
  source: AdminSource,
  listening: Listening = {},
): Promise<Admin> {
  const server = new AdminServer({
    host: '127.0.0.1',
    port: 0,
    faultInjection: true,
    source,
    users: adminUsers(access, () => ({
      hasIdentity: true,
      clusterId: 'c',
      isCurrent: catalog.isCurrent,
      peersKey: '',
    })),
    names: new Set(['node-1']),
    logger: silentLogger,
    ...listening,
  });
  await server.start();
  return server;
}
